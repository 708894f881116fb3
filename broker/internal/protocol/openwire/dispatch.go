package openwire

import (
	"hash/fnv"
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/destination"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

// A dispatcher has the scratch of a connection's deliveries. It is guarded by their lock.
type dispatcher struct {
	converter mapping.ToOpenWire
	dispatch  command.Dispatch
	shown     destination.Destination // of the last delivery
	wire      command.Destination     // the same
}

// AppendMessage implements jms.Receiver.
func (k *consumer) AppendMessage(dst []byte, d *jms.Delivery) []byte {
	c := k.conn
	w := &c.dispatcher
	to, m := &w.converter, &w.dispatch.Message
	to.ActiveMQ = c.Host.IsActiveMQ()
	to.Read(d.Message, m)
	shown, original := d.Destinations(c.Space(), to.DiedIn)
	if shown != w.shown {
		w.shown, w.wire = shown, wireOf(shown)
	}
	m.Destination, m.OriginalDestination, m.Redeliveries = w.wire, wireOf(original), int32(min(d.Count, math.MaxInt32))
	if to.ReplyTo != nil {
		if replyTo := c.Space().OfAddress(string(to.ReplyTo)); replyTo.Kind != destination.Exchange {
			if m.ReplyTo = wireOf(replyTo); replyTo.IsTemporary() {
				dst = c.advisories.appendAnnouncement(dst, c, replyTo)
			}
		}
	}
	if m.ID = c.idOf(d, to.MessageID); k.toName > 0 {
		k.toName--
		k.Name(d, k.nameOf(&m.ID))
	}
	w.dispatch.Consumer, w.dispatch.Body = k.id, to
	dst = w.dispatch.Append(dst, c.version)
	w.converter, w.dispatch = mapping.ToOpenWire{}, command.Dispatch{}
	return dst
}

// idOf returns the id of a delivery. A message of another protocol counts as one of a producer that is its queue: a client with a failover:
// URL suppresses a message whose producer and sequence it has seen.
func (c *connection) idOf(d *jms.Delivery, own []byte) command.MessageID {
	id, native := command.ParseMessageID(command.Modified(own))
	if !native {
		producer := c.endpoint.Instance // the ids of transient messages come again after a restart
		if d.Durable {
			producer = "ID:turnstone"
		}
		id = command.MessageID{Text: command.Modified(own), Sequence: int64(d.ID), Producer: command.ID{
			Type: command.TypeProducerID, Connection: []byte(producer), Session: int64(d.Queue.Identity()), Value: hashOf(d.Queue.Name()),
		}}
	}
	id.BrokerSequence = int64(d.Number)
	return id
}

// hashOf returns the same number for a name on all nodes.
func hashOf(name string) int64 {
	h := fnv.New64a()
	h.Write([]byte(name))
	return int64(h.Sum64() >> 8)
}

// AppendEnd implements jms.Receiver.
func (k *consumer) AppendEnd(dst []byte) []byte {
	return (&command.Dispatch{Consumer: k.id}).Append(dst, k.conn.version)
}
