package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A request is a client's request about a queue, as a value: its first group of fields has the arguments, and the queue's owner
// fills in the others. Changes of one consumer are a queue.Request.
type request interface{ handle(q *Queue, now int64) }

// A followerRequest is also handled by a follower, or for a revoked consumer: most take the error as their result. Other requests
// are dropped there.
type followerRequest interface {
	request
	follow(q *Queue, now int64, err error)
}

// refusal is the error of a request that only a leader handles.
type refusal struct{ err error }

func (r *refusal) follow(_ *Queue, _ int64, err error) { r.err = err }

// addConsumer adds a consumer, paused: the endpoint sends consume-ok first and then calls Resume.
type addConsumer struct {
	consumer  *Consumer
	options   ConsumerOptions
	tentative bool // see remote.Update.Uses

	refusal
}

func (r *addConsumer) handle(q *Queue, _ int64) {
	c, o := r.consumer, r.options
	if r.err = q.admits(o); r.err != nil {
		return
	}
	if !o.Passive && !o.Browse {
		q.setHadConsumer(q.hadConsumer || !r.tentative)
		q.exclusiveConsumer = o.Exclusive
	}
	c.state = q.state.AddConsumer(queue.ConsumerOptions{
		NoAck: o.NoAck, Passive: o.Passive, Limit: o.Limit, Priority: o.Priority, Flow: o.Flow, Credited: o.Credited,
		Filter: q.filter(o.Select), Discard: o.Discard, Browse: o.Browse, Owner: (*room)(c),
	})
	c.state.Pause(true)
}

// unlessDeleting guards a request: it is handled only if the queue is not locked for deletion.
type unlessDeleting struct {
	request followerRequest

	deleting <-chan struct{} // closed when the deletion has ended; nil if the request was handled
}

func (r *unlessDeleting) handle(q *Queue, now int64) {
	if r.deleting = q.deleting; r.deleting == nil {
		r.request.handle(q, now)
	}
}

func (r *unlessDeleting) follow(q *Queue, now int64, err error) { r.request.follow(q, now, err) }

// attachSession adds the consumer of a session's connection, paused.
type attachSession struct {
	consumer     *Consumer
	limit        int
	needsRecheck func() bool

	received <-chan error // see awaitReceived
	refusal
}

func (r *attachSession) handle(q *Queue, now int64) {
	if r.needsRecheck() {
		q.markForRecheck()
	}
	r.consumer.state = q.state.AddConsumer(queue.ConsumerOptions{Limit: r.limit, Final: q.shard == nil, Owner: (*room)(r.consumer)})
	r.consumer.state.Pause(true)
	r.received = q.awaitReceived(now)
}

// reattachConsumer gives a suspended consumer a new sink.
type reattachConsumer struct {
	consumer  *Consumer
	sink      Sink
	exclusive bool

	refusal
}

func (r *reattachConsumer) handle(q *Queue, _ int64) {
	if r.consumer.state.Active() && q.shard != nil && q.shard.service != nil {
		return // the call was repeated
	}
	if r.err = q.admits(ConsumerOptions{Exclusive: r.exclusive}); r.err != nil {
		return
	}
	r.consumer.sink = r.sink
	q.setHadConsumer(true)
	q.exclusiveConsumer = r.exclusive
	q.state.Reattach(r.consumer.state)
}

// keepDeliveries sets whether a consumer with NoAck holds its deliveries.
type keepDeliveries struct {
	consumer *Consumer
	keep     bool
	onChange func() // runs before the first delivery under the new setting
}

func (r keepDeliveries) handle(q *Queue, now int64) {
	r.consumer.state.Keep(r.keep)
	r.onChange()
	q.state.Pump(now)
}

// listHoldings lists the deliveries that a consumer holds.
type listHoldings struct {
	consumer *Consumer

	holdings []queue.Holding
}

func (r *listHoldings) handle(*Queue, int64) { r.holdings = r.consumer.state.Holdings() }

// listShared lists the messages of shared subscriptions that can go to another client.
type listShared struct {
	from uint64

	deliveries []queue.Delivery
	next       uint64
}

// isTransferable reports whether an item came by a shared subscription, and can go to another client. One of QoS 2 that was delivered cannot.
func isTransferable(it *queue.Item) bool {
	return it.Has(queue.Shared) && (it.QoS < 2 || !it.Returned && !it.Received)
}

func (r *listShared) follow(q *Queue, now int64, _ error) { r.handle(q, now) }

func (r *listShared) handle(q *Queue, _ int64) {
	r.next = q.state.NextID()
	q.state.Each(func(it *queue.Item) {
		if it.ID >= r.from && isTransferable(it) {
			r.deliveries = append(r.deliveries, queue.Delivery{Item: *it})
		}
	})
	if q.shard == nil {
		return
	}
	if err := q.shard.load(q, r.deliveries); err != nil {
		q.shard.damaged(err)
	}
}

// putReply enqueues a direct reply.
type putReply struct{ message *message.Message }

func (r putReply) handle(q *Queue, now int64) {
	q.state.Enqueue(now, new(record.NewItem(r.message, 0)))
}

// putRetained enqueues retained messages for a new subscription of a transient session.
type putRetained struct {
	messages []*message.Message
	qos      uint8 // of the subscription
}

func (r putRetained) handle(q *Queue, now int64) {
	for _, m := range r.messages {
		q.state.Enqueue(now, new(record.NewItem(m, min(m.QoS, r.qos)|record.FlagRetained)))
	}
}

// get takes the next readable message.
type get struct {
	consumer *Consumer

	delivery  queue.Delivery
	remaining int
	ok        bool
}

func (r *get) handle(q *Queue, now int64) {
	for {
		if r.delivery, r.remaining, r.ok = q.state.Get(now, r.consumer.state); !r.ok || q.shard == nil {
			return
		}
		if one := q.readable(r.consumer.state, []queue.Delivery{r.delivery}); len(one) > 0 {
			r.delivery = one[0]
			return
		}
	}
}

// markReceived records the PUBREC of deliveries.
type markReceived struct {
	consumer *Consumer
	ranges   []Range
	done     func(error)
}

func (r *markReceived) handle(q *Queue, now int64) {
	for _, tags := range r.ranges {
		q.state.Receive(r.consumer.state, tags.From, tags.To)
	}
	q.writeReceived(now, r.done)
}

func (r *markReceived) follow(_ *Queue, _ int64, err error) { r.done(err) }

// purgeQueue removes up to maxPurged messages. It is repeated with the result of the last one.
type purgeQueue struct {
	before uint64 // ID of the first message that stays; zero in the first request

	removed, unreadable int
	term                uint64 // of the shard
	refusal
}

func (r *purgeQueue) handle(q *Queue, _ int64) {
	if r.before == 0 {
		r.before, r.unreadable = q.state.NextID(), q.forgetUnreadable()
	}
	r.removed = q.state.Purge(r.before, maxPurged)
	if q.shard != nil {
		r.term = q.shard.term
	}
}

// lockQueue checks the condition for a deletion, and with lock also locks the queue for it.
type lockQueue struct {
	condition Condition
	lock      bool

	result   LockResult
	messages int
	refusal
}

func (r *lockQueue) handle(q *Queue, _ int64) {
	r.messages = q.state.Ready()
	switch has := q.countMessages(r.condition.Without); {
	case r.condition.Unused && (q.consumerCount() > 0 || q.hasAbsentConsumers()):
		r.err = errcode.Errorf(errcode.Precondition, "queue '%s' in vhost '%s' in use", q.name, q.host.name)
	case has > 0:
		r.messages, r.err = has, errcode.Errorf(errcode.Precondition, "queue '%s' in vhost '%s' not empty", q.name, q.host.name)
	case q.deleting != nil:
		r.result.Others = q.deleting
	case r.lock:
		r.result.Mine, q.deleting, q.sealed = true, make(chan struct{}), r.condition.Without != noMessages
	}
}

// setDiscardWhenEmpty sets whether a transient queue is removed when it is empty.
type setDiscardWhenEmpty struct {
	on bool

	stays bool
}

func (r *setDiscardWhenEmpty) handle(q *Queue, _ int64) {
	q.discardWhenEmpty = r.on && q.deleting == nil
	r.stays = q.deleting == nil && !q.drained()
}

// Requests without arguments.
type (
	findQueue      struct{}
	redeclareQueue struct{}
	recheckQueue   struct{}
	countQueue     QueueStats
	configureQueue struct{}
	unlockQueue    struct{}
	deleteQueue    struct{}
)

func (r *countQueue) handle(q *Queue, _ int64) {
	*r = countQueue{Ready: q.state.Ready(), Unacked: q.state.Unacked(), Consumers: q.state.Active()}
}

func (configureQueue) handle(q *Queue, now int64) {
	s := setSettings(q.host.store.options.Settings(q))
	s.handle(q, now)
}

func (redeclareQueue) handle(q *Queue, _ int64) {
	q.expiry.Renew()
	if q.consumerCount() == 0 {
		q.setHadConsumer(false)
		q.expired = false
	}
}

func (findQueue) handle(*Queue, int64)        {}
func (recheckQueue) handle(q *Queue, _ int64) { q.markForRecheck() }
func (unlockQueue) handle(q *Queue, _ int64)  { q.endDeletion() }
func (deleteQueue) handle(q *Queue, _ int64)  { q.close() }

func (findQueue) follow(*Queue, int64, error)            {}
func (redeclareQueue) follow(*Queue, int64, error)       {}
func (configureQueue) follow(q *Queue, _ int64, _ error) { q.unconfigured = true }
func (recheckQueue) follow(q *Queue, _ int64, _ error)   { q.markForRecheck() }
func (unlockQueue) follow(q *Queue, _ int64, _ error)    { q.endDeletion() }

func (deleteQueue) follow(q *Queue, _ int64, _ error) {
	q.deleted = true
	q.endDeletion()
}
