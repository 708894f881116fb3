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
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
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

// queueConsumers are those of a connection, by filter.
type queueConsumers struct {
	changing  sync.Mutex  // held while consumers are added or removed, including the calls of the hub; no callback takes it
	rejoining atomic.Bool // rejoinLater has scheduled an attempt

	mu sync.Mutex
	by map[string]*queueConsumer // guarded by mu; changing is held for changes, too
}

// active reports whether a subscription has a consumer of a queue that exists.
func (q *queueConsumers) active(filter string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	c := q.by[filter]
	return c != nil && !c.cancelled.Load()
}

func (q *queueConsumers) put(filter string, c *queueConsumer) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.by == nil {
		q.by = make(map[string]*queueConsumer)
	}
	q.by[filter] = c
}

func (q *queueConsumers) take(filter string) *queueConsumer {
	q.mu.Lock()
	defer q.mu.Unlock()
	c := q.by[filter]
	delete(q.by, filter)
	return c
}

func (q *queueConsumers) all() []*queueConsumer {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Collect(maps.Values(q.by))
}

// queueDelivery is a delivery of a queue that waits for PUBACK.
type queueDelivery struct {
	from *queueConsumer
	tag  uint64
}

// consume begins to consume from a queue; deliveries come after resumeQueues. A subscription that is there is replaced, without the
// queue's losing its last consumer in between.
func (c *connection) consume(filter, name string, qos uint8) error {
	c.queues.changing.Lock()
	defer c.queues.changing.Unlock()
	return c.consumeLocked(filter, name, qos)
}

func (c *connection) consumeLocked(filter, name string, qos uint8) error {
	q := &queueConsumer{connection: c, filter: filter, qos: min(qos, maxQueueQoS)}
	consumer, err := c.Host.Consume(c.Access, name, hub.ConsumerOptions{
		Tag: c.clientID, Sink: q, NoAck: q.qos == 0, Limit: int(c.inFlight), Flow: c.shareFlow(), Origin: c.Origin,
	})
	if err != nil {
		return err
	}
	q.consumer = consumer
	c.leaveQueueLocked(filter, queue.Release)
	c.queues.put(filter, q)
	if err := c.Access.Read(name); err != nil { // revoked before lostQueue could see the consumer
		c.leaveQueueLocked(filter, queue.Release)
		return err
	}
	return nil
}

// shareFlow makes the consumers of queues and that of the session keep to the client's receive maximum together.
// [MQTT5-3.3.4-9]
func (c *connection) shareFlow() *queue.Flow {
	f := c.flow.Load()
	if f == nil {
		f = new(queue.Flow)
		f.SetLimit(int(c.inFlight))
		c.flow.Store(f)
		c.session.SetFlow(f)
	}
	return f
}

// rejoinQueues consumes from the queues that the session subscribes to and has no consumer of. Failures are logged at a
// level, and tried again later.
func (c *connection) rejoinQueues(level slog.Level) {
	c.queues.changing.Lock()
	defer c.queues.changing.Unlock()
	if c.End.Begun() { // leaveQueues may have run
		return
	}
	for _, s := range c.session.Subscriptions() {
		kind, name, _ := topic.Parse(s.Filter)
		if kind != topic.OfQueue || c.queues.active(s.Filter) {
			continue
		}
		if err := c.consumeLocked(s.Filter, name, s.QoS); err != nil {
			c.log(level, "cannot resume subscription to a queue", err)
			c.rejoinLater()
		}
	}
}

// rejoinLater calls rejoinQueues after rejoinInterval. It does not block.
func (c *connection) rejoinLater() {
	if c.queues.rejoining.Swap(true) {
		return
	}
	c.Spawn(func() { // ends after one attempt, or with the connection
		select {
		case <-time.After(rejoinInterval):
		case <-c.End.Done():
			return
		}
		c.queues.rejoining.Store(false)
		c.rejoinQueues(slog.LevelDebug)
		if c.Live() { // otherwise accept resumes them
			c.resumeQueues()
		}
	})
}

// lostQueue reports whether the connection consumes from a queue that its user may no longer read.
func (c *connection) lostQueue() bool {
	return slices.ContainsFunc(c.queues.all(), func(q *queueConsumer) bool { return c.Access.Read(q.consumer.Queue().Name()) != nil })
}

func (c *connection) resumeQueues() {
	for _, q := range c.queues.all() {
		q.consumer.Resume()
	}
}

// leaveQueues ends the subscriptions to queues with the connection. Unacknowledged deliveries count against the delivery
// limits of their queues, unless the broker has ended the connection for a reason of its own.
func (c *connection) leaveQueues(why error) {
	unacked := queue.Requeue
	if errors.Is(why, endpoint.ErrShutdown) || errors.Is(why, errMoved) {
		unacked = queue.Release
	}
	c.queues.changing.Lock()
	defer c.queues.changing.Unlock()
	for _, q := range c.queues.all() {
		c.leaveQueueLocked(q.filter, unacked)
	}
}

// leaveQueue ends a subscription to a queue, if it is one; unacknowledged deliveries are settled with an outcome.
func (c *connection) leaveQueue(filter string, unacked queue.Outcome) {
	c.queues.changing.Lock()
	defer c.queues.changing.Unlock()
	c.leaveQueueLocked(filter, unacked)
}

func (c *connection) leaveQueueLocked(filter string, unacked queue.Outcome) {
	q := c.queues.take(filter)
	if q == nil {
		return
	}
	q.consumer.CloseWith(unacked)
	c.giveFlow(c.outgoing.dropQueueDeliveries(q))
}

// dropQueueDeliveries drops the deliveries of a consumer and returns how many there were.
func (o *outgoing) dropQueueDeliveries(q *queueConsumer) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.inflight.forget(q)
}

// giveFlow returns the flow of so many settled deliveries.
func (c *connection) giveFlow(n int) {
	if f := c.flow.Load(); f != nil && n > 0 && f.Release(n) {
		c.session.Resume()
		c.resumeQueues()
	}
}

// Deliver encodes deliveries of the queue. Those of QoS 0 are settled already: the queue pauses while there is no room.
func (q *queueConsumer) Deliver(_ *hub.Consumer, ds []queue.Delivery) bool {
	c := q.connection
	defer crash.ContainCallback(c)
	c.appendLocked(func(dst []byte) []byte {
		for i := range ds {
			dst = q.append(dst, &ds[i])
		}
		return dst
	})
	return !c.Out.Full()
}

// append writes a PUBLISH; outgoing is locked. One that is larger than the client takes counts as delivered, as MQTT
// requires, and one whose key is no topic name has the name of the queue.
func (q *queueConsumer) append(dst []byte, d *queue.Delivery) []byte {
	c, o := q.connection, &q.connection.outgoing
	if d.Message == nil {
		return dst // its body is lost; the journal has logged that
	}
	m := *d.Message
	if topic.CheckName(m.Topic(), 0) != nil {
		m.Key = q.filter
	}
	var id uint16
	f := packet.PublishFlags{}
	if d.Tag != 0 {
		f.QoS = q.qos
		id = o.inflight.addQueueDelivery(queueDelivery{from: q, tag: d.Tag})
	}
	at := len(dst)
	dst = c.appendMessage(dst, f, id, &m, false)
	if len(dst) == at && id != 0 {
		o.inflight.takeQueueDelivery(id)
		tag := d.Tag
		c.Spawn(func() { // the hub must not be called here
			q.consumer.Settle(queue.Accept, hub.Range{From: tag, To: tag})
			c.giveFlow(1)
		})
	}
	return dst
}

// Cancelled logs that the queue was deleted. The subscription stays, and is in force again when a queue has the name.
func (q *queueConsumer) Cancelled(*hub.Consumer) {
	defer crash.ContainCallback(q.connection)
	q.connection.log(slog.LevelInfo, "queue of a subscription is gone: "+q.filter, nil)
	q.cancelled.Store(true)
	q.connection.rejoinLater()
}

// settleDeliveries ends deliveries of queues.
func (c *connection) settleDeliveries() {
	for _, l := range c.returned {
		l.from.consumer.Settle(queue.Accept, hub.Range{From: l.tag, To: l.tag})
	}
	c.giveFlow(len(c.returned))
	c.returned = c.returned[:0]
}
