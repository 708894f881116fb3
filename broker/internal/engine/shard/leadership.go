package shard

import (
	"errors"
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A shard of a node with peers starts as a follower. A follower applies the leader's entries and nothing else: it refuses requests, has
// no consumers, and lets nothing expire. It takes over when its group leads, the store serves and the catalogue is current.
// When it is deposed, its state is ahead of its log, so it builds the state again from checkpoint and log.
//
// For the start of a standalone node see start.go.

// IsLeader reports whether this node leads the shard. It is safe for concurrent use.
func (s *Shard) IsLeader() bool { return !s.following.Load() }

// CheckLeader returns an error with errcode.Unavailable if this node does not lead the shard. It is safe for concurrent use.
func (s *Shard) CheckLeader() error {
	if s.following.Load() {
		return s.errNotLeading()
	}
	return nil
}

// WatchLeadership returns a function that reports whether this node has been a follower of the shard at any time since the call. Both
// are safe for concurrent use.
func (s *Shard) WatchLeadership() (deposed func() bool) {
	before := s.deposals.Load()
	leads := s.IsLeader()
	return func() bool { return !leads || s.deposals.Load() != before }
}

// maxSuccessionKeys is how many keys of moved messages the new leaders of a node keep for Member.Succession. Each takes memory on every node.
const maxSuccessionKeys = 1 << 14

// AfterSuccession calls forget for a number of keys when the former leader's messages for other nodes have arrived or are void: at once,
// unless this node has just taken over. The caller waits for that only while the node keeps too many keys. It is safe for concurrent use.
func (s *Shard) AfterSuccession(keys int, forget func()) {
	end, kept := s.succession.Load(), &s.store.successionKeys
	if end == nil || !time.Now().Before(*end) {
		forget()
		return
	}
	crash.AfterFunc(time.Until(*end), func() {
		kept.Add(-int64(keys))
		forget()
	})
	if kept.Add(int64(keys)) > maxSuccessionKeys {
		syncs.Sleep(time.Until(*end), s.store.Done())
	}
}

func (s *Shard) errNotLeading() error {
	return errcode.Wrap(errcode.Unavailable, fmt.Sprintf("this node does not lead shard %d", s.Number()), raftgroup.ErrNotLeading)
}

// IsDeposed reports whether a request failed because this node does not lead its shard, or ceased to meanwhile.
func IsDeposed(err error) bool {
	return errors.Is(err, raftgroup.ErrNotLeading) || errors.Is(err, raftgroup.ErrUnknownOutcome)
}

// leadership has the methods by which a shard changes between leader and follower.
type leadership struct{ *Shard }

// leading is raftgroup.GroupOptions.Leading.
func (s leadership) leading(elected bool) {
	s.elected = elected
	s.term++
	switch {
	case elected:
		s.awaitCatalogue()
	case s.IsLeader() && (s.Group().Err() == nil || s.Group().HasPeers()): // a standalone node ends with its journal
		s.stepDown()
	}
}

// awaitCatalogue has an elected follower take over when the node's catalogue has all that earlier leaders knew. With an older
// one it would route dead letters by old bindings, and take a new queue or virtual host for a deleted one.
func (s leadership) awaitCatalogue() {
	if !s.elected || !s.serving || s.IsLeader() || s.catchingUp {
		return
	}
	s.catchingUp = true
	term := s.term
	caughtUp := func(_ *Shard, now int64) {
		if s.catchingUp = false; s.term == term {
			s.takeOver(now)
		} else {
			s.awaitCatalogue()
		}
	}
	s.store.Running().Go(func() { // ends when the catalogue is current, or stops
		if s.store.Options.CatchUp() {
			s.Later(caughtUp)
		}
	})
}

// takeOver makes a follower the leader. Wills stay as they are: their clients may be connected to another node.
func (s leadership) takeOver(now int64) {
	s.followHosts()
	s.succession.Store(new(time.Now().Add(s.store.member.Succession())))
	s.following.Store(false)
	s.Replica.Delays.DropIndex()
	s.followFeatureLevel(now)
	s.dropDeleted(now)
	s.beginService(now)
	s.forgetCounts()
	s.restoreReceipts()
	for q := range s.Queues {
		q.takeOver(now)
	}
	s.expireOverdue(now)
	s.planSweep()
	s.holdForFormerLeaders()
	mover(s).announce()
	s.Replica.Clients.ReportLeadership()
}

// takeOver starts the work of a queue whose items come from another leader, which may have delivered them.
func (q *Queue) takeOver(now int64) {
	if !q.active() {
		return
	}
	if v := q.service(); v != nil && v.AwaitsRegistrations() {
		q.Items().OnHold = true
	}
	if q.unconfigured {
		q.reconfigure(now)
	}
	if q.hadConsumer = q.log.Used; q.shard.service == nil || q.Items().LocksAll() { // otherwise the nodes report their deliveries
		q.Items().EndRestore()
	}
	q.expiry.Renew()
	q.serve(now)
}

func (s leadership) follow() {
	s.following.Store(true)
	s.deposals.Add(1)
	mover(s).announce()
}

// stepDown makes the leader a follower. Its pending proposals fail; those that the next leader commits arrive like its own.
func (s leadership) stepDown() {
	s.follow()
	s.endService()
	s.FailAll(raftgroup.ErrUnknownOutcome)
	for q := range s.Queues {
		q.Removal().revokeConsumers()
	}
	if s.Group().Err() != nil || bugs.KeepQueuesWhenDeposed {
		return
	}
	s.Suspend(func() {
		if err := s.rebuild(); err != nil {
			s.store.Logger().Error("cannot rebuild a shard after the loss of its leadership", "shard", s.Number(), "error", err) // its group has ended
		} else {
			s.check.Compare()
		}
	})
}

// A rebuild serves its group again when it has applied rebuildSlice bytes of the log, which is less than a millisecond of work. An entry
// counts as at least minRebuildEntry bytes, because it may have to be read from the disk.
const (
	rebuildSlice    = 64 << 10
	minRebuildEntry = 4 << 10
)

// rebuild builds the state anew from checkpoint and log. The layers above see only the result. The group goes on voting and storing
// entries: a replica that is silent for a second has its node hand over all its leaderships, each of which needs a rebuild.
func (s leadership) rebuild() error {
	step := func() {
		s.Group().CountStep()
		s.ServeGroup()
	}
	s.Replica.Shelve(step)
	replica := s.Replica.DetachedWithSteps(step)
	restore := func(r *raftgroup.CheckpointReader) error {
		c, err := checkpoint.Read(r)
		if err != nil {
			return err
		}
		return replica.Restore(c)
	}
	left := 0
	apply := func(e raftgroup.Entry) {
		replica.Replay(e)
		if left -= max(len(e.Data), minRebuildEntry); left <= 0 {
			left = rebuildSlice
			s.ServeGroup()
		}
	}
	if err := s.Group().Reread(restore, apply); err != nil {
		return err
	}
	rebuilt := replica.Snapshot()().PackInSteps(step)
	s.ServeGroup()
	s.Group().Entries.ResetLive()
	must(s.replace(rebuilt))
	must(s.Replica.Unshelve(rebuilt, step))
	return nil
}

// followHosts gives the data of superseded virtual hosts to their successors, on a follower. If the data is from before the
// deletion, a later entry drops it.
func (s leadership) followHosts() {
	if s.Replica.HasSupersededHosts() {
		s.Group().Entries.ResetLive()
		must(s.replace(s.Replica.Snapshot()().Pack()))
	}
}
