package shard

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/watchdog"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
)

// MakeShards makes the shards; see node.Node.SlotLayout.
func (st *Store) MakeShards(stored *slot.Layout, isNew bool) {
	st.slots = st.SlotLayout(stored, isNew)
	st.replicas.SetSlots(st.slots)
	for range st.slots.Shards() {
		st.shards = append(st.shards, newShard(st))
	}
}

// Restored follows the replay of all logs: it lists the clients, and reads the retained messages. With peers the shards follow.
func (st *Store) Restored(withPeers bool) error {
	st.withPeers = withPeers
	for _, s := range st.shards {
		s.following.Store(withPeers)
		s.Replica.Clients.List()
		err := s.Replica.Retained.ReadRestored(s.Group().Checkpoints.Newest().Index, s.Group().HasPeers())
		if s.bodies.End(); err != nil {
			return fmt.Errorf("recover shard %d: %w", s.Number(), err)
		}
	}
	return nil
}

// FinishRecovery returns how many messages there are. Nothing is written yet: see Serve.
func (st *Store) FinishRecovery() (items int) {
	st.replicas.EndRecovery()
	for _, s := range st.shards {
		s.logCurrentDigest("recovered")
		s.beginCheck(func() *checkpoint.State { return s.Replica.Snapshot()().Pack() })
		mover{s}.announce()
		st.member.Recovered(s)
		for q := range s.Replica.Queues.All() {
			if !q.IsOrphan() {
				items += q.Items.Ready()
			}
		}
	}
	return items
}

// Start starts the shard's group and its goroutine, which ends after Close.
func (s *Shard) Start() error {
	if err := s.Group().Start(); err != nil {
		return err
	}
	s.started.Store(true)
	s.store.Running().Go(func() {
		watchdog.Label(s.Name())
		s.Run()
	})
	return nil
}

// PublishDue publishes the due messages at once, before a stop: they include the wills of connections that have just ended.
func (st *Store) PublishDue() {
	for _, s := range st.shards {
		if st.serving {
			s.nextDue.Fire()
		}
	}
}

// Some work of a broker needs no client: messages expire and go to dead-letter exchanges, delayed messages and wills are
// published, sessions, producers and unused queues expire. All of it begins with Serve, when every shard takes proposals and
// no transaction is open, since it may concern any shard. The time that a queue or a session may be unused begins then, too.

// Serve begins this work. When it returns, the log has the due times of the wills of clients that were connected
// when the broker was killed: their clients may come back.
func (st *Store) Serve() {
	begun := make(chan struct{}, len(st.shards))
	for _, s := range st.shards {
		s.Post(&serveOp{begun: begun})
	}
	for range st.shards {
		<-begun
	}

	st.Running().Go(func() { st.clock.Run(st.Running(), st.Done()) }) // ends when stop is closed
	st.serving = true
}

// serveOp starts a shard's queues. Earlier steps on queues wait for it.
type serveOp struct{ begun chan<- struct{} }

func (o *serveOp) Size() int64 { return 0 }
func (o *serveOp) Abandon()    { o.begun <- struct{}{} }

func (o *serveOp) Run(s *Shard, now int64) {
	s.serving = true
	s.followFeatureLevel(now)
	if s.IsLeader() {
		s.restoreReceipts()
	}
	for _, step := range s.early {
		step.Run(s, now)
	}
	s.early = nil
	for q := range s.Queues {
		q.serve(now)
	}
	if s.following.Load() {
		leadership{s}.awaitCatalogue() // its group may have been elected before
		o.begun <- struct{}{}
		return
	}
	for sess, w := range s.Replica.Wills.All() {
		if w.IsPending() { // its client was connected when the broker was killed; if the record is refused, it is still for the next start
			(&RecordOp{Host: w.Host, Records: []record.Record{sess.Resolution(w.After(state.ConnectionLost, now))}}).Run(s, now)
		}
	}
	s.planSweep()
	s.beginService(now)
	s.OnCommit(o)
}

// serve publishes the counts of a queue, and starts its expiry and dead-lettering if it is active.
func (q *Queue) serve(now int64) {
	q.Removal().lockIfClaimed()
	q.Resume(now)
	if q.active() {
		q.DeadLetters().try(true)
	}
}

func (o *serveOp) Commit(*Shard, int64, uint64) { o.begun <- struct{}{} }

// Fail keeps clients out until the records that were refused together with messages are written again.
func (o *serveOp) Fail(s *Shard, err error) {
	if commit.Repeats(err) {
		s.OnCommit(o)
		return
	}
	o.begun <- struct{}{}
}
