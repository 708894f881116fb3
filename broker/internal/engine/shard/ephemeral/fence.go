package ephemeral

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/stream"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// Parcels and completions pass no log, so the fence of a lease stops them only at the nodes whose replicas have it. A node whose replicas lag
// would take a late parcel after the parcels from the client's next node. So each node tells its peers of the fences that it has, and
// continues a client only when they have acknowledged that. A peer that is away gets the record before it takes messages again.

// fencing has the leases whose messages the node takes no more.
type fencing struct {
	own       map[uint64]uint64 // guarded by Node.following; by member, the lowest lease that this node's replicas have not fenced
	told      bool              // guarded by Node.following; the peers are told of own
	spreading atomic.Int32      // how many announcements are not acknowledged

	mu    sync.Mutex
	heard map[uint64]uint64 // guarded by mu; like own, from the peers
}

// admits reports whether no peer has reported the fence of a member's lease.
func (f *fencing) admits(member, lease uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return lease >= f.heard[member]
}

func (f *fencing) hear(member, lowest uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.heard == nil {
		f.heard = make(map[uint64]uint64)
	}
	f.heard[member] = max(f.heard[member], lowest)
}

// follow takes the fences of this node's replicas, and reports whether there is a new one. A member's lease implies the fences of its
// earlier leases.
func (f *fencing) follow(leases visibility.Leases, fences Fences) (isNew bool) {
	if f.own == nil {
		f.own = make(map[uint64]uint64)
	}
	for _, l := range leases {
		lowest := l.Number
		if fences.Fenced(l) {
			lowest++
		}
		if lowest > f.own[l.Member] {
			f.own[l.Member], isNew = lowest, true
		}
	}
	return isNew
}

// spreadFencesLocked ends Follow. It tells the peers of this node's fences, if there are new fences or new peers.
func (n *Node) spreadFencesLocked(leases visibility.Leases, fences Fences, hasNewPeers bool) {
	f, v := &n.fencing, n.view.Load()
	if isNew := f.follow(leases, fences); !isNew && !hasNewPeers && f.told || n.o.FeatureLevel() < feature.Fates {
		return
	}
	f.told = true
	for member, lowest := range f.own {
		v.broadcast(lowest, &fence{member: member})
	}
	f.spreading.Add(1)
	last := maps.Clone(n.last)
	n.running.Go(func() { // ends when the streams have applied the packets that they are handling
		for _, p := range last {
			p.parcels.AwaitAccept()
		}
		v.afterAll(func(p *Peer, done stream.Done) { p.changes.Drain(done) }, func(error) {
			f.spreading.Add(-1)
			n.changed.Broadcast()
		})
	})
}

// followFence stops taking the messages of a member's leases below a number.
func (n *Node) followFence(member, lowest uint64) {
	n.following.Lock()
	n.fencing.hear(member, lowest)
	p := n.last[member]
	n.following.Unlock()
	if p == nil {
		return
	}
	p.presence.mu.Lock()
	p.acceptLocked()
	p.presence.mu.Unlock()
	p.parcels.AwaitAccept()
}

// AwaitFences waits until no node takes the messages of the leases that were fenced at the last Follow.
func (n *Node) AwaitFences(ctx context.Context, stop <-chan struct{}) error {
	if !n.changed.Await(func() bool { return n.fencing.spreading.Load() == 0 }, ctx.Done(), stop) {
		return errcode.Errorf(errcode.Unavailable, "not all members have learnt of a lost lease: check the members and their links")
	}
	return nil
}
