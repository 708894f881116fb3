package shard

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/compaction"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

const compactionInterval = time.Second

// newCompactor returns the compactor for the logs of the shards and of the metadata.
func (st *Store) newCompactor() *compaction.Compactor {
	groups := []compaction.Owner{st.options.Metadata}
	for _, s := range st.shards {
		groups = append(groups, s.AskGroup)
	}
	return compaction.New(compaction.Options{
		Journal: st.Journal(), Log: st.Groups(), Groups: groups, Logger: st.Logger(),
		SegmentBytes: func() int64 { return st.Configuration().Storage.SegmentBytes },
	})
}

// compactLoop frees disk space and removes expired retained messages. It ends when the store stops.
func (st *Store) compactLoop() {
	tick := time.NewTicker(compactionInterval)
	defer tick.Stop()
	for {
		select {
		case <-st.Done():
			return
		case <-tick.C:
		}
		if st.forwarding != nil {
			tick.Reset(st.checkpointInterval())
		}
		st.expireRetained()
		if st.MayCompact() {
			st.compactor.Run()
		}
	}
}

// checkpointInterval returns how soon a member of a cluster compacts again. A new member waits for a checkpoint of each group.
func (st *Store) checkpointInterval() time.Duration {
	if v := st.forwarding.node.View(); v.Adding() {
		return raftgroup.TickInterval
	}
	return compactionInterval
}

// groupOptions returns the options of the shard's group.
func (s *Shard) groupOptions() raftgroup.GroupOptions {
	o := s.store.GroupOptions(uint32(s.number+1), s)
	o.Leading, o.LazyCommit = s.leading, true
	o.Bodies = raftgroup.Bodies{Length: record.Length, Repaired: s.repaired, Each: func(first, last uint64, fn func(index uint64, at uint32, bytes int64)) {
		s.eachLive(first, last, func(ref queue.Ref) { fn(ref.Index, ref.At, int64(ref.Share)) })
	}}
	return o
}

// eachLive calls fn for every reference of the shard to entries from first to last.
func (s *Shard) eachLive(first, last uint64, fn func(queue.Ref)) {
	for _, q := range s.queues {
		q.eachRef(first, last, fn)
	}
	within := func(ref queue.Ref) {
		if ref.Index >= first && ref.Index <= last {
			fn(ref)
		}
	}
	s.eachPrepared(func(q *Queue, ref queue.Ref) {
		if !q.closed {
			within(ref)
		}
	})
	s.eachRetained(func(_ *Host, _ string, ref queue.Ref) { within(ref) })
	s.eachDelayed(func(d delayed) { within(d.ref) })
}

// eachPrepared calls fn for the references of unresolved transactions to messages, also in queues that are gone.
func (s *Shard) eachPrepared(fn func(*Queue, queue.Ref)) {
	for _, p := range s.prepared {
		for i := range p.enqueues {
			if f := &p.enqueues[i]; f.item.Durable {
				fn(f.queue, f.item.Ref)
			}
		}
		for _, g := range p.settled {
			if g.item.Durable {
				fn(g.queue, g.item.Ref)
			}
		}
	}
}
