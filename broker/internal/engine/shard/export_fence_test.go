package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// Propose commits records that name no virtual host.
func Propose(s *Shard, records ...record.Record) error { return <-s.Send(&RecordOp{Records: records}) }

// Rebuild replaces the state of an idle shard like that of a deposed leader.
func Rebuild(s *Shard) (err error) {
	s.Ask(func(s *Shard) { err = leadership{s}.rebuild() })
	return err
}

// WaitsInRebuild is Rebuild that returns for how many bytes of records a call to the group has waited at most, and how many there were.
func WaitsInRebuild(s *Shard) (longest, total int, err error) {
	defer func() { state.BeforeReplay = nil }()
	state.BeforeReplay = func(data []byte) {
		posted := total
		total += len(data)
		s.PostToGroup(func(*raftgroup.Group) { longest = max(longest, total-posted) })
	}
	err = Rebuild(s)
	s.Probe()
	return longest, total, err
}

// WatermarkOf returns the applied watermark of a process.
func WatermarkOf(s *Shard, o sequence.Origin) (w sequence.Watermark) {
	s.Ask(func(s *Shard) { w = s.Replica.Members.Watermarks.Of(o) })
	return w
}

// Used reports whether the log has a queue as in use.
func Used(q *Queue) (used bool) {
	q.shard.Ask(func(*Shard) { used = q.log.Used })
	return used
}

// FirstUndelivered returns the ID from which on the items of a queue count as never delivered.
func FirstUndelivered(q *Queue) (id uint64) {
	q.shard.Ask(func(*Shard) { id = q.Items().MaybeDelivered })
	return id
}

// WatchRebuild is Rebuild that calls a function whenever the shard serves its group.
func WatchRebuild(s *Shard, watch func()) (err error) {
	over := false
	var again func(*raftgroup.Group)
	again = func(*raftgroup.Group) {
		if !over {
			watch()
			s.PostToGroup(again)
		}
	}
	s.Ask(func(s *Shard) {
		s.PostToGroup(again)
		err, over = leadership{s}.rebuild(), true
	})
	return err
}
