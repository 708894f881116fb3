// Package shard stores queues, MQTT sessions and messages in shards, each with one goroutine and one log. Names, permissions and
// connections belong to the packages above it; a shard calls them only through Hooks and Options.
//
// # How a message passes through a shard
//
//	batch    Shard.Enqueue         the messages of a batch for one shard become one operation
//	shard    enqueueOp.Run         finds room in the queues and writes the messages into an entry of the log
//	journal                        one fsync for all waiting entries
//	shard    enqueueAction.Commit  the messages are in their queues; consumers get them
//	batch    Reply.Done            confirms the messages, in the order in which they were published
//
// Other records are written in propose.go and take effect in apply.go, as they do in a replay. Requests of consumers reach
// their queue in task.go. A queue without a shard is in memory only: publishers fill it under its lock (transient.go).
package shard

import (
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/body"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/claim"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/dedup"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/delay"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/schedule"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// Shard owns durable queues: one goroutine, one raft group, one ordered log.
//
// The goroutine runs all operations in its inbox. Durable operations write into the entry that is being built, and their
// actions run only when that entry is applied; operations that are not durable but ordered run after the entries before
// them. Settling acts at once and is written into the entry, for which no caller waits: losing it means a redelivery.
//
// The log defines the shard's durable state: which items are in which queue, the sessions, the retained messages.
// Unacked deliveries, credit and the order of consumers are not durable. On a node that did not propose an entry,
// and at a start, replay builds the same state from the log.
type Shard struct {
	// Safe for concurrent use.
	*commit.Pipeline[*Shard]
	number    int
	store     *Store
	started   atomic.Bool // the goroutine runs
	following atomic.Bool // see leadership.go; the pipeline's goroutine changes it
	nextDue   *delay.Timer
	client    *shardrpc.Client // nil on a single node; see remote.go
	gathers   atomic.Bool      // its service waits for registrations
	hasCounts atomic.Bool      // its service has counts to report
	received  atomic.Int64     // bytes of requests from other nodes in its inbox
	hasDedup  atomic.Bool      // in a cluster: it has deduplication entries; set before applied
	applied   appliedIndex     // set by Flush
	reads     sharedReads
	fences    atomic.Pointer[sequence.Watermarks] // immutable; see publishFences

	// The durable state, which follows from the log. The pipeline's goroutine owns it.
	level          feature.Level // see feature.go
	watermarks     sequence.Watermarks
	claims         claim.Table
	queues         map[uint64]*Queue
	lastID         uint64              // newest id of a session's queue or of a producer
	sessions       map[*Session]uint32 // with their expiry as in the log
	wills          map[*Session]*StoredWill
	scheduledWills map[delayed]*Session // sessions whose wills wait among the delayed messages
	producers      map[uint64]*Producer
	dedup          dedup.Table
	dedupPeak      int // see capacity.TrimMap
	retainedCounts retainedCounts
	misplaced      positions                              // retained messages of topics that belong to another shard
	unread         positions                              // retained messages whose bodies the shard lacks
	delays         schedule.Schedule[delayed]             // messages that wait for their time
	prepared       map[record.TransactionID]*preparedPart // parts of transactions that are not resolved
	decided        map[record.TransactionID]bool          // transactions that this shard committed, until all parts are resolved
	aborted        map[record.TransactionID]bool          // transactions that this shard will not commit

	// The leader's state. The pipeline's goroutine owns it.
	elected    bool                          // the group leads
	term       uint64                        // counts the changes of elected
	catchingUp bool                          // see awaitCatalogue
	serving    bool                          // see serveOp
	early      []*taskOp                     // requests that came before serveOp
	touched    []*Queue                      // queues with effects to run
	moving     map[delayed]delayedEntry      // taken out of delays, but still in the log
	parked     []delayedEntry                // those in moving that cannot be moved yet; see takeDue
	aborting   map[record.TransactionID]bool // transactions whose abort is on its way to the log
	service    *service                      // nil on a single node, and on a follower
	examiners  map[*Host]*examiner           // see select.go
	working    []*examiner                   // those whose filters have run in this round
	bodies     *body.Reader
	check      *check // nil except in tests

	// For entries that this process did not propose. The goroutine that recovers the store owns it, then the pipeline's.
	reader   record.Reader
	hosts    map[string]*Host           // the virtual hosts that the names in the log stand for
	reported map[uint64]shardrpc.Counts // by the leader; see counts.go

	// Owned by the goroutine that recovers the store.
	clientIDs      map[clientName]uint64 // the newest id of each name; nil after recovery
	unreadRetained []retainedTopic       // of the checkpoint
	hasDecided     bool                  // recovery decided values that older versions did not write
}

// An op is an operation of a shard.
type op = commit.Op[*Shard]

func newShard(st *Store, number int) *Shard {
	s := &Shard{
		number:         number,
		store:          st,
		queues:         make(map[uint64]*Queue),
		retainedCounts: make(retainedCounts),
		sessions:       make(map[*Session]uint32),
		clientIDs:      make(map[clientName]uint64),
		misplaced:      make(positions),
		prepared:       make(map[record.TransactionID]*preparedPart),
		decided:        make(map[record.TransactionID]bool),
		aborted:        make(map[record.TransactionID]bool),
		reported:       make(map[uint64]shardrpc.Counts),
		aborting:       make(map[record.TransactionID]bool),
		dedup:          make(dedup.Table),
		producers:      make(map[uint64]*Producer),
		moving:         make(map[delayed]delayedEntry),
		hosts:          make(map[string]*Host),
		unread:         make(positions),
		wills:          make(map[*Session]*StoredWill),
		scheduledWills: make(map[delayed]*Session),
		lastID:         st.firstID(number),
	}
	s.Pipeline = commit.New(s, st.Now, func() int64 { return st.Limits().ShardInboxBytes })
	s.bodies = body.NewReader(s.Group, &st.outlines)
	s.nextDue = st.clock.NewTimer(s.moveDue)
	s.publishFences()
	return s
}

// localOp is work on the shard's goroutine that no caller waits for, whether the shard leads or follows.
type localOp func(s *Shard, now int64)

func (localOp) Size() int64               { return 0 }
func (localOp) Abandon()                  {}
func (f localOp) Run(s *Shard, now int64) { f(s, now) }

// Number returns the shard's index in Store.Shards.
func (s *Shard) Number() int { return s.number }

// Name returns the shard's name in health checks and goroutine profiles.
func (s *Shard) Name() string { return fmt.Sprintf("shard %d", s.number) }

// HasEffects reports whether operations have touched queues.
func (s *Shard) HasEffects() bool { return len(s.touched) > 0 }

// RunEffects delivers the messages that the operations assigned to consumers, and writes the settled ones.
func (s *Shard) RunEffects() {
	touched := s.touched
	s.touched = nil
	for _, q := range touched {
		q.marked = false
		q.finishStep()
	}
}

// Stopped abandons steps that wait for Serve, when the broker stops before it.
func (s *Shard) Stopped() {
	for _, o := range s.early {
		o.Abandon()
	}
	s.logCurrentDigest("stopped")
}

func (s *Shard) touch(q *Queue) {
	if !q.marked {
		q.marked = true
		s.touched = append(s.touched, q)
	}
}

// Refused writes the records of an entry again that have no action, if the entry was refused because of its messages.
func (s *Shard) Refused(now int64, err error, records []byte, d journal.Durability) {
	s.store.Pressure().HandleRefusal(err)
	s.service.refused(err)
	if records == nil {
		return
	}
	var r record.Reader
	err = r.Reset(records)
	for err == nil && r.More() {
		var next record.Record
		from := r.Offset()
		next, err = r.Next()
		switch next.(type) {
		case *record.Return, *record.Annotate, *record.Dead, *record.InUse, *record.DeleteQueue:
			entry, _ := s.Write(now, d)
			*entry = append(*entry, records[from:r.Offset()]...)
		}
	}
	if err != nil {
		panic(fmt.Sprintf("shard %d: entry that was written just now: %v", s.number, err))
	}
}

// addLive counts the bytes of an entry that an item needs.
func (s *Shard) addLive(ref queue.Ref) { s.countLive(ref.Index, int64(ref.Share)) }

// removeLive is the reverse of addLive.
func (s *Shard) removeLive(ref queue.Ref) { s.countLive(ref.Index, -int64(ref.Share)) }

func (s *Shard) countLive(index uint64, bytes int64) {
	if g := s.Group(); g != nil { // a detached replica has none
		g.AddLive(index, bytes)
	}
}

// writeSettled records that durable items are settled, died of them as dead letters. They are in hand until the log
// has that: a checkpoint before it holds them.
func (s *Shard) writeSettled(q *Queue, gone []queue.Item, died int) {
	entry, _ := s.Write(s.store.Now(), q.durability)
	*entry = record.AppendSettle(*entry, q.id, gone)
	for i := range gone {
		if gone[i].Message != nil {
			s.store.bodies.Add(-int64(gone[i].Size))
			gone[i].Message = nil
		}
	}
	q.settling.Add(gone)
	s.OnLazyCommit(&settleAction{queue: q, n: len(gone), died: died})
}

// maxReturned is how many bytes of annotations of returned items go into an entry.
const maxReturned = 64 << 10

// writeReturned writes how often items came back, for the delivery limit, and their annotations. No caller waits for
// it. Annotations beyond maxReturned are for the next entry.
func (s *Shard) writeReturned(q *Queue) {
	items := q.state.TakeReturned(maxReturned)
	if len(items) == 0 {
		return
	}
	entry, _ := s.Write(s.store.Now(), q.durability)
	*entry = record.AppendAnnotations(record.AppendReturn(*entry, q.id, items), q.id, items)
	if q.state.HasReturned() {
		s.touch(q)
	}
}

// settleAction drops items whose settlement is in the log.
type settleAction struct {
	queue *Queue
	n     int
	died  int // of them; see queue.Queue.FinishDead
}

func (a *settleAction) Commit(s *Shard, _ int64, _ uint64) {
	if a.queue.closed {
		return
	}
	for _, it := range a.queue.settling.Take(a.n) {
		s.removeLive(it.Ref)
		a.queue.state.Trim(it.ID)
	}
	a.finish()
}

// finish lets more items of the queue die: in an operation of its own, so that others run first and none dies during Quiesce.
func (a *settleAction) finish() {
	if a.queue.state.FinishDead(a.died) {
		a.queue.later(func(q *Queue, now int64) { q.state.Pump(now) })
	}
}

// Fail puts the items back, since the log still has them. Their consumer is done with them, so they are delivered twice.
func (a *settleAction) Fail(s *Shard, err error) {
	if a.queue.closed {
		return
	}
	items := a.queue.settling.Take(a.n)
	if commit.Repeats(err) {
		s.writeSettled(a.queue, slices.Clone(items), a.died)
		return
	}
	for _, it := range items {
		a.queue.state.UndoSettle(it)
	}
	a.finish()
	s.touch(a.queue)
}

// dropQueue drops the shard's state of a queue that is gone. Its items need no settling: nothing refers to its id again.
func (s *Shard) dropQueue(q *Queue) {
	q.eachRef(0, math.MaxUint64, s.removeLive)
	q.forgetBodies()
	s.eachPrepared(func(of *Queue, ref queue.Ref) {
		if of == q {
			s.removeLive(ref)
		}
	})
	delete(s.queues, q.id)
}

// forgetBodies uncounts the bodies of durable items that the queue has in memory.
func (q *Queue) forgetBodies() {
	forget := func(it *queue.Item) {
		if it.Durable && it.Message != nil {
			q.host.store.bodies.Add(-int64(it.Size))
		}
	}
	q.state.Each(forget)
	q.dead.EachSent(forget)
	for _, it := range q.state.Departed() {
		forget(&it)
	}
}
