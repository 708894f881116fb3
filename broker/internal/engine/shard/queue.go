package shard

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/arguments"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Queue is one queue, or the queue of one MQTT session.
type Queue struct {
	// Immutable.
	host          *Host
	name          string
	id            uint64 // in the journal; zero for transient queues
	exclusive     uint64 // origin of the only connection that may use it; zero for all connections
	shard         *Shard // owns state if the queue is durable; nil otherwise
	session       *Session
	shared        any    // the shared subscription that the queue represents, for the hub; nil for others
	declaredQueue *Queue // for a misplaced queue, the declared queue in its own shard; nil for others
	onRemoved     func() // see Identity; nil for none
	auto          bool   // deleted when its last consumer leaves
	declared      bool   // an object of the catalogue

	// Safe for concurrent use.
	slot         atomic.Uint32 // see Slot
	ended        atomic.Bool   // see End
	origin       atomic.Uint64 // the connection that its subscription belongs to, for no-local
	recheckBelow atomic.Uint64 // of a session's queue: the user's permission for items before this one is checked at delivery
	expiry       unusedTimer   // x-expires
	live         liveState
	mu           sync.Mutex // the owner of a transient queue holds it; that of a durable queue is its shard's goroutine

	// The owner's: messages.
	state      *queue.Queue
	lastID     uint64 // of the newest item that was proposed
	inFlight   int    // proposed and not yet enqueued
	flightSize int64
	held       int64 // bytes of transient messages that are counted for the queue; see memory.go
	settling   queue.Settling
	dead       deadletter.Backlog
	unreadable []queue.Item // durable ones that cannot be read from the log; see body.go
	receiving  int32        // writes under way of deliveries that the client of a session has received
	backlog    uint32       // the places of stored messages that are counted for the queue, in units of backlogUnit
	timer      *time.Timer  // expires heads; nil when nothing expires

	// The owner's: settings, which change with policies.
	deadLetter DeadLetterExchange // nil when dead messages are dropped
	keySource  arguments.KeySource
	durability journal.Durability // of messages stored in it

	// The owner's: scheduled work, consumers and removal.
	marked            bool // the shard will run its effects
	examining         bool // a goroutine will call Examine
	throttles         bool // a timer will call reviewThrottles
	exclusiveConsumer bool // the consumer is exclusive
	hadConsumer       bool // a consumer joined once: an auto-delete queue may be removed
	used              bool // hadConsumer as the log has it; see record.InUse
	expired           bool // its lease is over
	discardWhenEmpty  bool // see DiscardWhenEmpty
	removalPostponed  bool // it is unused, and its removal could not be stored: it remains until the next attempt
	unconfigured      bool // its settings have changed while its shard followed
	deleted           bool // the catalogue has deleted it while its shard followed
	ending            bool // the end of its session is on its way to the log
	closed            bool
	sealed            bool          // it is locked for a deletion that needs it empty, and refuses messages
	deleting          chan struct{} // the queue is locked for deletion; closed when that ends; nil otherwise
}

// liveState is the state of a queue that other goroutines may read at any time; its owner stores it after each step.
type liveState struct {
	spec                          atomic.Pointer[object.QueueSpec] // nil for queues that were not declared
	ready, unacked                atomic.Int64
	consumers                     atomic.Int32
	ignored                       atomic.Uint32 // an ignored.Set
	dead                          atomic.Int64  // pending dead letters
	bytes                         atomic.Int64
	published, delivered, settled atomic.Uint64
	timeout                       atomic.Int64 // milliseconds that a consumer may hold a delivery; -1 when the queue has no timeout
}

// maxRounds is how often the consumers of a durable queue get a batch of deliveries before its shard turns to other work.
const maxRounds = 4

// effects delivers the messages that the last steps assigned to consumers, and returns the work that remains to be
// done without the lock. The owner calls it after each step.
func (q *Queue) effects() afterUnlock {
	var after afterUnlock
	yields := false
	for round, more := 1, true; more; round, more = round+1, !yields && q.state.DeliverMore(q.host.store.Now()) {
		gone, dead := q.state.TakeEffects(q.deliver)
		if q.shard != nil && len(gone) > 0 {
			q.shard.writeSettled(q, gone, q.state.TakeDeadCount())
		}
		if q.shard != nil {
			q.shard.writeReturned(q)
		}
		if len(dead) > 0 && q.logsDeaths() {
			q.shard.writeDead(q, dead)
		} else if len(dead) > 0 {
			after.dead, after.to = append(after.dead, q.dead.Add(dead)...), q.deadLetter
		}
		yields = round >= maxRounds && q.shard != nil && q.state.Yield()
	}
	if !yields { // a drain is not over yet
		q.state.ReportCredit(q.reportCredit)
	}
	q.arm()
	q.publishState()
	after.examine = q.toExamine()
	if q.unused() {
		q.deleting, after.remove = make(chan struct{}), true
	}
	after.drained = q.drained()
	return after
}

// active reports whether a durable queue may deliver and drop messages: its shard leads, and its rules are known.
func (q *Queue) active() bool { return !q.shard.following.Load() && !q.isOrphan() }

// finishStep runs the effects of a durable queue.
func (q *Queue) finishStep() {
	switch {
	case q.closed:
	case q.active():
		q.effects().run(q)
	default:
		q.publishState()
	}
}

// inHand returns the durable items that have left the queue's state but are still in the log. Pending dead letters
// are not among them.
func (q *Queue) inHand() []queue.Item {
	return slices.Concat(q.settling.Items(), q.state.Departed(), q.dead.FirstAttempts(), q.unreadable)
}

// eachRef calls fn for the reference of every durable item that the queue needs in entries from first to last.
func (q *Queue) eachRef(first, last uint64, fn func(queue.Ref)) {
	q.state.EachRef(first, last, fn)
	within := func(ref queue.Ref) {
		if ref.Index >= first && ref.Index <= last {
			fn(ref)
		}
	}
	for _, it := range q.settling.Items() {
		within(it.Ref)
	}
	for _, it := range q.unreadable {
		within(it.Ref)
	}
	q.dead.EachSent(func(it *queue.Item) {
		if it.Durable {
			within(it.Ref)
		}
	})
	if q.dead.Pending() != nil {
		q.dead.Pending().EachRef(first, last, fn)
	}
}

func (q *Queue) deliver(c *queue.Consumer, ds []queue.Delivery) {
	if q.shard != nil {
		ds = q.readable(c, ds)
	}
	consumer := ownerOf(c)
	if _, forwarded := consumer.sink.(*agentSink); !forwarded { // otherwise the node of its client does this
		ds = q.permitted(consumer, ds)
	}
	if len(ds) == 0 {
		return
	}
	if !consumer.sink.Deliver(consumer, ds) {
		c.Pause(true)
	}
	q.throttle(c)
}

// permitted returns the deliveries that the user of a consumer may have, and counts them.
func (q *Queue) permitted(c *Consumer, ds []queue.Delivery) []queue.Delivery {
	if q.session != nil && len(ds) > 0 && q.Rechecks(&ds[0]) {
		ds = q.host.Hooks.Withhold(q, c, ds)
	}
	if len(ds) > 0 {
		q.countDeliveries(ds)
	}
	return ds
}

func (q *Queue) reportCredit(c *queue.Consumer, s queue.Credit) {
	consumer := ownerOf(c)
	consumer.sink.(CreditSink).Credit(consumer, s)
}

func (q *Queue) publishState() {
	stats := q.shownStats()
	q.live.ready.Store(int64(stats.Ready))
	q.live.unacked.Store(int64(stats.Unacked))
	q.live.bytes.Store(q.bytesOf(stats.Ready))
	waiting, _ := q.dead.Waiting()
	q.live.dead.Store(int64(waiting))
	q.host.store.bodies.Add(-q.state.TakeFreedBytes())
	if n := q.state.TakeDroppedCount(); n > 0 {
		q.host.store.Stats().Overflowed.Add(uint64(n))
	}
	q.host.store.Stats().Messages.Acknowledged.AddAny(uint64(q.state.TakeAcceptedCount()))
	q.live.consumers.Store(int32(stats.Consumers))
	if q.dead.Pending() != nil {
		q.host.store.bodies.Add(-q.dead.Pending().TakeFreedBytes())
	}
	q.countMemory()
	p, d, s := q.state.Counters()
	q.live.published.Store(p)
	q.live.delivered.Store(d)
	q.live.settled.Store(s)
}

// arm sets the timer for the next item that expires.
func (q *Queue) arm() {
	at := q.state.Deadline()
	if at == 0 {
		return
	}
	left := min(max(at-q.host.store.Now(), 0), object.MaxMillis) // AMQP 1.0 has times that no timer can hold: then the timer is set again
	wait := time.Duration(left+1) * time.Millisecond
	if q.timer == nil {
		q.timer = crash.AfterFunc(wait, func() { q.later(func(q *Queue, now int64) { q.state.Pump(now) }) })
		return
	}
	q.timer.Reset(wait)
}

// afterUnlock is the work of a step that must wait until the queue's lock is free.
type afterUnlock struct {
	dead    []deadletter.Letter
	to      DeadLetterExchange
	remove  bool
	drained bool
	// examine means that consumers that select or browse have more messages to examine.
	examine bool
}

func (a afterUnlock) run(q *Queue) {
	if a.examine {
		q.examineLater()
	}
	if len(a.dead) > 0 {
		a.to.Publish(a.dead)
	}
	if a.drained {
		crash.Go(q.removeIfDrained) // ends when the queue is gone or in use again
	}
	if a.remove {
		// A durable queue is removed through its shard and the catalogue, for which the shard itself must not wait.
		crash.Go(q.removeUnused) // ends when the queue is gone, or cannot be removed
	}
}

// QueueStats are the counts of a queue at one moment.
type QueueStats struct{ Ready, Unacked, Consumers int }

// Stats reads the queue's counts without waiting for its owner.
func (q *Queue) Stats() QueueStats {
	return QueueStats{int(q.live.ready.Load()), int(q.live.unacked.Load()), int(q.live.consumers.Load())}
}

// Origin returns the connection that the queue's subscription belongs to; zero for none.
func (q *Queue) Origin() uint64 { return q.origin.Load() }

// QueueMetrics are the counts of a queue.
type QueueMetrics struct {
	QueueStats
	DeadLetters                   int // pending ones, since no queue takes them
	Bytes                         int64
	Published, Delivered, Settled uint64
}

// Metrics reads the queue's counts without waiting for its owner.
func (q *Queue) Metrics() QueueMetrics {
	l := &q.live
	return QueueMetrics{
		QueueStats: q.Stats(), DeadLetters: int(l.dead.Load()), Bytes: l.bytes.Load(),
		Published: l.published.Load(), Delivered: l.delivered.Load(), Settled: l.settled.Load(),
	}
}

// MayUse reports whether a connection may use the queue: an exclusive queue is only for its own connection.
func (q *Queue) MayUse(origin uint64) bool { return q.exclusive == 0 || q.exclusive == origin }

// VirtualHost returns the name of the queue's virtual host.
func (q *Queue) VirtualHost() string { return q.host.name }

// Hooks returns the Hooks of the queue's virtual host.
func (q *Queue) Hooks() Hooks { return q.host.Hooks }

// IsSession reports whether the queue is that of an MQTT session.
func (q *Queue) IsSession() bool { return q.session != nil }

// Name returns the queue's name, Exclusive whether one connection owns it.
func (q *Queue) Name() string    { return q.name }
func (q *Queue) Exclusive() bool { return q.exclusive != 0 }

// Spec returns the queue's declared spec.
func (q *Queue) Spec() object.QueueSpec {
	if s := q.live.spec.Load(); s != nil {
		return *s
	}
	return object.QueueSpec{Durable: q.Durable()}
}

// ConsumerTimeout returns for how many milliseconds a consumer may hold a delivery, if the queue has such a limit;
// zero is for ever.
func (q *Queue) ConsumerTimeout() (ms int64, ok bool) {
	ms = q.live.timeout.Load()
	return ms, ms >= 0
}

// maxPurged is the largest number of ready messages that leave a queue together.
const maxPurged = 1 << 16

// Purge removes the ready messages and returns their number, once the log has the removal. Messages that come meanwhile stay.
func (q *Queue) Purge() (n int, err error) {
	if q.forwards() {
		return q.purgeRemotely()
	}
	for r := (purgeQueue{removed: maxPurged}); r.removed == maxPurged; n += r.removed + r.unreadable {
		r = purgeQueue{before: r.before}
		if q.send(&r, waitInOrder); r.err != nil {
			return n, r.err
		}
		if q.shard == nil || r.removed == 0 {
			continue
		}
		if err := <-q.shard.flush(r.term); err != nil {
			return n, err
		}
	}
	return n, nil
}

// forgetUnreadable settles the messages that were set aside, and returns how many there were.
func (q *Queue) forgetUnreadable() int {
	n := len(q.unreadable)
	if n > 0 {
		q.shard.writeSettled(q, q.unreadable, 0)
		q.unreadable = nil
	}
	return n
}

// Durable reports whether the queue and the messages stored in it outlive the broker's process.
func (q *Queue) Durable() bool { return q.shard != nil }

// Identity distinguishes the queue from all others that ever had its name: ids are never given twice.
func (q *Queue) Identity() uint64 { return q.id }

// Count returns the queue's counts after everything that the caller published and settled before: unlike Stats, it
// waits for the queue's owner. AMQP's declare-ok carries it.
func (q *Queue) Count() (s QueueStats) {
	if q.forwards() {
		if r, err := q.call(shardrpc.Call{Operation: shardrpc.Count}); err == nil && !r.Gone {
			return QueueStats{Ready: r.Ready, Unacked: r.Unacked, Consumers: r.Consumers}
		}
		return q.Stats()
	}
	if !q.send((*countQueue)(&s), waitInOrder) {
		s = q.Stats()
	}
	return s
}

// Shard returns the shard that owns the queue; nil for a transient queue.
func (q *Queue) Shard() *Shard { return q.shard }
