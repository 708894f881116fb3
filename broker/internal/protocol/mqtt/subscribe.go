package mqtt

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// changeSubscriptions calls the handler of SUBSCRIBE or UNSUBSCRIBE, which corks the outbox before it responds. The responses to a run
// of such packets share their writes.
func (c *connection) changeSubscriptions(frame []byte, handle func(frame []byte) error) error {
	if !c.inRun {
		c.flush() // earlier packets take effect first
	}
	err := handle(frame)
	next := c.In.Unread()
	c.inRun = len(next) > 0 && (packet.TypeOf(next) == packet.TypeSubscribe || packet.TypeOf(next) == packet.TypeUnsubscribe)
	if c.inRun {
		c.Out.UncorkLazily() // HandleInput uncorks at the latest
	} else {
		c.Out.Uncork()
	}
	c.In.Yield()
	return err
}

func (c *connection) handleSubscribe(frame []byte) error {
	p := packet.Subscribe{Most: c.Config.Limits.Subscriptions}
	if err := p.Decode(frame, c.version); err != nil {
		return err
	}
	ack := packet.Suback{PacketID: p.PacketID, Reasons: make([]packet.ReasonCode, len(p.Subscriptions))} // [MQTT-2.3.1-7], [MQTT-3.8.4-2], [MQTT-3.8.4-5]
	id := p.Properties.Number(packet.SubscriptionID, 0)
	granted := make([]grantedSubscription, 0, len(p.Subscriptions))
	logged := false
	for i, s := range p.Subscriptions {
		filter, refused := c.renamed(s.Filter)
		if s.Filter = filter; refused == nil {
			var err error
			refused, err = c.allowed(s)
			if err = cmp.Or(err, c.outage(refused)); err != nil {
				c.abandon(granted)
				return err
			}
		}
		if refused != nil {
			ack.Reasons[i], ack.Properties = c.subackReason(refused), c.fitting(c.reasonText(refused, false), len(ack.Reasons))
			if !logged { // a packet may have thousands of filters
				c.log(slog.LevelInfo, "subscription was refused", refused)
			}
			logged = true
			continue
		}
		w := c.grant(s, id)
		ack.Reasons[i] = packet.ReasonCode(w.QoS) // [MQTT-3.9.3-1], [MQTT5-3.8.4-7]
		granted = append(granted, w)
	}
	replayed, err := c.subscribe(granted)
	if outage := c.outage(err); outage != nil {
		return outage
	}
	if err != nil {
		for i, r := range ack.Reasons {
			if r < packet.Failure {
				ack.Reasons[i] = c.subackReason(err)
			}
		}
		ack.Properties = c.fitting(c.reasonText(err, false), len(ack.Reasons))
		c.log(slog.LevelInfo, "subscription was refused", err)
	}
	if replayed, err = c.prepareReplay(replayed); err != nil {
		return err
	}
	c.Out.Cork() // the client may publish when it reads SUBACK, and such messages must not be replayed
	c.send(&ack) // [MQTT-3.8.4-1], [MQTT-3.8.4-4]
	c.resumeQueues()
	c.startReplay(replayed)
	return nil
}

// outage returns the error that ends the connection if a cluster has failed to serve a subscription; nil otherwise. SUBACK cannot say
// that: the subscription may be in force, and a client takes a refusal for final.
func (c *connection) outage(err error) error {
	if err == nil || !c.Host.IsOutage(err) {
		return nil
	}
	return fmt.Errorf("%w: subscribe: %w", endpoint.ErrUnavailable, err)
}

// grant returns an allowed subscription with the options that the client gets. [MQTT-3.8.4-6]
func (c *connection) grant(s packet.Subscription, id uint32) grantedSubscription {
	kind, rest, _ := topic.Parse(s.Filter)
	qos := min(s.QoS, c.Access.SubscribeLimits(rest).MaxQoS)
	if kind == topic.OfQueue {
		qos = min(s.QoS, maxQueueQoS)
	}
	o := router.Options{
		QoS: qos, NoLocal: s.NoLocal || c.bridge && kind != topic.Shared, RetainAsPublished: s.RetainAsPublished || c.bridge, SubscriptionID: id,
	}
	return grantedSubscription{hub.Subscription{Filter: s.Filter, Options: o}, s.RetainHandling}
}

// renamed returns a filter as topic policies rename it; its prefix, such as $share/GROUP/, stays. An error means that the
// renamed filter would be invalid.
func (c *connection) renamed(filter string) (string, error) {
	kind, rest, err := topic.Parse(filter)
	if err != nil || kind == topic.OfQueue || topic.CheckFilter(rest, c.Config.Limits.TopicLevels) != nil {
		return filter, nil // allowed reports the error
	}
	renamed, err := c.Access.RenameFilter(rest)
	if err != nil {
		return filter, &packet.Error{Code: packet.TopicFilterInvalid, Text: err.Error()}
	}
	return strings.TrimSuffix(filter, rest) + renamed, nil
}

// renamedAll returns the filters of UNSUBSCRIBE as topic policies rename them. A filter of a subscription that is older
// than the policy stays as it is.
func (c *connection) renamedAll(filters []string) []string {
	var has map[string]bool
	out := slices.Clone(filters)
	for i, f := range filters {
		renamed, err := c.renamed(f)
		if err != nil || renamed == f {
			continue
		}
		if has == nil {
			has = make(map[string]bool)
			for _, s := range c.session.Subscriptions() {
				has[s.Filter] = true
			}
		}
		if has[renamed] || !has[f] {
			out[i] = renamed
		}
	}
	return out
}

// grantedSubscription is an allowed subscription, with its option for retained messages.
type grantedSubscription struct {
	hub.Subscription
	retainHandling uint8
}

// subackReason is reasonOf for SUBACK, which knows fewer codes, and one alone before version 5. [MQTT-3.9.3-2]
func (c *connection) subackReason(err error) packet.ReasonCode {
	switch r := reasonOf(err); {
	case c.version != packet.V5:
		return packet.Failure
	case packet.TypeSuback.Knows(r):
		return r
	}
	return packet.ImplementationError
}

// subscribe adds subscriptions to the session and returns those whose retained messages must be sent.
func (c *connection) subscribe(granted []grantedSubscription) (replayed []hub.Subscription, err error) {
	if len(granted) == 0 {
		return nil, nil
	}
	subs := make([]hub.Subscription, len(granted))
	for i, w := range granted {
		subs[i] = w.Subscription
	}
	if c.version == packet.V5 {
		c.outgoing.follow(subs) // messages come before Subscribe returns [MQTT5-3.3.4-3]
	}
	existed, err := c.session.Subscribe(context.Background(), subs) // [MQTT-3.8.4-3], [MQTT5-3.8.4-4]
	if err != nil {
		if c.abandon(granted); c.version == packet.V5 {
			c.outgoing.follow(c.session.Subscriptions())
			c.outgoing.leave(slices.DeleteFunc(filtersOf(subs), c.session.Subscribes))
		}
		return nil, err
	}
	for i, w := range granted {
		c.emitSubscribed(w.Filter, w.QoS)
		wanted := w.retainHandling == 0 || w.retainHandling == 1 && !existed[i] // [MQTT5-3.3.1-9 to 11]
		if kind, rest, _ := topic.Parse(w.Filter); wanted && (kind == topic.Plain || kind == topic.Exclusive) {
			w.Filter = rest
			replayed = append(replayed, w.Subscription)
		}
	}
	return replayed, nil
}

// abandon ends the consumers and reservations of allowed subscriptions that the session did not get.
func (c *connection) abandon(granted []grantedSubscription) {
	for _, w := range granted {
		switch kind, rest, _ := topic.Parse(w.Filter); {
		case kind == topic.Exclusive:
			c.session.Unreserve(rest)
		case kind == topic.OfQueue && !c.session.Subscribes(w.Filter):
			c.leaveQueue(w.Filter, queue.Release)
		}
	}
}

// allowed returns why the client may not have a subscription, nil if it may. Err ends the connection. An allowed
// subscription has its consumer or its reservation: subscribe or abandon must follow.
func (c *connection) allowed(s packet.Subscription) (refused, err error) {
	kind, rest, wrong := topic.Parse(s.Filter)
	if wrong == nil && kind != topic.OfQueue {
		wrong = topic.CheckFilter(rest, c.Config.Limits.TopicLevels)
	}
	switch {
	case wrong != nil:
		return &packet.Error{Code: packet.TopicFilterInvalid, Text: fmt.Sprintf("filter %q %v", s.Filter, wrong)}, nil
	case kind == topic.Shared && s.NoLocal: // [MQTT5-3.8.3-4]
		return nil, protocolError("no-local with a shared subscription")
	case kind == topic.OfQueue:
		return c.consume(s.Filter, rest, s.QoS), nil
	}
	if err := c.Host.MaySubscribe(c.Access, s.Filter); err != nil {
		if !c.Access.Filters() || kind == topic.Exclusive { // its reservation would lock out the clients that may read
			return err, nil
		}
		c.log(slog.LevelInfo, "subscription is suspended", err) // the session keeps it out of force until it is permitted
	}
	if kind == topic.Exclusive {
		return c.session.Reserve(rest), nil
	}
	return nil, nil
}

func (c *connection) handleUnsubscribe(frame []byte) error {
	p := packet.Unsubscribe{Most: c.Config.Limits.Subscriptions}
	if err := p.Decode(frame, c.version); err != nil {
		return err
	}
	p.Filters = c.renamedAll(p.Filters)
	existed, err := c.session.Unsubscribe(context.Background(), p.Filters) // [MQTT-3.10.4-1], [MQTT-3.10.4-2]
	if err != nil {
		return fmt.Errorf("unsubscribe: %w", err)
	}
	c.replay.drop(p.Filters)
	for i, f := range p.Filters {
		c.leaveQueue(f, queue.Release)
		if existed[i] {
			c.emitUnsubscribed(f)
		}
	}
	ack := packet.Unsuback{PacketID: p.PacketID} // [MQTT-2.3.1-7]
	if c.version == packet.V5 {
		c.outgoing.leave(p.Filters)
		for _, was := range existed {
			reason := packet.NoSubscriptionExisted // [MQTT5-3.11.3-2]
			if was {
				reason = packet.Success
			}
			ack.Reasons = append(ack.Reasons, reason) // [MQTT5-3.11.3-1]
		}
	}
	c.Out.Cork()
	c.send(&ack) // [MQTT-3.10.4-4], [MQTT-3.10.4-5], [MQTT-3.10.4-6]
	return nil
}
