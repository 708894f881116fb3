package mqtt

import (
	"encoding/binary"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint/outbox"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// outgoing is the state for encoding deliveries, and the deliveries that are not complete.
type outgoing struct {
	conn     *connection
	extended *extended // set by a CONNECT of version 5

	acked *acked // owned by the reader; nil while the client has acknowledged nothing

	mu        sync.Mutex
	inflight  inflight   // guarded by mu
	selection *selection // guarded by mu; nil while no subscription has options that mark its deliveries
}

// extended is the part of outgoing that only version 5 needs.
type extended struct {
	maxPacket int               // bytes of the largest packet that the client takes; zero is any
	aliases   aliases           // guarded by outgoing.mu
	scratch   packet.Properties // guarded by outgoing.mu
}

// aliases are the topic aliases of one direction. Those of the broker go to the topics that come first and stay with them.
type aliases struct {
	limit int // how many the client takes; zero is none
	given map[string]uint16
}

// fits reports whether the client takes a packet of so many bytes.
func (o *outgoing) fits(bytes int) bool {
	return o.extended == nil || o.extended.maxPacket == 0 || bytes <= o.extended.maxPacket
}

// of returns the alias of a topic, zero for none; known reports whether the client has it already.
func (a *aliases) of(topic string) (alias uint16, known bool) {
	if a.limit == 0 {
		return 0, false
	}
	if alias, known = a.given[topic]; known || len(a.given) >= a.limit || len(topic) > keptBytes {
		return alias, known
	}
	if a.given == nil {
		a.given = make(map[string]uint16)
	}
	alias = uint16(len(a.given) + 1) // [MQTT5-3.1.2-26], [MQTT5-3.3.2-11]
	a.given[topic] = alias
	return alias, false
}

// Deliver encodes deliveries into the outbox. Those of QoS 0 are dropped when there is no room, or no CONNACK yet; the
// others come only when there is: the hub pauses after a false.
func (c *connection) Deliver(_ *hub.Consumer, ds []queue.Delivery) bool {
	defer crash.ContainCallback(c)
	skip := !c.Live() || c.Out.Full()
	if !skip {
		promised, ok := c.promiseMemory(ds)
		skip = !ok
		if promised > 0 {
			defer c.Account().Promise(-promised)
		}
	}
	dropped, traced := uint64(0), c.IsTraced()
	var unsent []uint64 // tags of deliveries that are too large for the client, or superseded
	o := &c.outgoing
	o.mu.Lock()
	defer o.mu.Unlock()
	c.Out.Append(func(dst []byte) []byte {
		for i := range ds {
			if ds[i].Tag == 0 && skip {
				if dropped++; traced {
					c.TraceMessage(object.TraceWithheld, ds[i].Message, whyDropped)
				}
				continue
			}
			at := len(dst)
			if dst = c.outgoing.appendDelivery(dst, &ds[i], &unsent); traced {
				c.traceDelivery(&ds[i], len(dst) != at)
			}
		}
		return dst
	})
	c.endpoint.stats.PublishesOut.Add(uint64(len(ds)) - dropped)
	c.endpoint.stats.PacketsOut.Add(uint64(len(ds)) - dropped)
	if dropped > 0 {
		c.endpoint.stats.Dropped.Add(dropped)
	}
	if late := unsent; len(late) > 0 { // a copy, or each call would allocate unsent for the goroutine
		c.Spawn(func() { // the hub must not be called here
			c.session.Settle(queue.Accept, rangesOf(late)...)
			c.queues.giveFlow(len(late))
			c.replay.wake.Raise()
		})
	}
	return !c.Out.Full()
}

// appendDelivery writes the PUBLISH of a delivery, or the PUBREL of one that the client has; outgoing is locked. They come
// in the order in which they were published. [MQTT-4.6.0-1] It adds the tag of a delivery that it leaves out to unsent.
func (o *outgoing) appendDelivery(dst []byte, d *queue.Delivery, unsent *[]uint64) []byte {
	if d.Received {
		return appendAck(dst, packet.TypePubrel, o.inflight.add(d.ID, d.Tag, awaitsPubcomp), packet.Success) // [MQTT-4.4.0-1]
	}
	if order := o.conn.replay.order; order != nil && order.skips(d) {
		*unsent = append(*unsent, d.Tag)
		return dst
	}
	f := packet.PublishFlags{Retain: d.Has(queue.Retained)} // [MQTT-3.3.1-8], [MQTT-3.3.1-9]
	var id uint16
	if d.Tag != 0 {
		state := awaitsPuback
		if d.QoS == 2 {
			state = awaitsPubrec
		}
		f.QoS, f.Dup = d.QoS, d.Returned // [MQTT-3.3.1-1], [MQTT-3.3.1-3], [MQTT5-4.3.2-2], [MQTT5-4.3.3-2]
		id = o.inflight.add(d.ID, d.Tag, state)
	}
	at := len(dst)
	dst = o.appendMessage(dst, f, id, d.Message, d.Has(queue.Shared))
	if len(dst) == at && id != 0 {
		*unsent = append(*unsent, o.inflight.take(id))
	}
	return dst
}

// appendMessage writes a PUBLISH, or nothing when the client does not take one that is so large; outgoing is locked. The
// key of a message of another protocol is a topic name [MQTT-3.3.2-2]: the router passes over others for the filters of
// MQTT. Shared means that it comes by a shared subscription.
func (o *outgoing) appendMessage(dst []byte, f packet.PublishFlags, id uint16, m *message.Message, shared bool) []byte {
	if o.selection != nil && o.selection.dialect != nil {
		return o.appendViews(dst, f, id, m, shared)
	}
	at, payload := len(dst), mapping.Payload(m)
	if o.conn.version != packet.V5 && !o.conn.bridge { // most deliveries, which save a call
		dst = packet.AppendPublishHead(dst, o.conn.version, f, m.Topic(), id, nil, len(payload))
	} else if dst = o.appendHead(dst, f, id, m, shared, m.Topic(), len(payload)); len(dst) == at {
		return dst
	}
	if len(payload) >= outbox.MinBody && m.CanLend(payload) {
		return o.conn.Out.AppendBody(dst, payload)
	}
	return append(dst, payload...)
}

// appendHead writes a PUBLISH with a topic up to its payload, or nothing when the client does not take one that is so large; outgoing is locked.
func (o *outgoing) appendHead(dst []byte, f packet.PublishFlags, id uint16, m *message.Message, shared bool, topic string, payloadSize int) []byte {
	if o.conn.version != packet.V5 {
		f.Retain = f.Retain || o.conn.bridge && m.Retain
		return packet.AppendPublishHead(dst, o.conn.version, f, topic, id, nil, payloadSize)
	}
	at, given := len(dst), len(o.extended.aliases.given)
	if dst = o.appendExtendedHead(dst, f, id, m, shared, topic, payloadSize); o.fits(len(dst) - at + payloadSize) {
		return dst
	}
	o.conn.endpoint.stats.TooLarge.Add(1) // [MQTT5-3.1.2-24], [MQTT5-3.1.2-25]
	if len(o.extended.aliases.given) > given {
		delete(o.extended.aliases.given, topic) // the client did not get it
	}
	return dst[:at]
}

// appendExtendedHead writes a PUBLISH of version 5 and of any size, up to its payload; outgoing is locked.
func (o *outgoing) appendExtendedHead(dst []byte, f packet.PublishFlags, id uint16, m *message.Message, shared bool, topic string, payloadSize int) []byte {
	alias, known := o.extended.aliases.of(topic)
	if alias == 0 && o.selection == nil && m.Encoding == message.MQTT && m.Expiry == 0 {
		return packet.AppendPublishHead(dst, o.conn.version, f, topic, id, packet.Properties(m.Properties), payloadSize) // [MQTT5-3.3.2-17], [MQTT5-3.3.2-18]
	}
	p := o.extended.scratch[:0]
	if alias != 0 {
		p = p.AppendNumber(packet.TopicAlias, uint32(alias))
	}
	p = mapping.AppendExpiry(p, m) // [MQTT5-3.3.2-6]
	if o.selection != nil {
		s := o.selection.find(o.keyOf(m, shared))
		p = append(p, s.ids...)                          // [MQTT5-3.3.4-3], [MQTT5-3.3.4-4], [MQTT5-3.3.4-5]
		f.Retain = f.Retain || s.asPublished && m.Retain // [MQTT5-3.3.1-13]
	}
	if p = mapping.AppendMQTT(p, m); known {
		topic = ""
	}
	if cap(p) <= keptBytes {
		o.extended.scratch = p
	}
	return packet.AppendPublishHead(dst, o.conn.version, f, topic, id, p, payloadSize)
}

// appendAck writes PUBACK, PUBREC, PUBREL or PUBCOMP without properties. Only those of version 5 have a reason.
func appendAck(dst []byte, t packet.Type, id uint16, r packet.ReasonCode) []byte {
	flags := byte(0)
	if t == packet.TypePubrel {
		flags = 2 // [MQTT-3.6.1-1]
	}
	if r == packet.Success {
		return binary.BigEndian.AppendUint16(append(dst, byte(t)<<4|flags, 2), id)
	}
	return append(binary.BigEndian.AppendUint16(append(dst, byte(t)<<4|flags, 3), id), byte(r))
}
