package openwire

import (
	"fmt"
	"hash/fnv"
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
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

	ofData, ofProcess []byte // the connections in the ids that the broker makes up; nil before the first
}

// AppendMessage implements jms.Receiver.
func (k *consumer) AppendMessage(dst []byte, d *jms.Delivery) []byte {
	c := k.conn
	w := &c.dispatcher
	to, m := &w.converter, &w.dispatch.Message
	to.ActiveMQ = c.Host.Conventions().ActiveMQ
	to.Read(d.Message, m)
	shown, original := d.Destinations(c.Space(), to.DiedIn)
	if shown != w.shown {
		w.shown, w.wire = shown, wireOf(shown)
	}
	m.Destination, m.OriginalDestination, m.Redeliveries = w.wire, wireOf(original), redeliveriesOf(d)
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

// redeliveriesOf returns the counter from which a client derives JMSRedelivered. A message that was only prefetched and returned has none.
func redeliveriesOf(d *jms.Delivery) int32 {
	if d.Count == 0 && d.Has(queue.Unsure) {
		return 1
	}
	return int32(min(d.Count, math.MaxInt32))
}

// firstVersionWithText is the first version in which an id has a text beside its producer and sequence.
const firstVersionWithText = 10

// idOf returns the id of a delivery. A client with a failover: URL rejects a message whose producer and sequence it has seen, so no two
// messages may share them. Only a message that comes straight from a producer of OpenWire keeps its own. Any other counts as one of a
// producer that is its queue, and keeps its own id as text.
func (c *connection) idOf(d *jms.Delivery, own []byte) command.MessageID {
	id, parsed := command.ParseMessageID(command.Modified(own))
	losesText := c.version < firstVersionWithText && !c.faultTolerant // and rejects nothing
	if !parsed || d.Message.Sequencing == message.Unsequenced && !losesText {
		id = command.MessageID{Text: command.Modified(own), Sequence: int64(d.ID), Producer: c.producerOf(d)}
	}
	id.BrokerSequence = int64(d.Number)
	return id
}

// producerOf returns the producer that stands for the queue of a delivery, for as long as the queue gives no number twice. If no crash
// can lose the message, that is until the data are restored or replaced. Otherwise it is the life of the queue in this process.
func (c *connection) producerOf(d *jms.Delivery) command.ID {
	w := &c.dispatcher
	if w.ofData == nil {
		w.ofData = fmt.Appendf(nil, "ID:turnstone-%x", hashOf(c.endpoint.Hub.Incarnation()))
		w.ofProcess = []byte(c.endpoint.Instance)
	}
	id := command.ID{Type: command.TypeProducerID, Value: hashOf(d.Queue.Name())}
	if d.Synced && d.Durable && d.Message.Durable {
		id.Connection, id.Session = w.ofData, int64(d.Queue.Identity())
	} else {
		id.Connection, id.Session = w.ofProcess, int64(d.Queue.Serial())
	}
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
