package mqtt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A subscriber changes the subscriptions of a connection. Only the reader uses it.
type subscriber struct{ conn *connection }

// quickChange is the longest time that a change of subscriptions may take for its response to wait for the next one's.
const quickChange = time.Millisecond

// change calls the handler of SUBSCRIBE or UNSUBSCRIBE, which corks the outbox before it responds. The responses to a run
// of such packets share their writes, unless each waits for a disk or for other nodes.
func (sub subscriber) change(frame []byte, handle func(subscriber, []byte) error) error {
	if !sub.conn.inRun {
		sub.conn.flush() // earlier packets take effect first
	}
	begin := time.Now()
	err := handle(sub, frame)
	next := sub.conn.In.Unread()
	sub.conn.inRun = len(next) > 0 && (packet.TypeOf(next) == packet.TypeSubscribe || packet.TypeOf(next) == packet.TypeUnsubscribe)
	if sub.conn.inRun && time.Since(begin) < quickChange {
		sub.conn.Out.UncorkLazily() // HandleInput uncorks at the latest
	} else {
		sub.conn.Out.Uncork()
	}
	sub.conn.runLoad.addPacket(len(frame))
	if sub.conn.runLoad.takeTurn() || !sub.conn.inRun {
		sub.conn.In.Yield()
	}
	return err
}

func (sub subscriber) handleSubscribe(frame []byte) error {
	p := packet.Subscribe{Most: sub.conn.Config.Limits.Subscriptions}
	if err := p.Decode(frame, sub.conn.version); err != nil {
		return err
	}
	ack := packet.Suback{PacketID: p.PacketID, Reasons: make([]packet.ReasonCode, len(p.Subscriptions))} // [MQTT-2.3.1-7], [MQTT-3.8.4-2], [MQTT-3.8.4-5]
	id := p.Properties.Number(packet.SubscriptionID, 0)
	granted := make([]grantedSubscription, 0, len(p.Subscriptions))
	for i, s := range p.Subscriptions {
		w, refused, err := sub.admit(s, id)
		if err = cmp.Or(err, sub.outage(refused)); err != nil {
			sub.abandon(granted)
			return err
		}
		if refused != nil {
			sub.conn.AuditRefusal(refused)
			sub.conn.TraceRefusedFilter(s.Filter, refused)
			ack.Reasons[i], ack.Properties = sub.subackReason(refused), sub.conn.fitting(sub.conn.reasonText(refused, false), len(ack.Reasons))
			if len(granted) == i { // only the first refusal: a packet may have thousands of filters
				sub.conn.reportRefusal(dialect.Refusal{Subscribe: true, Topic: s.Filter, Err: refused})
				sub.conn.log(slog.LevelInfo, "subscription was refused", refused)
			}
			continue
		}
		ack.Reasons[i] = packet.ReasonCode(w.QoS) // [MQTT-3.9.3-1], [MQTT5-3.8.4-7]
		granted = append(granted, w)
	}
	replayed, err := sub.subscribe(granted)
	if outage := sub.outage(err); outage != nil {
		return outage
	}
	if err != nil {
		if i := slices.IndexFunc(ack.Reasons, func(r packet.ReasonCode) bool { return r < packet.Failure }); i >= 0 {
			sub.conn.reportRefusal(dialect.Refusal{Subscribe: true, Topic: p.Subscriptions[i].Filter, Err: err})
		}
		for i, r := range ack.Reasons {
			if r < packet.Failure {
				ack.Reasons[i] = sub.subackReason(err)
			}
		}
		ack.Properties = sub.conn.fitting(sub.conn.reasonText(err, false), len(ack.Reasons))
		sub.conn.AuditRefusal(err)
		sub.conn.log(slog.LevelInfo, "subscription was refused", err)
	}
	if replayed, err = sub.conn.replay.prepare(replayed); err != nil {
		return err
	}
	sub.conn.Out.Cork()       // the client may publish when it reads SUBACK, and such messages must not be replayed
	sub.conn.send(ack.Append) // [MQTT-3.8.4-1], [MQTT-3.8.4-4]
	begin := time.Now()
	sub.conn.queues.resume()
	sub.conn.replay.start(replayed)
	sub.conn.runLoad.addSince(begin)
	return nil
}

// admit returns the granted form of a requested subscription. Its two errors mean the same as in allowed.
func (sub subscriber) admit(s packet.Subscription, id uint32) (w grantedSubscription, refused, err error) {
	meant, refused := sub.canonical(s.Filter)
	if refused != nil {
		return w, refused, nil
	}
	if meant.Filter != s.Filter && router.IsShared(meant.Filter) && !router.IsShared(s.Filter) {
		s.NoLocal = false // the client could not know that it must not ask for it
	}
	written := s.Filter
	s.Filter = meant.Filter
	if refused, err = sub.allowed(s); refused != nil || err != nil {
		return w, refused, err
	}
	w = sub.grant(s, id)
	w.Views, w.spelling = viewsFor(meant).stored(), sub.spellingOf(written, meant)
	if meant.Prepare != nil && sub.conn.Host.MaySubscribe(sub.conn.Access.WithQoS(w.QoS), s.Filter) == nil { // allowed passes suspended ones
		if refused = meant.Prepare(context.Background()); refused != nil {
			sub.abandon([]grantedSubscription{w})
		}
	}
	return w, refused, nil
}

// outage returns the error that ends the connection if a cluster or a login source has failed to serve a subscription; nil otherwise.
// SUBACK cannot say that: the subscription may be in force, and a client takes a refusal for final.
func (sub subscriber) outage(err error) error {
	if err == nil || !sub.conn.Host.IsOutage(err) && !errors.Is(err, auth.ErrBusy) {
		return nil
	}
	return fmt.Errorf("%w: subscribe: %w", endpoint.ErrUnavailable, err)
}

// grant returns an allowed subscription with the options that the client gets. [MQTT-3.8.4-6]
func (sub subscriber) grant(s packet.Subscription, id uint32) grantedSubscription {
	kind, rest, _ := topic.Parse(s.Filter)
	qos := min(s.QoS, sub.conn.Access.SubscribeLimits(rest).MaxQoS)
	if kind == topic.OfQueue {
		qos = min(s.QoS, maxQueueQoS)
	}
	o := router.Options{
		QoS: qos, NoLocal: s.NoLocal || sub.conn.bridge && kind != topic.Shared, RetainAsPublished: s.RetainAsPublished || sub.conn.bridge, SubscriptionID: id,
	}
	return grantedSubscription{Subscription: hub.Subscription{Filter: s.Filter, Options: o}, retainHandling: s.RetainHandling}
}

// renamed returns a filter as topic policies rename it; its prefix, such as $share/GROUP/, stays. An error means that the
// renamed filter would be invalid.
func (sub subscriber) renamed(filter string) (string, error) {
	kind, rest, err := topic.Parse(filter)
	if err != nil || kind == topic.OfQueue || topic.CheckFilter(rest, sub.conn.Config.Limits.TopicLevels) != nil {
		return filter, nil // allowed reports the error
	}
	renamed, err := sub.conn.Access.RenameFilter(rest)
	if err != nil {
		return filter, &packet.Error{Code: packet.TopicFilterInvalid, Text: err.Error()}
	}
	return strings.TrimSuffix(filter, rest) + renamed, nil
}

// unsubscribed returns what a filter of UNSUBSCRIBE stands for. A filter of a subscription that is older than the dialect or a topic
// policy stays as it is.
func (sub subscriber) unsubscribed(filter string) dialect.Subscription {
	has := sub.conn.session.Subscribes
	s, err := sub.translated(filter)
	if err != nil {
		return dialect.Subscription{Filter: filter}
	}
	if renamed, err := sub.renamed(s.Filter); err == nil && (has(renamed) || !has(s.Filter)) {
		s.Filter = renamed
	}
	if !has(s.Filter) && has(filter) {
		return dialect.Subscription{Filter: filter}
	}
	return s
}

// grantedSubscription is an allowed subscription, with its option for retained messages.
type grantedSubscription struct {
	hub.Subscription
	retainHandling uint8
	spelling       spelling
}

// subackReason is reasonOf for SUBACK, which knows fewer codes, and one alone before version 5. [MQTT-3.9.3-2]
func (sub subscriber) subackReason(err error) packet.ReasonCode {
	switch r := reasonOf(err); {
	case sub.conn.version != packet.V5:
		return packet.Failure
	case packet.TypeSuback.Knows(r):
		return r
	}
	return packet.ImplementationError
}

// subscribe adds subscriptions to the session and returns those whose retained messages must be sent.
func (sub subscriber) subscribe(granted []grantedSubscription) (replayed []hub.Subscription, err error) {
	if len(granted) == 0 {
		return nil, nil
	}
	subs := make([]hub.Subscription, len(granted))
	for i, w := range granted {
		subs[i] = w.Subscription
	}
	sub.joinViews(subs)
	sub.conn.follow(subs) // messages come before Subscribe returns [MQTT5-3.3.4-3]
	sub.conn.outgoing.spell(granted)
	existed, err := sub.conn.session.Subscribe(context.Background(), subs) // [MQTT-3.8.4-3], [MQTT5-3.8.4-4]
	if err != nil {
		defer sub.conn.runLoad.addSince(time.Now())
		if sub.abandon(granted); sub.conn.mayFollow() {
			sub.conn.follow(sub.conn.session.Subscriptions())
			sub.conn.outgoing.leave(slices.DeleteFunc(filtersOf(subs), sub.conn.session.Subscribes))
		}
		return nil, err
	}
	sub.conn.emitSubscriptions(object.EventSubscribed, subs)
	for i, w := range granted {
		wanted := w.retainHandling == 0 || w.retainHandling == 1 && !existed[i] // [MQTT5-3.3.1-9 to 11]
		if kind, rest, _ := topic.Parse(w.Filter); wanted && (kind == topic.Plain || kind == topic.Exclusive) {
			w.Filter = rest
			replayed = append(replayed, w.Subscription)
		}
	}
	return replayed, nil
}

// abandon ends the consumers and reservations of allowed subscriptions that the session did not get.
func (sub subscriber) abandon(granted []grantedSubscription) {
	for _, w := range granted {
		switch kind, rest, _ := topic.Parse(w.Filter); {
		case kind == topic.Exclusive:
			sub.conn.session.Unreserve(rest)
		case kind == topic.OfQueue && !sub.conn.session.Subscribes(w.Filter):
			sub.conn.queues.leave(w.Filter, queue.Release)
		}
	}
}

// allowed returns why the client may not have a subscription, nil if it may. Err ends the connection. An allowed
// subscription has its consumer or its reservation: subscribe or abandon must follow.
func (sub subscriber) allowed(s packet.Subscription) (refused, err error) {
	kind, rest, wrong := topic.Parse(s.Filter)
	if wrong == nil && kind != topic.OfQueue {
		wrong = topic.CheckFilter(rest, sub.conn.Config.Limits.TopicLevels)
	}
	switch {
	case wrong != nil:
		return &packet.Error{Code: packet.TopicFilterInvalid, Text: fmt.Sprintf("filter %q %v", s.Filter, wrong)}, nil
	case kind == topic.Shared && s.NoLocal: // [MQTT5-3.8.3-4]
		return nil, protocolError("no-local with a shared subscription")
	case kind == topic.OfQueue:
		return sub.conn.queues.consume(s.Filter, rest, s.QoS), nil
	}
	granted := min(s.QoS, sub.conn.Access.SubscribeLimits(rest).MaxQoS) // by which the session's reviews judge it
	if err := sub.conn.Host.MaySubscribe(sub.conn.Access.WithQoS(granted), s.Filter); err != nil {
		if !sub.conn.Access.Filters() || kind == topic.Exclusive { // its reservation would lock out the clients that may read
			return err, nil
		}
		sub.conn.log(slog.LevelInfo, "subscription is suspended", err) // the session keeps it out of force until it is permitted
	}
	if kind == topic.Exclusive {
		return sub.conn.session.Reserve(rest), nil
	}
	return nil, nil
}

func (sub subscriber) handleUnsubscribe(frame []byte) error {
	p := packet.Unsubscribe{Most: sub.conn.Config.Limits.Subscriptions}
	if err := p.Decode(frame, sub.conn.version); err != nil {
		return err
	}
	reasons := make([]packet.ReasonCode, len(p.Filters)) // [MQTT5-3.11.3-1]
	asked := slices.Clone(p.Filters)
	var places []int // of the remaining filters in the packet
	p.Filters = p.Filters[:0]
	for i, f := range asked {
		s := sub.unsubscribed(f)
		if err := sub.conn.Access.Unsubscribe(s.Filter); err != nil {
			sub.conn.AuditRefusal(err)
			reasons[i] = packet.NotAuthorized
			continue
		}
		switch goesOn, had, err := sub.leaveView(s.Filter, viewsFor(s)); {
		case err != nil:
			return fmt.Errorf("unsubscribe: %w", err)
		case !goesOn:
			p.Filters, places = append(p.Filters, s.Filter), append(places, i)
		case !had:
			reasons[i] = packet.NoSubscriptionExisted
		}
	}
	before := make([]hub.Subscription, len(p.Filters))
	for i, f := range p.Filters {
		before[i], _ = sub.conn.session.Subscription(f)
	}
	existed, err := sub.conn.session.Unsubscribe(context.Background(), p.Filters) // [MQTT-3.10.4-1], [MQTT-3.10.4-2]
	if err != nil {
		return fmt.Errorf("unsubscribe: %w", err)
	}
	sub.conn.replay.drop(p.Filters)
	var ended []hub.Subscription
	for i, f := range p.Filters {
		sub.conn.queues.leave(f, queue.Release)
		if existed[i] {
			ended = append(ended, before[i])
		} else {
			reasons[places[i]] = packet.NoSubscriptionExisted // [MQTT5-3.11.3-2]
		}
	}
	sub.conn.emitSubscriptions(object.EventUnsubscribed, ended)
	ack := packet.Unsuback{PacketID: p.PacketID} // [MQTT-2.3.1-7]
	sub.conn.outgoing.leave(p.Filters)
	if sub.conn.version == packet.V5 {
		ack.Reasons = reasons
	}
	sub.conn.Out.Cork()
	sub.conn.send(ack.Append) // [MQTT-3.10.4-4], [MQTT-3.10.4-5], [MQTT-3.10.4-6]
	return nil
}
