package client

import (
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
)

// Fenced reports whether this node's replicas of all shards have applied the fence of a lease. It does not block.
func (st *Store) Fenced(l visibility.Lease) bool {
	return !slices.ContainsFunc(st.shards, func(s *Shard) bool { return !s.Replica.Members.Fenced(fenceOf(l)) })
}

// Ended reports whether this node's replicas of all shards have applied the end of a lease's tenure. It does not block.
func (st *Store) Ended(l visibility.Lease) bool {
	return !slices.ContainsFunc(st.shards, func(s *Shard) bool { return !s.Replica.Members.Ended(l.Member, l.Tenure()) })
}

func fenceOf(l visibility.Lease) sequence.Fence {
	return sequence.Fence{Member: l.Member, Lease: l.Number}
}

// losses has the loss of the newest fenced lease of each member.
type losses struct {
	mu       sync.Mutex
	byMember map[uint64]loss // guarded by mu
}

// A loss is the sum of what the fence of a lease has ended in the shards of this node.
type loss struct {
	lease uint64
	visibility.Loss
}

// LossOf returns the consequences of a tenure's end, once its last lease has Ended. They lack those in shards that have skipped the fence by a snapshot.
func (st *Store) LossOf(l visibility.Lease) visibility.Loss {
	st.followEphemerals()
	objects := st.cluster.ephemerals.LossOf(l)
	all := visibility.Loss{Clients: objects.Sessions, Queues: objects.Queues}
	f := &st.cluster.losses
	f.mu.Lock()
	defer f.mu.Unlock()
	if sum := f.byMember[l.Member]; sum.lease == l.Number {
		all.Clients, all.Wills = all.Clients+sum.Clients, sum.Wills
	}
	return all
}

// Fenced adds up the consequences of a fence in a shard.
func (c *cluster) Fenced(s *shard.Shard, fence sequence.Fence, freed []record.Claim) {
	var here visibility.Loss
	for i := range freed {
		if freed[i].Serves {
			here.Clients++
		}
	}
	for sess := range s.Replica.Wills.All() {
		if sess.HasPendingWill() && sess.Server.Load() == fence.Member {
			here.Wills++
		}
	}
	f := &c.losses
	f.mu.Lock()
	defer f.mu.Unlock()
	sum := f.byMember[fence.Member]
	if sum.lease < fence.Lease {
		sum = loss{lease: fence.Lease}
	}
	if sum.lease == fence.Lease {
		sum.Clients, sum.Wills = sum.Clients+here.Clients, sum.Wills+here.Wills
		f.byMember[fence.Member] = sum
	}
}

// FirstOrigin returns the number after which a process of a member numbers its connections. JavaScript has 53 bits for it:
//
//	member, 12 bits | start, 7 bits | connection, 34 bits
func FirstOrigin(member, start uint64) uint64 {
	return member%(1<<12)<<41 | start%(1<<7)<<34
}
