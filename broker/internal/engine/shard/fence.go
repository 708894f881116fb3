package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
)

// Fenced reports whether this node's replicas of all shards have applied the fence of a lease. It does not block.
func (st *Store) Fenced(l visibility.Lease) bool {
	for _, s := range st.shards {
		if !s.fences.Load().Fenced(sequence.Fence{Member: l.Member, Lease: l.Number}) {
			return false
		}
	}
	return true
}

// publishFences shows the applied fences to other goroutines.
func (s *Shard) publishFences() { s.fences.Store(new(s.watermarks.Clone())) }

// A loss is the sum of what the fence of a lease has ended in the shards of this node.
type loss struct {
	lease uint64
	visibility.Loss
}

// LossOf returns the consequences of a lease's end, once it is Fenced. They lack those in shards that have skipped the fence by a snapshot.
func (st *Store) LossOf(l visibility.Lease) visibility.Loss {
	f := st.forwarding
	f.mu.Lock()
	defer f.mu.Unlock()
	if sum := f.losses[l.Member]; sum.lease == l.Number {
		return sum.Loss
	}
	return visibility.Loss{}
}

// countLoss adds the consequences of a fence in this shard, before the observers learn of the claims that it has freed.
func (s *Shard) countLoss(fence sequence.Fence, freed []record.Claim) {
	f := s.store.forwarding
	if f == nil || s.recovering() {
		return
	}
	var here visibility.Loss
	for i := range freed {
		if freed[i].Serves {
			here.Clients++
		}
	}
	for sess := range s.wills {
		if sess.WillPending() && sess.Holder() == fence.Member {
			here.Wills++
		}
	}
	for _, q := range s.queues {
		if q.Exclusive() && q.exclusive>>memberShift == fence.Member%maxOriginMembers {
			here.ExclusiveQueues++
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	sum := f.losses[fence.Member]
	if sum.lease < fence.Lease {
		sum = loss{lease: fence.Lease}
	}
	if sum.lease == fence.Lease {
		sum.Clients, sum.Wills, sum.ExclusiveQueues = sum.Clients+here.Clients, sum.Wills+here.Wills, sum.ExclusiveQueues+here.ExclusiveQueues
		f.losses[fence.Member] = sum
	}
}

const memberShift, maxOriginMembers = 41, 1 << 12

// FirstOrigin returns the number after which a process of a member numbers its connections. JavaScript has 53 bits for it:
//
//	member, 12 bits | start, 7 bits | connection, 34 bits
func FirstOrigin(member, start uint64) uint64 {
	return member%maxOriginMembers<<memberShift | start%(1<<7)<<34
}
