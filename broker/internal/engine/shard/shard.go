// Package shard runs the shards of a node: each has one goroutine, one Raft group and one log, and owns durable queues, MQTT sessions
// and their messages. The node that leads a shard turns operations into entries of the log, and delivers messages to consumers.
// Names, permissions and connections belong to the hub; a shard calls it only through Hooks and Options.
//
//	shard/client    the handles through which the hub sends requests, on any node
//	shard/shardrpc  requests and events between a node and a leader in a cluster
//	shard/service   takes those requests at the leader
//	shard           runs operations, and delivers
//	shard/state     the state that follows from the log
//
// # How a message passes through a shard (broker/main.go has the steps between nodes)
//
//	client   Shard.Enqueue          the messages of a batch for one shard become one operation
//	shard    EnqueueOp.Run          finds room in the queues and writes the messages into an entry of the log
//	journal                         one fsync for all waiting entries, on a majority of the nodes
//	shard    enqueueAction.Commit   the messages are in their queues; Queue.effects gives them to consumers
//	batch    Reply.Done             confirms the messages, in the order in which they were published
//
// Other records are written by a RecordOp. Requests of consumers reach their queue in task.go. A queue without a shard is in memory
// only: publishers fill it under its lock (transient.go).
package shard

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/body"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/delay"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A Shard is one node's side of a shard, as its leader or as a follower.
//
// Its goroutine runs all operations in its inbox. Durable operations write into the entry that is being built, and their
// actions run only when that entry is applied; operations that are not durable but ordered run after the entries before
// them. Settling acts at once and is written into the entry, for which no caller waits: losing it means a redelivery.
type Shard struct {
	// Safe for concurrent use.
	*commit.Pipeline[*Shard]
	// Handle is the value that package client keeps for the shard.
	Handle     any
	store      *Store
	started    atomic.Bool               // the goroutine runs
	following  atomic.Bool               // see leadership.go; the pipeline's goroutine changes it
	deposals   atomic.Uint64             // how often it has ceased to lead
	succession atomic.Pointer[time.Time] // the end of the wait of AfterSuccession; nil before the first takeover
	resumes    atomic.Uint64             // counts the calls of ResumeDue
	nextDue    *delay.Timer

	// The goroutine that recovers the store owns the rest, and then the pipeline's goroutine.
	Replica     *state.Replica
	elected     bool      // the group leads
	term        uint64    // counts the changes of elected
	resumed     uint64    // the last of resumes that has had its effect
	catchingUp  bool      // see leadership.awaitCatalogue
	serving     bool      // see serveOp
	early       []*taskOp // requests that came before serveOp
	touched     []*Queue  // queues with effects to run
	arenas      arenas
	allowed     int64   // bytes; see endAllowance
	service     Service // nil on a standalone node, and on a follower
	examiners   examiners
	reported    map[uint64]shardrpc.Counts // by the leader; see counts.go
	bodies      *body.Reader
	duplicates  duplicates
	documents   documents
	lastLetters lastLetters
	endedEmpty  endedEmpty
	check       selfCheck
}

func newShard(st *Store) *Shard {
	s := &Shard{store: st, reported: make(map[uint64]shardrpc.Counts), lastLetters: make(lastLetters)}
	s.documents = documents{pending: make(map[documentKey]struct{}), turns: make(map[documentKey]turn), holds: make(map[record.TransactionID]struct{})}
	s.Replica = st.replicas.AddReplica(replicaOwner{s})
	s.Pipeline = commit.New(s, st.Now, func() int64 { return st.Limits().ShardInboxBytes })
	s.bodies = body.NewReader(s.Group, &st.outlines)
	s.nextDue = st.clock.NewTimer(mover{s}.run)
	return s
}

// Refused writes the records of an entry again that have no action, if the entry was refused because of its messages.
func (s *Shard) Refused(now int64, err error, records []byte, d journal.Durability) {
	s.store.Pressure().HandleRefusal(err)
	if a := s.duplicates.proposed; a != nil {
		a.refused = true
	}
	if s.service != nil {
		s.service.Refused(err)
	}
	if IsDeposed(err) {
		s.endService()
	}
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
		case *record.Return, *record.Annotate, *record.Dead, *record.InUse, *record.DeleteQueue, *record.SetAside, *record.Bury, *record.GroupState:
			entry, _ := s.Write(now, d)
			*entry = append(*entry, records[from:r.Offset()]...)
		}
	}
	if err != nil {
		panic(fmt.Sprintf("shard %d: entry that was written just now: %v", s.Number(), err))
	}
}

// RunEffects delivers the messages that the operations assigned to consumers, and writes the settled ones.
func (s *Shard) RunEffects() {
	touched := s.touched
	s.touched = nil
	for _, q := range touched {
		q.marked = false
		q.FinishStep()
	}
}

// HasEffects reports whether operations have touched queues.
func (s *Shard) HasEffects() bool { return len(s.touched) > 0 }

// Stopped abandons steps that wait for Serve, when the broker stops before it.
func (s *Shard) Stopped() {
	for _, o := range s.early {
		o.Abandon()
	}
	if s.documents.sweep != nil {
		s.documents.sweep.Stop()
	}
	s.logCurrentDigest("stopped")
}

// Number returns the shard's index in Store.Shards.
func (s *Shard) Number() int { return s.Replica.Number() }

// Name returns the shard's name in health checks and goroutine profiles.
func (s *Shard) Name() string { return fmt.Sprintf("shard %d", s.Number()) }

// localOp is work on the shard's goroutine that no caller waits for, whether the shard leads or follows.
type localOp func(s *Shard, now int64)

func (localOp) Size() int64 { return 0 }

func (localOp) Abandon() {}

func (f localOp) Run(s *Shard, now int64) { f(s, now) }

// Store returns the store of the shard.
func (s *Shard) Store() *Store { return s.store }

// Later has the shard's goroutine run a function, whether the shard leads or follows.
func (s *Shard) Later(fn func(s *Shard, now int64)) { s.Post(localOp(fn)) }

// Queue returns the queue with an id if it takes requests; nil if it is gone, or not declared yet. The shard's goroutine calls it.
func (s *Shard) Queue(id uint64) *Queue {
	if q := s.Replica.Queues.Get(id); q != nil && !q.IsOrphan() {
		return QueueOf(q)
	}
	if !record.IsSubQueueID(id) {
		return nil
	}
	if parent := s.Queue(record.ParentID(id)); parent != nil {
		return parent.subQueueNow()
	}
	return nil
}

// Queues yields all queues, including orphans. The shard's goroutine calls it.
func (s *Shard) Queues(yield func(*Queue) bool) {
	for q := range s.Replica.Queues.All() {
		if !yield(QueueOf(q)) {
			return
		}
	}
}

var _ raftgroup.Machine = (*Shard)(nil)

// Apply applies an entry: if this node proposed it, by running its actions; otherwise by replaying its records.
func (s *Shard) Apply(e raftgroup.Entry, proposed any) {
	s.store.member.Applying(s, e.Index)
	if !s.Applied(e, proposed) {
		s.Replica.Replay(e)
	}
	s.check.Applied(e)
}

// Proposing lets the service end the entry that is being built.
func (s *Shard) Proposing(now int64) {
	s.duplicates.proposed, s.duplicates.open = s.duplicates.open, nil
	if s.store.Pressure().ExpectsMessages(s.Group().HasPeers()) {
		s.SetAdmitted()
	}
	if s.service != nil {
		s.service.Proposing(now)
	}
}

// Dropped fails a proposal that did not become an entry. The service ends first, though the group has yet to report that it is deposed:
// the failed actions put settled items back.
func (s *Shard) Dropped(proposed any, err error) {
	s.endService()
	s.Pipeline.Dropped(proposed, err)
}

// Flush ends a round of operations, and sends their outcomes and events.
func (s *Shard) Flush() {
	s.store.member.Applied(s)
	s.bodies.End()
	s.examiners.endRound()
	if s.service != nil {
		s.service.Flush()
	}
	s.arenas.endRound()
	s.releaseAllowances()
}

// must is for errors about data that this process has encoded or decoded before.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
