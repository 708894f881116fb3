package raftgroup

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// Progress is the position of a replica in its group's log, for monitoring. Checkpoint ≤ Applied ≤ Committed.
type Progress struct {
	Group                                   uint32
	Term                                    uint64
	Checkpoint, Applied, Committed, Written uint64 // indexes
	Segments                                uint64 // of the journal, with entries of the group
	// CommitLatency is the time from handing a recent entry to the journal until it was committed and applied.
	CommitLatency time.Duration
}

// A gauge shows the progress of a group to other goroutines, which need not wait for an owner that is busy or stuck.
type gauge struct {
	// Written by the group's owner. The indexes are stored from the highest to the lowest and loaded the other way round,
	// so that a reader sees them in order.
	written, committed, applied, checkpoint atomic.Uint64
	term, segments                          atomic.Uint64
	latency                                 atomic.Int64

	// Owned by the group's owner, which times one append at a time.
	timed uint64 // index of its last entry; zero for none
	since time.Time
}

// startTiming times an append, unless another one is being timed.
func (m *gauge) startTiming(entries []*raftpb.Entry) {
	if m.timed == 0 && len(entries) > 0 {
		m.timed, m.since = entries[len(entries)-1].GetIndex(), time.Now()
	}
}

// publishProgress updates the group's gauge.
func (g *Group) publishProgress() {
	m, committed := &g.gauge, max(g.log.hard.GetCommit(), g.log.applied)
	update(&m.written, g.log.last)
	update(&m.committed, committed)
	update(&m.applied, g.log.applied)
	update(&m.checkpoint, g.log.checkpoint.Index)
	update(&m.term, g.log.hard.GetTerm())
	update(&m.segments, uint64(len(g.log.shares)))
	if m.timed != 0 && m.timed <= committed {
		m.timed = 0
		m.latency.Store(int64(time.Since(m.since)))
	}
}

// update stores a value if it has changed: a load costs far less than a store.
func update(a *atomic.Uint64, value uint64) {
	if a.Load() != value {
		a.Store(value)
	}
}

// Progress returns the progress of every group as of its last Advance, by ID. Any goroutine may call it.
func (s *Store) Progress() (all []Progress) {
	for id, value := range s.gauges.Range {
		m := value.(*gauge)
		all = append(all, Progress{
			Group: id.(uint32), Term: m.term.Load(), Segments: m.segments.Load(), CommitLatency: time.Duration(m.latency.Load()),
			Checkpoint: m.checkpoint.Load(), Applied: m.applied.Load(), Committed: m.committed.Load(), Written: m.written.Load(),
		})
	}
	slices.SortFunc(all, func(a, b Progress) int { return cmp.Compare(a.Group, b.Group) })
	return all
}

// Steps returns a number that grows while the group's owner works: with each applied entry, each read of the disk, and CountStep.
// Any goroutine may call it.
func (g *Group) Steps() uint64 { return g.log.steps.Load() }

// CountStep records that the owner has finished a piece of work.
func (g *Group) CountStep() { g.log.steps.Add(1) }
