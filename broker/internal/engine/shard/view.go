package shard

import (
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/tally"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/alarm"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/scratch"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A view is the part of a queue that any goroutine may use without waiting for the queue's owner.
type view struct {
	log       state.Queue // the owner's, except for its immutable fields
	host      *Host
	name      string
	exclusive uint64         // origin of the only connection that may use it; zero for all connections
	shard     *Shard         // nil for a transient queue
	shared    *any           // see Shared
	ephemeral *ephemeral.Ref // see Ephemeral

	slot         atomic.Uint32            // see Slot
	ended        atomic.Bool              // see Ended
	origin       atomic.Uint64            // see Origin
	recheckBelow atomic.Uint64            // of a session's queue: the user's permission for earlier items is checked at delivery
	rare         atomic.Pointer[workView] // nil for most queues
	live         liveState
}

// A workView is the part of a view that only work queues, large queues and those with dead letters have. The queue's owner replaces it to change it.
type workView struct {
	aside   queue.AsideCounts
	dead    int            // pending dead letters
	groups  int            // that have a state
	states  int64          // bytes of the kind budget.States that are counted for the queue
	related *Queue         // its sub-queue, or the parent of a sub-queue; nil for none
	backlog *alarm.Backlog // nil while the queue has always been small
	spilled *scratch.Set   // see Queue.spilled
}

func (q *view) workView() (w workView) {
	if p := q.rare.Load(); p != nil {
		w = *p
	}
	return w
}

func (q *view) changeWorkView(change func(*workView)) {
	w := q.workView()
	change(&w)
	q.rare.Store(&w)
}

func (q *view) setAside(counts queue.AsideCounts) {
	if q.workView().aside != counts {
		q.changeWorkView(func(w *workView) { w.aside = counts })
	}
}

func (q *view) setDeadLetters(n int) {
	if q.workView().dead != n {
		q.changeWorkView(func(w *workView) { w.dead = n })
	}
}

func (q *view) setGroupStates(n int) {
	if q.workView().groups != n {
		q.changeWorkView(func(w *workView) { w.groups = n })
	}
}

// swapStates sets the bytes of states, and returns their former number.
func (q *view) swapStates(bytes int64) int64 {
	before := q.workView().states
	if before != bytes {
		q.changeWorkView(func(w *workView) { w.states = bytes })
	}
	return before
}

func (q *view) setRelated(related *Queue) {
	q.changeWorkView(func(w *workView) { w.related = related })
}

// Backlog returns the queue's size beside its shares on this node; nil for a queue that has always been small, and for a proxy.
func (q *view) Backlog() *alarm.Backlog { return q.workView().backlog }

// FullBacklog returns the backlog for which the queue's publishers wait: its own or its sub-queue's. It returns nil if neither is full.
func (q *view) FullBacklog() *alarm.Backlog {
	w := q.workView()
	if w.backlog.Full() != nil {
		return w.backlog
	}
	if w.related != nil && !q.IsSubQueue() && w.related.Backlog().Full() != nil {
		return w.related.Backlog()
	}
	return nil
}

// liveState is the state of a queue that other goroutines may read at any time; its owner stores it after each step.
type liveState struct {
	tally.Board
	spec    atomic.Pointer[declaration] // nil for queues that were not declared
	timeout atomic.Int64                // milliseconds that a consumer may hold a delivery; -1 when the queue has no timeout
	serial  atomic.Uint64               // see Serial; zero until it is asked for
}

// Stats reads the queue's counts without waiting for its owner.
func (q *view) Stats() tally.QueueStats { return q.live.Stats() }

// Metrics is Stats with all counts.
func (q *view) Metrics() tally.QueueMetrics {
	m := q.live.Metrics()
	w := q.workView()
	m.AsideCounts, m.DeadLetters, m.StateBytes, m.Fates = w.aside, w.dead, w.states, q.log.Fates.Load()
	m.GroupStates = w.groups
	return m
}

// SetMetrics gives a proxy the counts of its home. The home sends only the sum of the bytes, so the unacknowledged part is an estimate,
// which is exact for none and for all of the messages.
func (q *view) SetMetrics(m tally.QueueMetrics) {
	if m.Unacked > 0 {
		m.UnackedBytes = m.Bytes - m.Bytes/int64(m.Ready+m.Unacked)*int64(m.Ready)
	}
	q.setDeadLetters(m.DeadLetters)
	q.live.Set(m)
	if m.Fates != (fate.Counts{}) {
		q.log.Fates.SetUnlogged(m.Fates)
	}
}

// Origin returns the connection that the queue's subscription belongs to; zero for none.
func (q *view) Origin() uint64 { return q.origin.Load() }

// MayUse reports whether a connection may use the queue: an exclusive queue is only for its own connection.
func (q *view) MayUse(origin uint64) bool { return q.exclusive == 0 || q.exclusive == origin }

// VirtualHost returns the name of the queue's virtual host.
func (q *view) VirtualHost() string { return q.host.Name() }

// Name returns the queue's name.
func (q *view) Name() string { return q.name }

// Exclusive reports whether one connection owns the queue.
func (q *view) Exclusive() bool { return q.exclusive != 0 }

// Spec returns the queue's declared spec.
func (q *view) Spec() object.QueueSpec {
	if s := q.live.spec.Load(); s != nil {
		return s.spec
	}
	return object.QueueSpec{Durable: q.Durable()}
}

// ConsumerTimeout returns for how many milliseconds a consumer may hold a delivery, if the queue has such a limit;
// zero is for ever.
func (q *view) ConsumerTimeout() (ms int64, ok bool) {
	ms = q.live.timeout.Load()
	return ms, ms >= 0
}

// Durable reports whether the queue and the messages stored in it outlive the broker's process.
func (q *view) Durable() bool { return q.shard != nil }

// Identity distinguishes the queue from all others that ever had its name: ids are never given twice.
func (q *view) Identity() uint64 { return q.log.ID }

// serials has the last result of Serial.
var serials atomic.Uint64

// Serial distinguishes the queue from all others in this process. Unlike Identity, it also does so for a queue without a log.
func (q *view) Serial() uint64 {
	if q.live.serial.Load() == 0 {
		q.live.serial.CompareAndSwap(0, serials.Add(1))
	}
	return q.live.serial.Load()
}

// SetSpec sets the queue's declared spec. Reconfigure brings it into force.
func (q *view) SetSpec(spec object.QueueSpec) { q.live.spec.Store(&declaration{spec: spec}) }

// A declaration is the spec of a queue, with what the hub has derived from it.
type declaration struct {
	spec    object.QueueSpec
	derived atomic.Value
}

// Derived returns the place in which the hub keeps a value that is costly to derive from the queue's spec. SetSpec empties the place. It is
// nil for a queue that was not declared.
func (q *view) Derived() *atomic.Value {
	if d := q.live.spec.Load(); d != nil {
		return &d.derived
	}
	return nil
}

// Declared reports whether the queue is an object of the catalogue.
func (q *view) Declared() bool { return q.log.Declared }

// ExclusiveTo returns the connection that owns an exclusive queue; zero for other queues.
func (q *view) ExclusiveTo() uint64 { return q.exclusive }

// Slot returns a number that package management keeps with the queue, to find its samples without a map. It is zero until
// SetSlot is called.
func (q *view) Slot() int { return int(q.slot.Load()) }

// SetSlot sets the number of Slot.
func (q *view) SetSlot(n int) { q.slot.Store(uint32(n)) }

// Shared returns the shared subscription that the queue represents; nil for other queues.
func (q *view) Shared() any {
	if q.shared == nil {
		return nil
	}
	return *q.shared
}

// Ephemeral returns the identity of a clean session's queue or an exclusive queue in a cluster, or of its proxy; nil for other queues.
func (q *view) Ephemeral() *ephemeral.Ref { return q.ephemeral }

// SetEphemeral sets the result of Ephemeral, before another goroutine has the queue.
func (q *view) SetEphemeral(r *ephemeral.Ref) { q.ephemeral = r }

// Rechecks reports whether a delivery needs a check of the permission; see SessionQueue.Recheck.
func (q *view) Rechecks(d *queue.Delivery) bool { return d.ID < q.recheckBelow.Load() }

// SetOrigin sets the connection that Origin returns.
func (q *view) SetOrigin(origin uint64) { q.origin.Store(origin) }

// Session returns the MQTT session that the queue belongs to; nil for other queues.
func (q *view) Session() *state.Session { return q.log.Session }

// IsSession reports whether the queue belongs to an MQTT session.
func (q *view) IsSession() bool { return q.log.Session != nil }

// Ended reports whether the queue was removed from its virtual host on this node.
func (q *view) Ended() bool { return q.ended.Load() }

// IsOrphan reports whether the log has the queue and the catalogue does not.
func (q *view) IsOrphan() bool { return q.log.IsOrphan() }
