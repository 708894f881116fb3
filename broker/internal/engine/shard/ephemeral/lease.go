package ephemeral

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/stream"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// timeout is how long a client waits for the other members.
const timeout = shardrpc.Timeout

// Fences are the fences that this node's replicas of all shards have applied. No method blocks.
type Fences interface {
	// Fenced reports whether the lease is fenced, and Ended whether its tenure has ended.
	Fenced(visibility.Lease) bool
	Ended(visibility.Lease) bool
}

// Follow opens and closes streams for the tenures that the metadata lists now. A peer stays until this node's replicas have the end of its
// tenure, and with it all that the peer has written to the logs. List must not block, and Follow does not.
func (n *Node) Follow(list func() visibility.Leases, fences Fences) {
	n.following.Lock()
	defer n.following.Unlock()
	if n.closed {
		return
	}
	leases, old, next := list(), n.view.Load(), new(view)
	if own, _ := leases.Of(n.self); own.Lasts() {
		next.tenure = own.Tenure()
	}
	var ended, begun []*Peer
	for _, p := range old.peers {
		if next.tenure == old.tenure && !fences.Ended(p.lease) {
			next.peers = append(next.peers, p)
		} else {
			ended = append(ended, p)
		}
	}
	for _, l := range leases {
		known := slices.ContainsFunc(next.peers, func(p *Peer) bool { return p.lease.Member == l.Member })
		if next.tenure != 0 && l.Member != n.self.Member && !known && !fences.Ended(l) {
			begun = append(begun, n.newPeerLocked(next.tenure, l))
		}
	}
	next.peers = append(next.peers, begun...)
	for _, p := range next.peers {
		p.follow(leases, fences)
	}
	if next.tenure != old.tenure || len(ended)+len(begun) > 0 {
		n.replaceLocked(next, ended, begun)
	}
	n.spreadFencesLocked(leases, fences, len(begun) > 0)
}

// replaceLocked brings a view into force. The snapshots for new peers begin afterwards, so that they miss no change.
func (n *Node) replaceLocked(next *view, ended, begun []*Peer) {
	old := n.view.Swap(next)
	why := stream.ErrPeerEnded
	if next.tenure != old.tenure {
		why = ErrLeaseLost
		n.taken.clear() // the node misses completions while it has no streams
		n.loseObjectsLocked(old.tenure)
	}
	for _, p := range ended {
		n.losses[p.lease.Member] = countedTenure{p.lease.Tenure(), p.Loss()}
		p.close(why)
	}
	for _, p := range begun {
		previous := n.last[p.lease.Member]
		n.last[p.lease.Member] = p
		n.running.Go(func() { p.run(previous) }) // ends when the peer is closed
	}
	n.changed.Broadcast()
	n.running.Go(n.noteCompletion) // ends at once
}

// loseObjectsLocked ends the node's objects of a tenure.
func (n *Node) loseObjectsLocked(tenure uint64) {
	var lost []*Ref
	var loss Loss
	for _, r := range n.listObjects() {
		if r.tenure == tenure {
			lost = append(lost, r)
			loss.add(r, 1)
		}
	}
	n.losses[n.self.Member] = countedTenure{tenure, loss}
	n.running.Go(func() { // ends with the last one
		for _, r := range lost {
			r.object.Yield(true)
		}
	})
}

// Complete reports whether the node has a tenure, and the objects of all other tenures.
func (n *Node) Complete() bool {
	v := n.view.Load()
	return v.tenure != 0 && !slices.ContainsFunc(v.peers, func(p *Peer) bool { return !p.complete.Load() })
}

func (n *Node) noteCompletion() {
	if n.Complete() {
		n.changed.Broadcast()
		n.observer.Completed()
	}
}

// AwaitObjects precedes the use of a new lease. It waits until the node is Complete, has all changes that were made during its absence, and
// has ended its seized objects. It returns early if the tenure ends.
func (n *Node) AwaitObjects(ctx context.Context, l visibility.Lease, stop <-chan struct{}) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var unanswered atomic.Int64
	n.announceReturn(l, &unanswered)
	ready := func() bool {
		return n.Tenure() == 0 || n.Complete() && unanswered.Load() == 0 && n.yielding.Load() == 0
	}
	if !n.changed.Await(ready, ctx.Done(), stop) {
		return errcode.Errorf(errcode.Unavailable, "this node lacks the clean sessions and exclusive queues of another member")
	}
	return nil
}

// A Loss counts the objects of a tenure. It leaves out sessions with a claim in the log, which the shards count.
type Loss struct{ Sessions, Queues int }

func (l *Loss) add(r *Ref, n int) {
	switch {
	case r.kind == kindQueue:
		l.Queues += n
	case r.kind == kindSession && !r.logged.Load():
		l.Sessions += n
	}
}

type countedTenure struct {
	number uint64
	Loss
}

// LossOf returns the objects that have ended with the tenure of a lease, if it is the last one of its member that Follow has seen end.
func (n *Node) LossOf(l visibility.Lease) Loss {
	n.following.Lock()
	defer n.following.Unlock()
	if counted := n.losses[l.Member]; counted.number == l.Tenure() {
		return counted.Loss
	}
	return Loss{}
}

// Close closes the streams, and waits until the proxies have ended.
func (n *Node) Close() {
	n.following.Lock()
	n.closed = true
	for _, p := range n.view.Swap(new(view)).peers {
		p.close(errcode.ErrClosed)
	}
	n.following.Unlock()
	n.running.Wait()
}
