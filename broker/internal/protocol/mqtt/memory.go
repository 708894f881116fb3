package mqtt

import (
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

const (
	// incomingBytes estimates the memory that a connection needs to publish.
	incomingBytes = 4608
	// keptBytes is the size of the largest topic or scratch buffer that a connection keeps without counting it.
	keptBytes = 1 << 10
	// smallDeliveries is the size of a batch of QoS 0 that is sent however short memory is.
	smallDeliveries = 8 << 10
)

// connectBytes estimates the memory of a connection with what it keeps of CONNECT. Its session may keep the will as well.
func connectBytes(p *packet.Connect) int {
	n := endpoint.ParkedBytes + len(p.ClientID)
	if w := p.Will; w != nil {
		n += len(w.Topic) + len(w.Properties) + len(w.Payload)
	}
	return n
}

// forgetPacket drops the references to the last PUBLISH, and so to the buffer in which it came.
func (in *incoming) forgetPacket() {
	known := in.publish.Known
	if cap(known) > keptBytes {
		known, in.last = nil, nil
	}
	in.publish, in.message, in.attributes = packet.Publish{Known: known}, message.Message{}, mapping.AttributesMQTT{}
}

// promiseMemory reports whether the outbox may have deliveries. If not, deliveries of QoS 0 are dropped, to spare the connection. Those
// have no promise of their queue, so other connections could take their memory before they are copied. The caller ends the promise.
func (c *connection) promiseMemory(ds []queue.Delivery) (promised int64, ok bool) {
	var all int64
	for i := range ds {
		all += int64(ds[i].Size)
		if ds[i].Tag == 0 {
			promised += int64(ds[i].Size)
		}
	}
	if all <= smallDeliveries {
		return 0, true
	}
	if !c.Account().Fits(all + all/4) { // a buffer grows by a quarter
		return 0, false
	}
	c.Account().Promise(promised)
	return promised, true
}

// Account returns the account of the consumer's connection.
func (q *queueConsumer) Account() *budget.Account { return q.connection.Account() }
