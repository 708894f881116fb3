package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
)

// Some work of a broker needs no client: messages expire and go to dead-letter exchanges, delayed messages and wills are
// published, sessions, producers and unused queues expire. All of it begins with Serve, when every shard takes proposals and
// no transaction is open, since it may concern any shard. The time that a queue or a session may be unused begins then, too.

// Serve begins this work. When it returns, the log has the due times of the wills of clients that were connected
// when the broker was killed: their clients may come back.
func (st *Store) Serve() error {
	if !st.withPeers {
		if err := st.dropOrphans(); err != nil {
			return err
		}
	}
	begun := make(chan struct{}, len(st.shards))
	for _, s := range st.shards {
		s.Post(&serveOp{begun: begun})
	}
	for range st.shards {
		<-begun
	}

	st.running.Go(func() { st.clock.Run(st.running, st.Done()) }) // ends when stop is closed
	st.serving = true
	return nil
}

// serveOp starts a shard's queues. Earlier steps on queues wait for it.
type serveOp struct{ begun chan<- struct{} }

func (o *serveOp) Size() int64 { return 0 }
func (o *serveOp) Abandon()    { o.begun <- struct{}{} }

func (o *serveOp) Run(s *Shard, now int64) {
	s.serving = true
	s.followFeatureLevel(now)
	if !s.following.Load() {
		s.restoreReceipts()
	}
	for _, step := range s.early {
		step.Run(s, now)
	}
	s.early = nil
	for _, q := range s.queues {
		q.serve(now)
	}
	if s.following.Load() {
		s.awaitCatalogue() // its group may have been elected before
		o.begun <- struct{}{}
		return
	}
	s.scheduleOrphanedWills(now)
	s.beginService(now)
	s.OnCommit(o)
}

// serve publishes the counts of a queue, and starts its expiry and dead-lettering if it is active.
func (q *Queue) serve(now int64) {
	q.lockIfClaimed()
	q.shard.resume(q, now)
	if q.active() {
		q.tryDeadLetters(true)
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
