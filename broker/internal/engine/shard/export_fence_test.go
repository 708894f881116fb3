package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// Propose commits records that name no virtual host.
func Propose(s *Shard, records ...record.Record) error { return <-s.send(nil, records...) }

// Rebuild replaces the state of an idle shard like that of a deposed leader.
func Rebuild(s *Shard) (err error) {
	s.Ask(func(s *Shard) { err = s.rebuild() })
	return err
}

// WaitsInRebuild is Rebuild that returns for how many bytes of records a call to the group has waited at most, and how many there were.
func WaitsInRebuild(s *Shard) (longest, total int, err error) {
	before := applyReplayed
	defer func() { applyReplayed = before }()
	applyReplayed = func(r *applier, rec record.Record, data []byte) {
		posted := total
		total += len(data)
		s.PostToGroup(func(*raftgroup.Group) { longest = max(longest, total-posted) })
		before(r, rec, data)
	}
	err = Rebuild(s)
	s.Probe()
	return longest, total, err
}

// WatermarkOf returns the applied watermark of a process.
func WatermarkOf(s *Shard, o sequence.Origin) (w sequence.Watermark) {
	s.Ask(func(s *Shard) { w = s.watermarks.Of(o) })
	return w
}

// Used reports whether the log has a queue as in use.
func Used(q *Queue) (used bool) {
	q.shard.Ask(func(*Shard) { used = q.used })
	return used
}

// FirstUndelivered returns the ID from which on the items of a queue count as never delivered.
func FirstUndelivered(q *Queue) (id uint64) {
	q.shard.Ask(func(*Shard) { id = q.state.MaybeDelivered() })
	return id
}
