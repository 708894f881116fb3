package mqtt

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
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
func (in *incoming) handlePublish(frame []byte) error {
	if in.publisher.MustWait() {
		in.conn.submit()
	}
	p := &in.publish
	in.published++
	if err := p.Decode(frame, in.conn.version); err != nil {
		return err
	}
	m := &in.message       // reused, to avoid an allocation for each packet
	*m = message.Message{} // and field by field: a literal would be built on the stack and copied
	m.Encoding, m.QoS, m.Durable, m.Retain = message.MQTT, p.QoS, p.QoS > 0, p.Retain
	m.Publisher, m.Payload = in.conn.clientID, p.Payload
	if in.conn.version == packet.V5 {
		if err := in.extend(p, m); err != nil {
			return err
		}
	}
	if p.QoS > 0 && in.draining.Load() { // the client repeats it on its next connection
		return nil
	}
	if in.isSecurityRequest(p) {
		return in.handleSecurityRequest(*p, *m)
	}
	routed, repeated := 0, in.isRepeated(p)
	wait, topic, err := cutDelay(p.Topic)
	if p.Topic = topic; err == nil {
		err = in.check(p, m)
	}
	if p.QoS > 0 {
		in.token++
	}
	if err == nil {
		routed, err = in.route(p, m, wait)
	}
	if err = in.answer(p, routed, repeated, err); err != nil {
		return err
	}
	if in.routed += in.publisher.TakeLoad(); in.routed >= endpoint.MaxRouted {
		in.conn.flush()
		in.conn.In.Yield()
	}
	return nil
}

// isRepeated reports whether a message has QoS 2 and the packet identifier of an unfinished exchange. [MQTT-4.3.3-2]
func (in *incoming) isRepeated(p *packet.Publish) bool {
	return p.QoS == 2 && in.conn.session.HasPacketID(p.PacketID)
}

// incoming is the state for receiving messages; a connection that only subscribes has none. Owned by the reader, except for
// acks, postponed and draining.
type incoming struct {
	conn       *connection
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
	draining  atomic.Bool // see interrupt
}

// publishing returns the connection's incoming, which the first call creates.
func (c *connection) publishing() *incoming {
	if c.incoming == nil {
		c.incoming = newIncoming(c)
	}
	return c.incoming
}

func newIncoming(c *connection) *incoming {
	in := &incoming{conn: c, exchange: []byte(c.endpoint.Hub.Configuration().MQTT.Exchange)}
	in.publisher = c.Host.NewPublisher(hub.PublisherOptions{
		Access: c.Access, Origin: c.Origin, Encoding: message.MQTT, HasModes: true, Peer: c,
		Confirmed: in.confirmed, Ended: c.End.Done(), Blockage: &c.Blockage, Account: c.Account(),
		ReportsUnretained: true,
		HasConsumers:      c.hasSubscriptions,
		OnBlock:           c.releaseOutput,
		RateLimiter:       c.endpoint.Hub.NewRateLimiter(hub.RateLimiterOptions{Access: c.Access, MayDrop: in.mayDrop, Blockage: &c.Blockage}),
	})
	c.Account().Add(incomingBytes)
	if c.session != nil {
		in.publisher.SetClaim(c.session.Claim())
	}
	return in
}

// extend applies the properties that only version 5 has. Those for subscribers stay with the message, in their order.
// [MQTT5-3.3.2-4], [MQTT5-3.3.2-15 to 18, 20]
func (in *incoming) extend(p *packet.Publish, m *message.Message) error {
	if p.QoS > 0 && in.atReceiveMaximum() { // [MQTT5-3.3.4-7]
		return &packet.Error{Code: packet.ReceiveMaximumExceeded, Text: fmt.Sprintf("more than %d messages wait for their acknowledgement", in.conn.Config.Limits.InFlight)}
	}
	if len(p.Properties) == 0 {
		return nil
	}
	var err error
	m.Properties = p.Properties.Keep(func(id packet.PropertyID, v packet.Value) bool {
		switch id {
		case packet.TopicAlias:
			err = in.applyAlias(p, int(v.Number))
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
func (in *incoming) atReceiveMaximum() bool {
	if in.exchanges >= in.conn.Config.Limits.InFlight {
		in.exchanges = in.acks.exchanges() + exchangesIn(in.expected)
	}
	return in.exchanges >= in.conn.Config.Limits.InFlight
}

// applyAlias applies a topic alias: with a topic it sets the alias, without one it is replaced by the topic.
// [MQTT5-3.3.2-7 to 12]
func (in *incoming) applyAlias(p *packet.Publish, alias int) error {
	if alias > in.conn.Config.Limits.TopicAliases { // [MQTT5-3.2.2-17], [MQTT5-3.3.2-9]
		return &packet.Error{Code: packet.TopicAliasInvalid, Text: fmt.Sprintf("topic alias %d is more than %d", alias, in.conn.Config.Limits.TopicAliases)}
	}
	for len(in.topics) <= alias && len(p.Topic) > 0 {
		in.topics = append(in.topics, nil)
	}
	if len(p.Topic) > 0 {
		if more := len(p.Topic) - cap(in.topics[alias]); more > 0 {
			if err := in.conn.Account().Take(int64(more), "a topic alias"); err != nil {
				return err
			}
			in.topics[alias] = make([]byte, 0, len(p.Topic))
		}
		in.topics[alias] = append(in.topics[alias][:0], p.Topic...)
		return nil
	}
	if alias >= len(in.topics) || len(in.topics[alias]) == 0 {
		return protocolError(fmt.Sprintf("topic alias %d was not set", alias))
	}
	p.Topic = in.topics[alias]
	return nil
}

// check returns why a message may not be published to any topic; nil if it may.
func (in *incoming) check(p *packet.Publish, m *message.Message) error {
	if len(p.Topic) >= in.conn.Config.Limits.TopicLevels { // a shorter name cannot have too many
		if n := packet.Levels(p.Topic); n > in.conn.Config.Limits.TopicLevels {
			return &packet.Error{Code: packet.TopicNameInvalid, Text: fmt.Sprintf("topic name has %d levels, more than %d", n, in.conn.Config.Limits.TopicLevels)}
		}
	}
	if int64(len(p.Payload)) > in.conn.Config.Limits.MessageBytes {
		return &packet.Error{Code: packet.QuotaExceeded, Text: fmt.Sprintf("payload of %d bytes is more than %d", len(p.Payload), in.conn.Config.Limits.MessageBytes)}
	}
	if len(m.Properties) > 0 && packet.Properties(m.Properties).Number(packet.PayloadFormat, 0) == 1 && !utf8.Valid(p.Payload) {
		return &packet.Error{Code: packet.PayloadFormatInvalid, Text: "the payload format indicator is UTF-8, but the payload is not valid UTF-8"}
	}
	return nil
}

// route hands the message to the publisher, with a delay if wait is positive.
func (in *incoming) route(p *packet.Publish, m *message.Message, wait time.Duration) (routed int, err error) {
	route, err := in.find(p.Topic)
	if err == nil {
		err = in.publisher.Permit(route, p.QoS, p.Retain)
	} else if route != nil && route.IsService(err) {
		return in.request(route, p, m, wait)
	}
	if err == nil && route.NeedsPreparation() {
		route, err = in.prepare(route, p, m)
	}
	if err != nil {
		return 0, err
	}
	if in.conn.Publishers.Load() == 0 {
		in.conn.Publishers.Store(1)
	}
	m.Exchange, m.Key = route.Exchange, route.Key
	if wait > 0 {
		in.publisher.Delay(wait)
	} else if m.Retain && p.QoS > 0 && in.conn.version != packet.V5 { // its client repeats a refused message, so no subscriber may get it
		if err := in.publisher.CheckRetained(route, m); err != nil {
			return 0, err
		}
	}
	var a router.Attributes
	if len(m.Properties) > 0 {
		in.attributes.Properties = packet.Properties(m.Properties)
		a = &in.attributes
	}
	switch p.QoS {
	case 0:
		routed, err = in.publisher.Publish(route, m, a, 0)
	case 1:
		routed, err = in.publisher.Publish(route, m, a, in.token) // a new message each time [MQTT5-4.3.2-5]
	default:
		routed, err = in.publisher.PublishOnce(route, m, a, in.token, in.conn.session, p.PacketID) // [MQTT-4.3.3-2], [MQTT5-4.3.3-10]
	}
	if err == nil && wait == 0 {
		in.publisher.Observe(route, p.Payload, p.QoS > 0)
	}
	return routed, err
}

// find returns the route of a topic. Clients often repeat a topic, so the most recent one needs no
// lookup, and its name is not checked again.
func (in *incoming) find(topic []byte) (r *hub.Route, err error) {
	if last := in.publish.Known; len(last) > 0 && bytes.Equal(topic, last) {
		in.last, err = in.publisher.RouteAgain(in.last)
		return in.last, err
	}
	in.publish.Known = in.publish.Known[:0]
	if r, err = in.publisher.RouteAfter(in.last, in.exchange, topic); err == nil {
		in.last, in.publish.Known = r, append(in.publish.Known, topic...)
	}
	return r, err
}

// mayDrop reports whether a message over a rate may be dropped: with QoS 0 the client expects no acknowledgement, and
// version 5 has a reason code for it.
func (in *incoming) mayDrop(m *message.Message) bool {
	return m.QoS == 0 || in.conn.version == packet.V5
}

// drops reports whether a message that may not be published, or is too large, is acknowledged all the same, since the client's
// version has no reason codes. [MQTT-3.3.5-2]
func (in *incoming) drops(p *packet.Publish, err error) bool {
	if in.conn.version == packet.V5 || in.conn.endpoint.Hub.Config().MQTT.Publish != config.PublishDrop {
		return false
	}
	return reasonOf(err) == packet.NotAuthorized || int64(len(p.Payload)) > in.conn.Config.Limits.MessageBytes
}

// answer reserves the PUBACK or PUBREC of a message; confirmed writes it later. A refused message ends a connection before
// version 5, unless it is dropped. Version 5 gets the reason code; with QoS 0 the message is dropped. [MQTT-3.3.5-2]
func (in *incoming) answer(p *packet.Publish, routed int, repeated bool, err error) error {
	dropped := false
	if err != nil {
		in.conn.AuditRefusal(err)
		keepsConnection := in.conn.reportRefusal(dialect.Refusal{Topic: string(p.Topic), Err: err})
		code := errcode.CodeOf(err)
		if code == errcode.Excess || code == errcode.TooMany && p.QoS > 0 { // a message that has found no room must come again
			keepsConnection = false
		}
		switch {
		case code == errcode.TooFast && p.QoS == 0:
			return nil // dropped, and counted
		case in.drops(p, err), keepsConnection && in.conn.version != packet.V5:
			dropped = true
		case errors.Is(err, hub.ErrClaimLost):
			return errClaimLost
		case p.QoS > 0 && errors.Is(err, hub.ErrBacklogFull): // see interrupt
		case code == errcode.Excess, in.conn.version != packet.V5:
			return err
		}
		in.conn.endpoint.stats.Denied.Add(1)
	}
	if p.QoS == 0 {
		return nil
	}
	a := ack{id: p.PacketID, kind: packet.TypePuback, repeated: repeated}
	if p.QoS == 2 {
		a.kind, in.exchanges = packet.TypePubrec, min(in.exchanges+1, in.conn.Config.Limits.InFlight)
	}
	switch {
	case dropped:
		in.publisher.Confirm(in.token)
	case err != nil:
		in.publisher.Refuse(in.token, err)
	case routed == 0:
		a.reason = in.conn.reason(packet.NoMatchingSubscribers)
	}
	in.expected = append(in.expected, a)
	return nil
}

// submit hands the batch over.
func (in *incoming) submit() {
	if len(in.expected) > 0 {
		in.acks.expect(in.expected)
		in.expected = in.expected[:0]
	}
	in.publisher.Submit()
	in.routed = 0
	in.forgetPacket()
}

// confirmed is the publisher's callback: messages up to a token are stored in their queues.
func (in *incoming) confirmed(done hub.Confirmation) {
	defer crash.ContainCallback(in.conn)
	if !in.postpone(done) {
		in.acknowledge(done)
	}
}

// acknowledge sends PUBACK or PUBREC for confirmed messages. Versions before 5 have no reason code for a refused message; it is
// not acknowledged, and the connection ends.
func (in *incoming) acknowledge(done hub.Confirmation) {
	refused := done.Refused
	cause := in.interruption(refused)
	if cause == nil && len(refused) > 0 && in.conn.version != packet.V5 {
		cause = fmt.Errorf("message was not taken: %w", refused[0].Err)
	}
	if cause != nil {
		in.conn.Out.Append(func(dst []byte) []byte { return in.acks.append(dst, refused[0].Token-1, true, nil) })
		in.interrupt(cause)
		return
	}
	in.conn.Out.Append(func(dst []byte) []byte {
		for _, r := range refused {
			dst = in.acks.append(dst, r.Token-1, false, nil)
			dst = in.acks.append(dst, r.Token, false, in.refused(r.Err))
		}
		return in.acks.append(dst, done.UpTo, false, nil)
	})
}

// refused returns a function that writes the acknowledgement of a refused message.
func (in *incoming) refused(err error) func(dst []byte, a ack) []byte {
	return func(dst []byte, a ack) []byte {
		reason, text := publishReason(err), in.conn.fitting(in.conn.reasonText(err, false), 0)
		if a.kind == packet.TypePubrec {
			return (&packet.Pubrec{PacketID: a.id, Reason: reason, Properties: text}).Append(dst, packet.V5)
		}
		return (&packet.Puback{PacketID: a.id, Reason: reason, Properties: text}).Append(dst, packet.V5)
	}
}

// handlePubrel ends the exchange of a message of QoS 2. [MQTT-4.3.3-2], [MQTT5-4.3.3-11]
func (in *incoming) handlePubrel(frame []byte) error {
	var p packet.Pubrel
	if err := p.Decode(frame, in.conn.version); err != nil {
		return err
	}
	a := ack{id: p.PacketID, kind: packet.TypePubcomp}
	if in.conn.version == packet.V5 && !in.conn.session.HasPacketID(p.PacketID) { // earlier versions have no reason codes
		a.reason = packet.PacketIDNotFound
	}
	in.completed = append(in.completed, a)
	return nil
}

// finishReceived sends PUBCOMP for the identifiers that the client released, when that is durable: the client may then use
// them for other messages. The outcome of the messages makes no difference. [MQTT5-4.3.3-12], [MQTT5-4.3.3-13]
func (in *incoming) finishReceived() {
	due := slices.Clone(in.completed)
	ids := make([]uint16, len(due))
	for i, a := range due {
		ids[i] = a.id
	}
	in.completed = in.completed[:0]
	in.conn.session.Complete(ids, func(err error) {
		defer crash.ContainCallback(in.conn)
		if err == nil {
			in.acks.completed(len(due))
		}
		in.conn.sendStored(due, err)
	})
}
