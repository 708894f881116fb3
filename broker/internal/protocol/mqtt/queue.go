package mqtt

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A subscription to $queue/NAME consumes from a queue, beside its other consumers, AMQP clients included: each message goes
// to one of them. With QoS 1 a message is settled by PUBACK; unacknowledged ones return to the queue when the connection or
// the subscription ends. With QoS 0 it is settled when it is sent. While the queue is missing, or its user may not read it, the
// subscription has no consumer, and the connection tries to rejoin the queue every rejoinInterval.

const rejoinInterval = time.Second

// maxQueueQoS is the highest quality of service with which a client can consume from a queue: an item belongs to the next
// consumer that takes it, so that an exchange of QoS 2 could not be finished on another connection.
const maxQueueQoS = 1

// queueConsumer is a subscription to a queue. It is the consumer's sink.
type queueConsumer struct {
	connection *connection
	filter     string
	qos        uint8
	consumer   *hub.Consumer
	cancelled  atomic.Bool // the queue was deleted
}

// queueConsumers are the consumers of a connection, by filter.
type queueConsumers struct {
	conn      *connection
	flow      atomic.Pointer[queue.Flow] // of all consumers, nil while there are none but the session's; set with changing held
	changing  sync.Mutex                 // held while consumers are added or removed, including the calls of the hub; no callback takes it
	rejoining atomic.Bool                // rejoinLater has scheduled an attempt

	mu sync.Mutex
	by map[string]*queueConsumer // changed with both mu and changing held, and read with either
}

func (qs *queueConsumers) all() []*queueConsumer {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	return slices.Collect(maps.Values(qs.by))
}

// queueDelivery is a delivery of a queue that waits for PUBACK.
type queueDelivery struct {
	from *queueConsumer
	tag  uint64
}

// consume begins to consume from a queue; deliveries come after resume. A subscription that is there is replaced, without the
// queue's losing its last consumer in between.
func (qs *queueConsumers) consume(filter, name string, qos uint8) error {
	qs.changing.Lock()
	defer qs.changing.Unlock()
	return qs.consumeLocked(filter, name, qos)
}

func (qs *queueConsumers) consumeLocked(filter, name string, qos uint8) error {
	q := &queueConsumer{connection: qs.conn, filter: filter, qos: min(qos, maxQueueQoS)}
	consumer, err := qs.conn.Host.Queues.Consume(qs.conn.Access, name, hub.ConsumerOptions{
		Tag: qs.conn.clientID, Sink: q, NoAck: q.qos == 0, Limit: int(qs.conn.inFlight), Flow: qs.shareFlow(), Origin: qs.conn.Origin,
	})
	if err != nil {
		return err
	}
	q.consumer = consumer
	qs.leaveLocked(filter, queue.Release)
	qs.mu.Lock()
	if qs.by == nil {
		qs.by = make(map[string]*queueConsumer)
	}
	qs.by[filter] = q
	qs.mu.Unlock()
	return nil
}

// shareFlow makes the consumers of queues and the session's consumer keep to the client's receive maximum together.
// [MQTT5-3.3.4-9]
func (qs *queueConsumers) shareFlow() *queue.Flow {
	f := qs.flow.Load()
	if f == nil {
		f = new(queue.Flow)
		f.SetLimit(int(qs.conn.inFlight))
		qs.flow.Store(f)
		qs.conn.session.SetFlow(f)
	}
	return f
}

var _ hub.FlowSink = (*connection)(nil)

// Flow implements hub.FlowSink.
func (c *connection) Flow() *queue.Flow {
	c.queues.changing.Lock()
	defer c.queues.changing.Unlock()
	return c.queues.shareFlow()
}

// rejoin consumes from the queues that the session subscribes to and has no consumer of. Failures are logged at a
// level, and tried again later.
func (qs *queueConsumers) rejoin(level slog.Level) {
	qs.changing.Lock()
	defer qs.changing.Unlock()
	if qs.conn.End.Begun() { // leaveAll may have run
		return
	}
	for _, s := range qs.conn.session.Subscriptions() {
		kind, name, _ := topic.Parse(s.Filter)
		if q := qs.by[s.Filter]; kind != topic.OfQueue || q != nil && !q.cancelled.Load() {
			continue
		}
		if err := qs.consumeLocked(s.Filter, name, s.QoS); err != nil {
			qs.conn.log(level, "cannot resume subscription to a queue", err)
			qs.rejoinLater()
		}
	}
}

// rejoinLater calls rejoin after rejoinInterval. It does not block.
func (qs *queueConsumers) rejoinLater() {
	if qs.rejoining.Swap(true) {
		return
	}
	qs.conn.Spawn(func() { // ends after one attempt, or with the connection
		if !syncs.Sleep(rejoinInterval, qs.conn.End.Done()) {
			return
		}
		qs.rejoining.Store(false)
		qs.rejoin(slog.LevelDebug)
		if qs.conn.Live() { // otherwise accept resumes them
			qs.resume()
		}
	})
}

func (qs *queueConsumers) resume() {
	for _, q := range qs.all() {
		q.consumer.Resume()
	}
}

// leaveAll ends the subscriptions to queues with the connection. Unacknowledged deliveries count against the delivery
// limits of their queues, unless the broker has ended the connection for a reason of its own.
func (qs *queueConsumers) leaveAll(why error) {
	unacked := queue.Requeue
	if errors.Is(why, endpoint.ErrShutdown) || errors.Is(why, errMoved) {
		unacked = queue.Release
	}
	qs.changing.Lock()
	defer qs.changing.Unlock()
	for _, q := range qs.all() {
		qs.leaveLocked(q.filter, unacked)
	}
}

// leave ends a subscription to a queue, if it is one; unacknowledged deliveries are settled with an outcome.
func (qs *queueConsumers) leave(filter string, unacked queue.Outcome) {
	qs.changing.Lock()
	defer qs.changing.Unlock()
	qs.leaveLocked(filter, unacked)
}

func (qs *queueConsumers) leaveLocked(filter string, unacked queue.Outcome) {
	q := qs.by[filter]
	if q == nil {
		return
	}
	qs.mu.Lock()
	delete(qs.by, filter)
	qs.mu.Unlock()
	q.consumer.CloseWith(unacked)
	qs.giveFlow(qs.conn.outgoing.dropQueueDeliveries(q))
}

// dropQueueDeliveries drops the deliveries of a consumer and returns how many there were.
func (o *outgoing) dropQueueDeliveries(q *queueConsumer) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.inflight.forget(q)
}

// giveFlow returns the flow of so many settled deliveries.
func (qs *queueConsumers) giveFlow(n int) {
	if f := qs.flow.Load(); f != nil && n > 0 && f.Release(n) {
		qs.conn.session.Resume()
		qs.resume()
	}
}

// Deliver encodes deliveries of the queue. Those of QoS 0 are settled already: the queue pauses while there is no room.
func (q *queueConsumer) Deliver(from *hub.Consumer, ds []queue.Delivery) bool {
	c := q.connection
	defer crash.ContainCallback(c)
	c.TraceDeliveries(from, ds...)
	c.outgoing.appendLocked(func(dst []byte) []byte {
		for i := range ds {
			dst = q.append(dst, &ds[i])
		}
		return dst
	})
	return !c.Out.Full()
}

// append writes a PUBLISH; outgoing is locked. A message that is larger than the client takes is set aside, unless
// it needs no acknowledgement. A message whose key is no topic name has the name of the queue.
func (q *queueConsumer) append(dst []byte, d *queue.Delivery) []byte {
	c, o := q.connection, &q.connection.outgoing
	if d.Message == nil {
		return dst // its body is lost; the journal has logged that
	}
	m := *d.Message
	if topic.CheckName(m.Topic(), 0) != nil {
		if m.Key = q.filter; m.Encoding != message.MQTT {
			m.Mapping = topic.SwapDots // which Topic reverses for any name
			m.Key = m.Mapping.Key(q.filter)
		}
	}
	var id uint16
	f := packet.PublishFlags{}
	if d.Tag != 0 {
		f.QoS = q.qos
		id = o.inflight.addQueueDelivery(queueDelivery{from: q, tag: d.Tag})
	}
	at := len(dst)
	dst = c.outgoing.appendMessage(dst, f, id, &m, false)
	if len(dst) == at && id != 0 {
		o.inflight.takeQueueDelivery(id)
		tag := d.Tag
		c.Spawn(func() { // the hub must not be called here
			q.consumer.Settle(queue.SetAside, hub.Range{From: tag, To: tag})
			c.queues.giveFlow(1)
		})
	}
	return dst
}

// Cancelled logs that the queue was deleted. The subscription stays, and is in force again when a queue has the name.
func (q *queueConsumer) Cancelled(*hub.Consumer) {
	defer crash.ContainCallback(q.connection)
	q.connection.log(slog.LevelInfo, "queue of a subscription is gone: "+q.filter, nil)
	q.cancelled.Store(true)
	q.connection.queues.rejoinLater()
}

// Denied implements hub.WatchedSink.
func (q *queueConsumer) Denied(why error) {
	defer crash.ContainCallback(q.connection)
	q.connection.stopDenied(why)
}
