package shard

import (
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/tally"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Queue is a running queue, or the queue of an MQTT session. The owner of a durable queue is its shard's goroutine, and the owner of a
// transient queue is the holder of mu. Only the owner may call a method, unless the method says that it sends a request.
type Queue struct {
	view

	onRemoved func() // immutable; see Identity
	expiry    unusedTimer
	mu        sync.Mutex

	// The owner's: messages.
	flightSize int64       // bytes of the items that are proposed and not yet enqueued
	held       int64       // bytes of transient messages that are counted for the queue; see limits.go
	receiving  int32       // writes under way of deliveries that the client of a session has received
	backlog    uint32      // the places of stored messages that are counted for the queue, in units of backlogUnit
	timer      *time.Timer // expires heads; nil when nothing expires

	// The owner's: settings, which change with policies.
	work       *work              // nil for most queues
	durability journal.Durability // of messages stored in it

	// The owner's: scheduled work, consumers and removal.
	auto              bool          // immutable; it is deleted when its last consumer leaves
	marked            bool          // the shard will run its effects
	examining         bool          // a goroutine will call Examine
	throttles         bool          // a timer will call reviewThrottles
	exclusiveConsumer bool          // the consumer is exclusive
	hadConsumer       bool          // a consumer joined once: an auto-delete queue may be removed
	expired           bool          // it was unused for the time of x-expires
	discardWhenEmpty  bool          // see shardrpc.DiscardWhenEmpty
	removalPostponed  bool          // it is unused, and its removal could not be stored: it remains until the next attempt
	unconfigured      bool          // its settings have changed while its shard followed
	sealed            bool          // it is locked for a deletion that needs it empty, and refuses messages
	inFlight          int32         // how many items are in flightSize
	deleting          chan struct{} // the queue is locked for deletion; closed when that ends; nil otherwise
}

// Items returns the state machine with the queue's items and consumers.
func (q *Queue) Items() *queue.Queue { return q.log.Items }

// Shard returns the shard that owns the queue; nil for a transient queue. It is safe for concurrent use.
func (q *Queue) Shard() *Shard { return q.shard }

// Host returns the queue's virtual host. It is safe for concurrent use.
func (q *Queue) Host() *Host { return q.host }

// Touch has the shard call FinishStep at the end of its round, which delivers the messages of a durable queue.
func (q *Queue) Touch() {
	if !q.marked {
		q.marked = true
		q.shard.touched = append(q.shard.touched, q)
	}
}

// Resume follows up on a change of a durable queue by a record that was not proposed in this term.
func (q *Queue) Resume(now int64) {
	if !q.shard.serving {
		return
	}
	if q.active() {
		q.Items().Pump(now)
	}
	q.Touch()
}

// maxRounds is how often the consumers of a durable queue get a batch of deliveries before its shard turns to other work.
const maxRounds = 4

// maxRoundReads is how many bytes of messages a shard reads for deliveries in one round of operations. Consumers of further backlogs
// take turns with the shard's other work; see examiner.
const maxRoundReads = 1 << 20

// postponesReads reports whether the queue's next delivery must wait for a later round.
func (q *Queue) postponesReads() bool {
	return q.shard != nil && q.shard.examiners.read >= maxRoundReads && q.Items().NextIsStored()
}

// effects delivers the messages that the last steps assigned to consumers, and returns the work that remains to be
// done without the lock. The owner calls it after each step.
func (q *Queue) effects() afterUnlock {
	var after afterUnlock
	yields := false
	for round, more := 1, true; more; round, more = round+1, !yields && q.Items().DeliverMore(q.host.store.Now()) {
		gone, dead := q.Items().Effects.Take(q.deliver)
		if q.shard != nil && len(gone) > 0 {
			q.writeGone(gone, q.Items().Effects.TakenFates(), q.Items().Deaths.TakeCount())
		}
		if q.shard != nil {
			q.writeReturned()
		}
		if q.Items().HasWork() {
			q.workEffects()
		}
		if len(dead) > 0 {
			dead = q.DeadLetters().buryUntaken(dead)
		}
		if len(dead) > 0 && q.DeadLetters().logged() {
			q.DeadLetters().write(dead)
		} else if len(dead) > 0 {
			after.dead, after.to = append(after.dead, q.DeadLetters().pinned(q.log.Dead.Add(dead))...), q.exchange()
		}
		yields = (round >= maxRounds && q.shard != nil || q.postponesReads()) && q.Items().Yield()
	}
	q.releaseSpilled(q.Items())
	q.Items().Effects.TakeUnlogged(q.CountUnlogged)
	q.Items().Effects.Release()
	if !yields { // a drain is not over yet
		q.Items().ReportCredit(reportCredit)
	}
	q.arm()
	q.publishState()
	after.examine = q.selection().toExamine()
	if q.Removal().unused() {
		q.deleting, after.remove = make(chan struct{}), true
	}
	after.drained = q.Removal().drained()
	return after
}

// active reports whether a durable queue may deliver and drop messages: its shard leads, and its rules are known.
func (q *Queue) active() bool { return !q.shard.following.Load() && !q.IsOrphan() }

// FinishStep runs the effects of a durable queue.
func (q *Queue) FinishStep() {
	switch {
	case q.log.Closed:
	case q.active():
		q.effects().run(q)
	default:
		q.publishState()
	}
}

// deliver passes deliveries to the sink of their consumer. In a cluster that is a consumer of package service, which sends them on.
func (q *Queue) deliver(c *queue.Consumer, ds []queue.Delivery) {
	ds = q.readable(c, ds)
	if len(ds) == 0 {
		return
	}
	if !SinkOf(c).Deliver(ds) {
		c.Pause(true)
	}
	q.limits().throttle(c)
}

func reportCredit(c *queue.Consumer, s queue.Credit) { SinkOf(c).Credit(s) }

func (q *Queue) publishState() {
	if q.ephemeral.IsProxy() {
		return
	}
	stats := q.shownStats()
	q.host.store.bodies.Add(-q.Items().Effects.TakeFreedBytes())
	q.host.store.Stats().Messages.Acknowledged.AddAny(uint64(q.Items().Effects.TakeAcceptedCount()))
	if q.log.Dead.Pending() != nil {
		q.host.store.bodies.Add(-q.log.Dead.Pending().Effects.TakeFreedBytes())
	}
	q.limits().countMemory()
	totals := &q.Items().Totals
	dead, _ := q.log.Dead.Waiting()
	q.setAside(q.Items().Aside())
	q.setDeadLetters(dead)
	q.setGroupStates(q.Items().GroupStates())
	bytes := q.Items().BodyBytes()
	q.live.Set(tally.QueueMetrics{
		QueueStats: stats, Bytes: bytes, UnackedBytes: bytes - q.log.BytesOf(stats.Ready),
		Published: totals.Published, Delivered: totals.Delivered, Settled: totals.Settled,
	})
	q.ephemeral.NoteCounts()
}

// arm sets the timer for the next item that expires, or the next other deadline.
func (q *Queue) arm() {
	at := q.Items().Deadline()
	if q.Items().HasWork() || q.log.Seen != nil {
		at = queue.Earlier(at, q.workDeadline())
	}
	if at == 0 {
		return
	}
	left := min(max(at-q.host.store.Now(), 0), object.MaxMillis) // AMQP 1.0 has times that no timer can hold: then the timer is set again
	wait := time.Duration(left+1) * time.Millisecond
	if q.timer == nil {
		q.timer = crash.AfterFunc(wait, func() { q.later((*Queue).onTimer) })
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
		q.selection().examineLater()
	}
	if len(a.dead) > 0 {
		a.to.Publish(a.dead)
	}
	if a.drained {
		crash.Go(q.Removal().removeIfDrained) // ends when the queue is gone or in use again
	}
	if a.remove {
		// A durable queue is removed through its shard and the catalogue, for which the shard itself must not wait.
		crash.Go(q.Removal().removeUnused) // ends when the queue is gone, or cannot be removed
	}
}

// forgetUnreadable settles the messages that cannot be read, and returns how many there were.
func (q *Queue) forgetUnreadable() int {
	n := len(q.log.Unreadable)
	if n > 0 {
		q.writeSettled(q.log.Unreadable, fate.Purged, 0)
		q.log.Unreadable = nil
	}
	return n
}

// Closed reports whether the queue is gone.
func (q *Queue) Closed() bool { return q.log.Closed }
