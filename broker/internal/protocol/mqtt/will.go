package mqtt

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// will is the will of a connected client.
type will struct {
	packet.Will
	delay  time.Duration
	wait   time.Duration // from when it is published, for a topic that begins with $delayed
	expiry time.Duration // from when it is published; zero is never
}

// acceptWill keeps the will for the end of the connection. [MQTT-3.1.2-8], [MQTT5-3.1.2-7] Whether the client may publish it is asked
// then.
func (c *connection) acceptWill(w *packet.Will) error {
	if w == nil {
		return nil
	}
	wait, topic, err := cutDelay([]byte(w.Topic))
	if err != nil {
		return &refusal{packet.TopicNameInvalid, err}
	}
	if wait > 0 {
		if err := c.Access.MayDelay(string(topic)); err != nil {
			return err
		}
	}
	if n := packet.Levels(topic); n > c.Config.Limits.TopicLevels {
		return &refusal{packet.TopicNameInvalid, fmt.Errorf("will topic has %d levels, more than %d", n, c.Config.Limits.TopicLevels)}
	}
	kept := &will{Will: *w, wait: wait}
	kept.Topic = string(topic)
	kept.Payload = bytes.Clone(w.Payload) // it aliases the read buffer, as do the properties
	kept.Properties = packet.Properties(bytes.Clone(w.Properties)).Keep(func(id packet.PropertyID, v packet.Value) bool {
		switch id {
		case packet.WillDelay:
			kept.delay = time.Duration(v.Number) * time.Second
		case packet.MessageExpiry:
			kept.expiry = time.Duration(v.Number) * time.Second
		default:
			return true // [MQTT5-3.1.3-10]
		}
		return false
	})
	c.will = kept
	return nil
}

// loggedWill returns the will as the log keeps it; nil when there is none, or when the client may not publish it. An error
// refuses the login.
//
// With delegated rights every will is checked here, since its publication presumes the server's consent.
func (c *connection) loggedWill() (*hub.Will, error) {
	w := c.will
	if w == nil {
		return nil, nil
	}
	var kept *hub.Will
	route, m, err := c.composeWill(w)
	if errors.Is(err, auth.ErrBusy) {
		return nil, err
	}
	if err == nil && route.Limits.RetainForbidden && c.Access.IsDelegated() {
		w.Retain = false // the server was not asked about it, and the policy may end before the connection
	}
	if err == nil {
		m.Owned = true // the will's bytes are its own
		kept, err = c.incoming.publisher.NewWill(route, m, w.delay, w.wait, w.expiry)
	}
	if w.wait > 0 && errcode.CodeOf(err) == errcode.TooMany { // the client would rely on a will that is not stored
		return nil, err
	}
	if err != nil {
		c.will = nil
		c.AuditRefusal(err)
		c.log(slog.LevelWarn, "cannot store will", errors.Join(fmt.Errorf("topic %q", w.Topic), err))
	}
	return kept, nil
}

// keepWill has the log keep what must follow a crash and what the session does not keep: the will, and the event of the disconnection.
func (c *connection) keepWill(w *hub.Will) {
	if c.session.HasWill() { // a resumed session is in the log, also with expiry zero
		w = nil
	}
	if w == nil && (c.session.InCluster() || !c.Host.ReportsDisconnects()) {
		return
	}
	var err error
	if c.kept, err = c.Host.KeepWill(c.Access, w); err != nil {
		c.log(slog.LevelWarn, "cannot store the connection: neither its will nor its event follows a crash of the broker", err)
	}
}

// releaseWill follows the end of the connection, when the will was published or taken back.
func (c *connection) releaseWill() {
	if c.kept == nil {
		return
	}
	if err := c.kept.Release(); err != nil {
		c.log(slog.LevelWarn, "the will and the event of the connection are published again when the broker starts", err)
	}
	c.kept = nil
}

// shrinkWill frees the parts of the will that the session keeps.
func (c *connection) shrinkWill() {
	if c.will != nil && c.session.HasWill() {
		c.will = &will{Will: packet.Will{Topic: c.will.Topic, QoS: c.will.QoS, Retain: c.will.Retain}}
	}
}

// withdrawWill takes back the will of a connection that ends before CONNACK: it was not accepted. The end of its session would publish it.
func (c *connection) withdrawWill() {
	if c.will == nil || c.Live() {
		return
	}
	c.will = nil
	if err := c.session.Unaccepted(); err != nil {
		c.log(slog.LevelWarn, "cannot discard will", err)
	}
}

// triggerWill publishes the will unless DISCONNECT discarded it: now, or after its delay if the session lives so long and the
// client does not reconnect. A session that is not persistent has ended by now. The client's permission to publish it is
// checked again. [MQTT-3.1.2-8], [MQTT-3.1.2-10], [MQTT-3.1.2-12], [MQTT5-3.1.3-9]
func (c *connection) triggerWill() {
	defer c.releaseWill()
	w := c.will
	if w == nil {
		return
	}
	c.will = nil
	if !c.session.HasWill() {
		c.publishWill(w)
		return
	}
	var err error
	if !c.Access.IsDelegated() { // see loggedWill
		_, err = c.routeWill(c.publishing().publisher, w)
	}
	if err == nil || errcode.CodeOf(err) == errcode.Unavailable || c.Access.Expired(time.Now()) { // the leader of the session checks the permission, too
		err = c.session.TriggerWill()
	} else {
		err = errors.Join(err, c.session.DiscardWill())
	}
	if err != nil && !c.Host.IsOutage(err) { // otherwise the leader triggers it
		c.logLostWill("cannot publish will", w, err)
	}
}

// logLostWill warns of a will that has failed, unless it has gone with its virtual host.
func (c *connection) logLostWill(text string, w *will, err error) {
	if !c.Host.Deleted() {
		c.AuditRefusal(err)
		c.log(slog.LevelWarn, text, errors.Join(fmt.Errorf("topic %q", w.Topic), err))
	}
}

// routeWill returns the route of a will, or why a publisher may not publish the will.
func (c *connection) routeWill(p *hub.Publisher, w *will) (*hub.Route, error) {
	route, err := p.Route(c.publishing().exchange, []byte(w.Topic))
	if err != nil {
		return nil, err
	}
	return route, p.Permit(route, w.QoS, w.Retain)
}

// composeWill returns the message of a will, without its expiry.
func (c *connection) composeWill(w *will) (*hub.Route, *message.Message, error) {
	route, err := c.routeWill(c.publishing().publisher, w)
	if err != nil {
		return nil, nil, err
	}
	return route, &message.Message{
		Exchange: route.Exchange, Key: route.Key, Encoding: message.MQTT,
		QoS: w.QoS, Durable: w.QoS > 0, Retain: w.Retain, // [MQTT-3.1.2-16], [MQTT-3.1.2-17]
		Publisher: c.clientID, Properties: w.Properties, Payload: w.Payload,
	}, nil
}

// publishWill publishes the will without rate limits, and returns when its queues have it. The reader has ended.
func (c *connection) publishWill(w *will) {
	const token = 1
	in, outcome := c.publishing(), make(chan error, 1)
	in.publisher = c.Host.NewPublisher(hub.PublisherOptions{
		Access: c.Access.ForWill(), Origin: c.Origin, Encoding: message.MQTT, HasModes: true, Peer: c,
		Confirmed: func(done hub.Confirmation) { outcome <- refusalOfLog(done) },
	})
	in.publisher.SkipFloodedQueues()
	route, m, err := c.composeWill(w)
	if err == nil {
		if w.expiry > 0 {
			m.Expiry = time.Now().Add(w.expiry).UnixMilli()
		}
		if w.wait > 0 {
			in.publisher.Delay(w.wait)
		}
		_, err = in.publisher.Publish(route, m, nil, token)
	}
	if errors.Is(err, budget.ErrExhausted) && c.kept != nil && c.kept.Publish() == nil { // it waits in the log until there is memory
		return
	}
	if err != nil {
		c.logLostWill("cannot publish will", w, err)
		return
	}
	if c.kept != nil && in.publisher.DiscardAtFullDisk() {
		c.leaveWillToLog(w, nil)
		return
	}
	unretained := in.publisher.Retain() // it fails if the disk is full
	in.publisher.Submit()
	if err := cmp.Or(<-outcome, unretained); err != nil { // the outcome comes also when the broker stops
		c.leaveWillToLog(w, err)
	}
}

// leaveWillToLog has the will published when the disk has room. Cause is the failure of an attempt, if there was one.
func (c *connection) leaveWillToLog(w *will, cause error) {
	if c.kept != nil {
		cause = c.kept.Publish()
	}
	if cause != nil {
		c.logLostWill("cannot publish will", w, cause)
	}
}

// refusalOfLog returns why the log has refused a message; nil if it has not. A queue may have refused it for its own limit.
func refusalOfLog(done hub.Confirmation) error {
	for _, r := range done.Refused {
		if hub.IsDiskFull(r.Err) {
			return r.Err
		}
	}
	return nil
}
