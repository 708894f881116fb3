package mqtt

import (
	"bytes"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// handlePublish adds a message to the batch. It copies and allocates nothing: the hub copies the messages that it keeps.
// The PUBACK or PUBREC is written by confirmed, once the message is stored.
func (c *connection) handlePublish(frame []byte) error {
	if c.startPublishing(); c.publisher.MustWait() {
		c.submit()
	}
	p := &c.publish
	c.published++
	if err := p.Decode(frame, c.version); err != nil {
		return err
	}
	m := &c.message        // reused, to avoid an allocation for each packet
	*m = message.Message{} // and field by field: a literal would be built on the stack and copied
	m.Encoding, m.QoS, m.Durable, m.Retain = message.MQTT, p.QoS, p.QoS > 0, p.Retain
	m.Publisher, m.Payload = c.clientID, p.Payload
	if c.version == packet.V5 {
		if err := c.extend(p, m); err != nil {
			return err
		}
	}
	routed := 0
	wait, topic, err := cutDelay(p.Topic)
	if p.Topic = topic; err == nil {
		err = c.check(p, m)
	}
	if p.QoS > 0 {
		c.token++
	}
	if err == nil {
		routed, err = c.route(p, m, wait)
	}
	if err = c.answer(p, routed, err); err != nil {
		return err
	}
	if c.routed += c.publisher.TakeLoad(); c.routed >= endpoint.MaxRouted {
		c.flush()
		c.In.Yield()
	}
	return nil
}

// incoming is the state for receiving messages; a connection that only subscribes has none. Owned by the reader, except for
// acks.
type incoming struct {
	publisher  *hub.Publisher
	exchange   []byte
	publish    packet.Publish
	last       *hub.Route             // the route of publish.Known, the most recent topic
	topics     [][]byte               // by topic alias
	routed     int                    // pairs of a message and a queue in the batch
	published  uint64                 // PUBLISH packets of the buffer
	attributes mapping.AttributesMQTT // of the current PUBLISH
	message    message.Message        // likewise
	token      uint64                 // of the last PUBLISH with QoS 1 or 2
	expected   []ack                  // for the publishes of the batch; they move to acks before it is submitted
	exchanges  int                    // an upper bound of the open exchanges of QoS 2, up to the receive maximum
	completed  []ack                  // PUBCOMPs that PUBRELs since the last flush ask for

	acks      pendingAcks
	postponed postponed
}

// startPublishing creates incoming if it is not there.
func (c *connection) startPublishing() {
	if c.incoming == nil {
		c.incoming = &incoming{publisher: c.Host.NewPublisher(hub.PublisherOptions{
			Access: c.Access, Origin: c.Origin, Encoding: message.MQTT, Confirmed: c.confirmed, Ended: c.End.Done(), Blockage: &c.Blockage, Account: c.Account(),
			ReportsUnretained: c.version == packet.V5, // older versions could only be disconnected, and would repeat the message
			RateLimiter:       c.endpoint.Hub.NewRateLimiter(hub.RateLimiterOptions{Access: c.Access, MayDrop: c.mayDrop, Blockage: &c.Blockage}),
		})}
		c.Account().Add(incomingBytes)
		if c.session != nil {
			c.publisher.SetClaim(c.session.Claim())
		}
		c.exchange = []byte(c.endpoint.Hub.Configuration().MQTT.Exchange)
	}
}

// extend applies the properties that only version 5 has. Those for subscribers stay with the message, in their order.
// [MQTT5-3.3.2-4], [MQTT5-3.3.2-15 to 18, 20]
func (c *connection) extend(p *packet.Publish, m *message.Message) error {
	if p.QoS > 0 && c.atReceiveMaximum() { // [MQTT5-3.3.4-7]
		return &packet.Error{Code: packet.ReceiveMaximumExceeded, Text: fmt.Sprintf("more than %d messages wait for their acknowledgement", c.Config.Limits.InFlight)}
	}
	if len(p.Properties) == 0 {
		return nil
	}
	var err error
	m.Properties = p.Properties.Keep(func(id packet.PropertyID, v packet.Value) bool {
		switch id {
		case packet.TopicAlias:
			err = c.applyAlias(p, int(v.Number))
		case packet.MessageExpiry:
			m.Expiry = time.Now().UnixMilli() + 1000*int64(v.Number)
		case packet.SubscriptionID:
			err = protocolError("subscription identifier from a client") // [MQTT5-3.3.4-6]
		default:
			return true
		}
		return false
	})
	return err
}

// atReceiveMaximum reports whether the client may send no further message of QoS 1 or 2. Messages of QoS 1 do not count: they
// wait only for the broker, which slows their publisher down. Many clients send bursts beyond the maximum, and Mosquitto takes them.
func (c *connection) atReceiveMaximum() bool {
	if c.exchanges >= c.Config.Limits.InFlight {
		c.exchanges = c.acks.exchanges() + exchangesIn(c.expected)
	}
	return c.exchanges >= c.Config.Limits.InFlight
}

// applyAlias applies a topic alias: with a topic it sets the alias, without one it is replaced by the topic.
// [MQTT5-3.3.2-7 to 12]
func (c *connection) applyAlias(p *packet.Publish, alias int) error {
	if alias > c.Config.Limits.TopicAliases { // [MQTT5-3.2.2-17], [MQTT5-3.3.2-9]
		return &packet.Error{Code: packet.TopicAliasInvalid, Text: fmt.Sprintf("topic alias %d is more than %d", alias, c.Config.Limits.TopicAliases)}
	}
	for len(c.topics) <= alias && len(p.Topic) > 0 {
		c.topics = append(c.topics, nil)
	}
	if len(p.Topic) > 0 {
		if more := len(p.Topic) - cap(c.topics[alias]); more > 0 {
			if err := c.Account().Take(int64(more), "a topic alias"); err != nil {
				return err
			}
			c.topics[alias] = make([]byte, 0, len(p.Topic))
		}
		c.topics[alias] = append(c.topics[alias][:0], p.Topic...)
		return nil
	}
	if alias >= len(c.topics) || len(c.topics[alias]) == 0 {
		return protocolError(fmt.Sprintf("topic alias %d was not set", alias))
	}
	p.Topic = c.topics[alias]
	return nil
}

// check returns why a message may not be published to any topic; nil if it may.
func (c *connection) check(p *packet.Publish, m *message.Message) error {
	if len(p.Topic) >= c.Config.Limits.TopicLevels { // a shorter name cannot have too many
		if n := packet.Levels(p.Topic); n > c.Config.Limits.TopicLevels {
			return &packet.Error{Code: packet.TopicNameInvalid, Text: fmt.Sprintf("topic name has %d levels, more than %d", n, c.Config.Limits.TopicLevels)}
		}
	}
	if int64(len(p.Payload)) > c.Config.Limits.MessageBytes {
		return &packet.Error{Code: packet.QuotaExceeded, Text: fmt.Sprintf("payload of %d bytes is more than %d", len(p.Payload), c.Config.Limits.MessageBytes)}
	}
	if len(m.Properties) > 0 && packet.Properties(m.Properties).Number(packet.PayloadFormat, 0) == 1 && !utf8.Valid(p.Payload) {
		return &packet.Error{Code: packet.PayloadFormatInvalid, Text: "the payload format indicator is UTF-8, but the payload is not valid UTF-8"}
	}
	return nil
}

// route hands the message to the publisher, with a delay if wait is positive.
func (c *connection) route(p *packet.Publish, m *message.Message, wait time.Duration) (routed int, err error) {
	route, err := c.find(p.Topic)
	if err != nil {
		return 0, err
	}
	if c.Publishers.Load() == 0 {
		c.Publishers.Store(1)
	}
	m.Exchange, m.Key = route.Exchange, route.Key
	if wait > 0 {
		c.publisher.Delay(wait)
	}
	var a router.Attributes
	if len(m.Properties) > 0 {
		c.attributes.Properties = packet.Properties(m.Properties)
		a = &c.attributes
	}
	switch p.QoS {
	case 0:
		return c.publisher.Publish(route, m, a, 0)
	case 1:
		return c.publisher.Publish(route, m, a, c.token) // a new message each time [MQTT5-4.3.2-5]
	}
	return c.publisher.PublishOnce(route, m, a, c.token, c.session, p.PacketID) // [MQTT-4.3.3-2], [MQTT5-4.3.3-10]
}

// find returns the route of a topic. Clients often repeat a topic, so the most recent one needs no
// lookup, and its name is not checked again.
func (c *connection) find(topic []byte) (r *hub.Route, err error) {
	if last := c.publish.Known; len(last) > 0 && bytes.Equal(topic, last) {
		c.last, err = c.publisher.RouteAgain(c.last)
		return c.last, err
	}
	c.publish.Known = c.publish.Known[:0]
	if r, err = c.publisher.RouteAfter(c.last, c.exchange, topic); err == nil {
		c.last, c.publish.Known = r, append(c.publish.Known, topic...)
	}
	return r, err
}

// mayDrop reports whether a message over a rate may be dropped: with QoS 0 the client expects no acknowledgement, and
// version 5 has a reason code for it.
func (c *connection) mayDrop(m *message.Message) bool { return m.QoS == 0 || c.version == packet.V5 }

// drops reports whether a message that may not be published, or is too large, is acknowledged all the same, since the client's
// version has no reason codes. [MQTT-3.3.5-2]
func (c *connection) drops(p *packet.Publish, err error) bool {
	if c.version == packet.V5 || c.endpoint.Hub.Config().MQTT.Publish != config.PublishDrop {
		return false
	}
	return reasonOf(err) == packet.NotAuthorized || int64(len(p.Payload)) > c.Config.Limits.MessageBytes
}

// answer reserves the PUBACK or PUBREC of a message; confirmed writes it later. A refused message ends a connection before
// version 5, unless it is dropped. Version 5 gets the reason code; with QoS 0 the message is dropped. [MQTT-3.3.5-2]
func (c *connection) answer(p *packet.Publish, routed int, err error) error {
	dropped := false
	if err != nil {
		switch code := errcode.CodeOf(err); {
		case code == errcode.TooFast && p.QoS == 0:
			return nil // dropped, and counted
		case c.drops(p, err):
			dropped = true
		case errors.Is(err, hub.ErrClaimLost):
			return errClaimLost
		case code == errcode.Excess, c.version != packet.V5:
			return err
		}
	}
	if p.QoS == 0 {
		if err != nil {
			c.endpoint.stats.Denied.Add(1)
		}
		return nil
	}
	a := ack{id: p.PacketID, kind: packet.TypePuback}
	if p.QoS == 2 {
		a.kind, c.exchanges = packet.TypePubrec, min(c.exchanges+1, c.Config.Limits.InFlight)
	}
	switch {
	case dropped:
		c.endpoint.stats.Denied.Add(1)
		c.publisher.Confirm(c.token)
	case err != nil:
		c.endpoint.stats.Denied.Add(1)
		c.publisher.Refuse(c.token, err)
	case routed == 0:
		a.reason = c.reason(packet.NoMatchingSubscribers)
	}
	c.expected = append(c.expected, a)
	return nil
}

// submitPublishes hands the batch over.
func (c *connection) submitPublishes() {
	if c.incoming == nil {
		return
	}
	if len(c.expected) > 0 {
		c.acks.expect(c.expected)
		c.expected = c.expected[:0]
	}
	c.publisher.Submit()
	c.routed = 0
	c.forgetPacket()
}

// confirmed is the publisher's callback: messages up to a token are stored in their queues.
func (c *connection) confirmed(done hub.Confirmation) {
	defer crash.ContainCallback(c)
	if !c.postpone(done) {
		c.acknowledge(done)
	}
}

// acknowledge sends PUBACK or PUBREC for confirmed messages. Versions before 5 have no reason code for a refused message; it is
// not acknowledged, and the connection ends.
func (c *connection) acknowledge(done hub.Confirmation) {
	refused := done.Refused
	if cause := c.interruption(refused); cause != nil {
		c.Out.Append(func(dst []byte) []byte { return c.acks.append(dst, refused[0].Token-1, true, nil) })
		c.Stop(cause)
		return
	}
	if len(refused) > 0 && c.version != packet.V5 {
		c.Out.Append(func(dst []byte) []byte { return c.acks.append(dst, refused[0].Token-1, true, nil) })
		c.Stop(fmt.Errorf("message was not taken: %w", refused[0].Err))
		return
	}
	c.Out.Append(func(dst []byte) []byte {
		for _, r := range refused {
			dst = c.acks.append(dst, r.Token-1, false, nil)
			dst = c.acks.append(dst, r.Token, false, c.refused(r.Err))
		}
		return c.acks.append(dst, done.UpTo, false, nil)
	})
}

// refused returns a function that writes the acknowledgement of a refused message.
func (c *connection) refused(err error) func(dst []byte, a ack) []byte {
	return func(dst []byte, a ack) []byte {
		reason, text := publishReason(err), c.fitting(c.reasonText(err, false), 0)
		if a.kind == packet.TypePubrec {
			return (&packet.Pubrec{PacketID: a.id, Reason: reason, Properties: text}).Append(dst, packet.V5)
		}
		return (&packet.Puback{PacketID: a.id, Reason: reason, Properties: text}).Append(dst, packet.V5)
	}
}

// handlePubrel ends the exchange of a message of QoS 2. [MQTT-4.3.3-2], [MQTT5-4.3.3-11]
func (c *connection) handlePubrel(frame []byte) error {
	c.startPublishing()
	var p packet.Pubrel
	if err := p.Decode(frame, c.version); err != nil {
		return err
	}
	a := ack{id: p.PacketID, kind: packet.TypePubcomp}
	if !c.session.HasPacketID(p.PacketID) {
		a.reason = c.reason(packet.PacketIDNotFound)
	}
	c.completed = append(c.completed, a)
	return nil
}

// finishReceived sends PUBCOMP for the identifiers that the client released, when that is durable: the client may then use
// them for other messages. The outcome of the messages makes no difference. [MQTT5-4.3.3-12], [MQTT5-4.3.3-13]
func (c *connection) finishReceived() {
	due := append([]ack(nil), c.completed...)
	ids := make([]uint16, len(due))
	for i, a := range due {
		ids[i] = a.id
	}
	c.completed = c.completed[:0]
	c.session.Complete(ids, func(err error) {
		defer crash.ContainCallback(c)
		if err != nil {
			c.Stop(err)
			return
		}
		c.acks.completed(len(due))
		c.Out.Append(func(dst []byte) []byte {
			for _, a := range due {
				dst = appendAck(dst, a.kind, a.id, a.reason)
			}
			return dst
		})
	})
}
