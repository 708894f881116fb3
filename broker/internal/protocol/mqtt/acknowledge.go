package mqtt

import (
	"encoding/binary"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// The client's acknowledgements of deliveries are collected while the packets of one read are handled, and passed to the
// hub at once by settle. An unexpected acknowledgement is of a session that ended, or comes twice: version 3.1.1 has no
// answer to it, version 5 has one for PUBREC alone.

// acked has the acknowledgements since the last flush.
type acked struct {
	done     []uint64        // tags of the session's deliveries
	returned []queueDelivery // deliveries of queues
	released []release       // PUBRECs
}

// plainAckBytes is the size of an acknowledgement without reason code and properties.
const plainAckBytes = 4

// plainAcks returns the valid PUBACKs, PUBRECs and PUBCOMPs of that size with which src begins. A busy subscriber sends little else.
func plainAcks(src []byte) []byte {
	n := 0
	for ; len(src)-n >= plainAckBytes; n += plainAckBytes {
		p := binary.BigEndian.Uint32(src[n:])
		if header, id := p>>16, uint16(p); id == 0 || header != 0x4002 && header != 0x5002 && header != 0x7002 { // MQTT 5 §3.4.1, §3.5.1, §3.7.1
			break
		}
	}
	return src[:n]
}

// handlePlainAcks handles the packets of plainAcks under one lock.
func (o *outgoing) handlePlainAcks(acks []byte) (err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for ; len(acks) > 0 && err == nil; acks = acks[plainAckBytes:] {
		err = o.acknowledgedLocked(ack{kind: packet.TypeOf(acks), id: binary.BigEndian.Uint16(acks[2:])})
	}
	return err
}

// handleAck handles a PUBACK, PUBREC or PUBCOMP. They have the same fields, but each has its own reason codes.
func (o *outgoing) handleAck(frame []byte) (err error) {
	var p packet.Puback
	kind := packet.TypeOf(frame)
	switch v := o.conn.version; kind {
	case packet.TypePuback:
		err = p.Decode(frame, v)
	case packet.TypePubrec:
		err = (*packet.Pubrec)(&p).Decode(frame, v)
	default:
		err = (*packet.Pubcomp)(&p).Decode(frame, v)
	}
	if err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.acknowledgedLocked(ack{kind: kind, id: p.PacketID, reason: p.Reason})
}

func (o *outgoing) acknowledgedLocked(a ack) error {
	if o.acked == nil {
		o.acked = new(acked)
	}
	switch a.kind {
	case packet.TypePuback:
		return o.completeLocked(a.id, awaitsPuback)
	case packet.TypePubcomp:
		return o.completeLocked(a.id, awaitsPubcomp)
	}
	return o.receivedLocked(a.id, a.reason)
}

// completeLocked ends a delivery whose last acknowledgement came.
func (o *outgoing) completeLocked(id uint16, last flightState) error {
	f := o.inflight.find(id)
	if f.tag == 0 {
		if l, ok := o.inflight.takeQueueDelivery(id); ok {
			o.acked.returned = append(o.acked.returned, l)
		}
		return nil
	}
	if f.state != last {
		return protocolError(fmt.Sprintf("acknowledgement of packet identifier %d is not the one that it waits for", id))
	}
	o.acked.done = append(o.acked.done, o.inflight.take(id)) // with any reason [MQTT5-4.4.0-2], [MQTT5-4.8.2-6]
	return nil
}

// receivedLocked handles a PUBREC.
func (o *outgoing) receivedLocked(id uint16, reason packet.ReasonCode) error {
	f := o.inflight.find(id)
	switch {
	case f.tag == 0:
		o.acked.released = append(o.acked.released, release{id: id, reason: o.conn.reason(packet.PacketIDNotFound)})
	case f.state == awaitsPuback:
		return protocolError(fmt.Sprintf("PUBREC for packet identifier %d, which has QoS 1", id))
	case reason >= packet.Failure: // the client does not want it [MQTT5-4.4.0-2], [MQTT5-4.8.2-6]
		o.acked.done = append(o.acked.done, o.inflight.take(id))
	default:
		o.inflight.received(id)
		o.acked.released = append(o.acked.released, release{id: id, tag: f.tag})
	}
	return nil
}

// reason returns r for version 5, and Success before it.
func (c *connection) reason(r packet.ReasonCode) packet.ReasonCode {
	if c.version != packet.V5 {
		return packet.Success
	}
	return r
}

// release is a PUBREL that is due when the hub knows of the delivery's PUBREC.
type release struct {
	tag    uint64 // zero: there is no such delivery
	id     uint16
	reason packet.ReasonCode
}

// settle passes the client's acknowledgements since the last flush to the hub.
func (o *outgoing) settle() {
	if o.acked == nil {
		return
	}
	if len(o.acked.done) > 0 {
		o.conn.session.Settle(queue.Accept, rangesOf(o.acked.done)...)
		o.conn.queues.giveFlow(len(o.acked.done))
		o.acked.done = o.acked.done[:0]
		o.conn.replay.wake.Raise()
	}
	for _, l := range o.acked.returned {
		l.from.consumer.Settle(queue.Accept, hub.Range{From: l.tag, To: l.tag})
	}
	o.conn.queues.giveFlow(len(o.acked.returned))
	o.acked.returned = o.acked.returned[:0]
	if len(o.acked.released) > 0 {
		o.release()
	}
}

// release sends PUBREL when the hub has stored, as durably as the deliveries, that the client has them: after PUBREL the
// client forgets them, and would take a second PUBLISH for another message. They come in the order of the PUBRECs.
// [MQTT5-4.3.3-4], [MQTT5-4.3.3-6], [MQTT-4.6.0-4]
func (o *outgoing) release() {
	due := make([]ack, len(o.acked.released))
	var tags []hub.Range
	for i, r := range o.acked.released {
		due[i] = ack{id: r.id, kind: packet.TypePubrel, reason: r.reason}
		if r.tag != 0 {
			tags = unacked.AppendRange(tags, hub.Range{From: r.tag, To: r.tag})
		}
	}
	o.acked.released = o.acked.released[:0]
	o.conn.session.Receive(func(err error) { o.conn.sendStored(due, err) }, tags...)
}

// sendStored sends the acknowledgements that have waited for the hub to store something, or ends the connection if that failed.
func (c *connection) sendStored(due []ack, err error) {
	defer crash.ContainCallback(c)
	if err != nil {
		c.Stop(err)
		return
	}
	c.Out.Append(func(dst []byte) []byte {
		for _, a := range due {
			dst = appendAck(dst, a.kind, a.id, a.reason)
		}
		return dst
	})
}

// rangesOf joins tags that follow one another.
func rangesOf(tags []uint64) []hub.Range {
	ranges := make([]hub.Range, 0, min(len(tags), 4))
	for _, tag := range tags {
		ranges = unacked.AppendRange(ranges, hub.Range{From: tag, To: tag})
	}
	return ranges
}
