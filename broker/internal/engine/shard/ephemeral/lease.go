package ephemeral

import (
	"context"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/stream"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// timeout is how long a client waits for the other members.
const timeout = shardrpc.Timeout

// Follow opens and closes streams for the leases that the metadata lists now. A peer stays until this node's replicas have the fence of its
// lease, and with it all that the peer has written to the logs. Neither function may block, and neither does Follow.
func (n *Node) Follow(list func() visibility.Leases, fenced func(visibility.Lease) bool) {
	n.following.Lock()
	defer n.following.Unlock()
	if n.closed {
		return
	}
	leases, old, next := list(), n.view.Load(), new(view)
	if own, _ := leases.Of(n.self); own.State == visibility.Held {
		next.lease = own.Number
	}
	var ended, begun []*Peer
	for _, p := range old.peers {
		if next.lease == old.lease && !fenced(p.lease) {
			next.peers = append(next.peers, p)
		} else {
			ended = append(ended, p)
		}
	}
	for _, l := range leases {
		known := slices.ContainsFunc(next.peers, func(p *Peer) bool { return p.lease.Member == l.Member })
		if next.lease != 0 && l.Member != n.self.Member && !known && !fenced(l) {
			begun = append(begun, n.newPeer(next.lease, l))
		}
	}
	if next.peers = append(next.peers, begun...); next.lease != old.lease || len(ended)+len(begun) > 0 {
		n.replaceLocked(next, ended, begun)
	}
}

// replaceLocked brings a view into force. The snapshots for new peers begin afterwards, so that they miss no change.
func (n *Node) replaceLocked(next *view, ended, begun []*Peer) {
	old := n.view.Swap(next)
	why := stream.ErrPeerEnded
	if next.lease != old.lease {
		why = ErrLeaseLost
		n.taken.clear() // the node misses completions while it has no streams
		n.loseObjectsLocked(old.lease)
	}
	for _, p := range ended {
		n.losses[p.lease.Member] = countedLease{p.lease.Number, p.Loss()}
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

// loseObjectsLocked ends the node's objects of a lease.
func (n *Node) loseObjectsLocked(lease uint64) {
	var lost []*Ref
	var loss Loss
	for _, r := range n.listObjects() {
		if r.lease == lease {
			lost = append(lost, r)
			loss.add(r, 1)
		}
	}
	n.losses[n.self.Member] = countedLease{lease, loss}
	n.running.Go(func() { // ends with the last one
		for _, r := range lost {
			r.object.Yield(true)
		}
	})
}

// Complete reports whether the node has a lease, and the objects of all other holders.
func (n *Node) Complete() bool {
	v := n.view.Load()
	return v.lease != 0 && !slices.ContainsFunc(v.peers, func(p *Peer) bool { return !p.complete.Load() })
}

func (n *Node) noteCompletion() {
	if n.Complete() {
		n.changed.Broadcast()
		n.observer.Completed()
	}
}

// AwaitSnapshots waits until the node is Complete, if it has a lease.
func (n *Node) AwaitSnapshots(ctx context.Context, stop <-chan struct{}) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if !n.changed.Await(func() bool { return n.Lease() == 0 || n.Complete() }, ctx.Done(), stop) {
		return errcode.Errorf(errcode.Unavailable, "this node lacks the clean sessions and exclusive queues of another member")
	}
	return nil
}

// A Loss counts the objects of a lease. It leaves out sessions with a claim in the log, which the shards count.
type Loss struct{ Sessions, Queues int }

func (l *Loss) add(r *Ref, n int) {
	switch {
	case r.kind == kindQueue:
		l.Queues += n
	case r.kind == kindSession && !r.logged.Load():
		l.Sessions += n
	}
}

type countedLease struct {
	number uint64
	Loss
}

// LossOf returns the objects that have ended with a lease, if it is the last one of its member that Follow has seen end.
func (n *Node) LossOf(l visibility.Lease) Loss {
	n.following.Lock()
	defer n.following.Unlock()
	if counted := n.losses[l.Member]; counted.number == l.Number {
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
