package ephemeral

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/stream"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
)

// A peer is away while this node's replicas have the fence of its newest lease. Its proxies stay, and both streams keep their records:
//
//   - Messages for its objects wait for its return, and so do their confirmations. Changes do not wait.
//   - A client that wants the name of one of its objects seizes the object. Every node then ends the proxy, and tells the home.
//   - Its own messages are not taken. After its return it sends them again under its new lease, without the messages of lost claims.
//   - A node that returns sends each peer a resumption. The peer waits for the node again from then on, and its acknowledgement
//     follows all changes, completions and seizures that have not waited. The node uses its lease only after these acknowledgements.
//
// A node that returns waits also for the peers that are away themselves, since they may have made changes during its absence.

// presence is whether a peer is away.
type presence struct {
	mu    sync.Mutex  // held while away changes, and while an object is seized
	lease uint64      // guarded by mu; the newest of the peer's tenure
	away  atomic.Bool // set under mu
}

// absenceStep is by how much an absence raises the ids of new objects. The home may have begun objects of which this node has yet
// to learn, and those must not outrank a queue that gets their name meanwhile.
const absenceStep = 1 << (memberBits + 20)

// Away reports whether the peer is away. The receiver may be nil.
func (p *Peer) Away() bool { return p != nil && p.presence.away.Load() }

// AnyAway reports whether a peer is away.
func (n *Node) AnyAway() bool { return slices.ContainsFunc(n.view.Load().peers, (*Peer).Away) }

// Departure returns a channel that is closed when the peer is away, or either tenure has ended.
func (p *Peer) Departure() <-chan struct{} { return p.parcels.Away() }

// Return returns a channel that is closed when the peer returns, or either tenure ends; nil unless the peer is away.
func (p *Peer) Return() <-chan struct{} { return p.parcels.Return() }

// AwaitAbsence waits until one of some peers is away. It returns false if ended is closed before.
func (n *Node) AwaitAbsence(among []*Peer, ended <-chan struct{}) bool {
	return n.decided.Await(func() bool { return slices.ContainsFunc(among, (*Peer).Away) }, ended, nil)
}

// follow finds out whether the peer is away.
func (p *Peer) follow(leases visibility.Leases, fences Fences) {
	p.presence.mu.Lock()
	defer p.presence.mu.Unlock()
	newest := p.lease
	newest.Number = max(newest.Number, p.presence.lease)
	if listed, _ := leases.Of(newest.Process); listed.Tenure() == p.lease.Tenure() {
		newest.Number = max(newest.Number, listed.Number)
	}
	p.setPresenceLocked(newest.Number, fences.Fenced(newest) && (p.Away() || !fences.Ended(p.lease)))
}

// resume takes the new lease of the peer, which this node's metadata may lack.
func (p *Peer) resume(lease uint64) {
	p.presence.mu.Lock()
	defer p.presence.mu.Unlock()
	if lease > p.presence.lease {
		p.setPresenceLocked(lease, false)
	}
}

func (p *Peer) setPresenceLocked(lease uint64, away bool) {
	before := p.presence.lease
	p.presence.lease = lease
	if lease == before && away == p.Away() {
		return
	}
	if away {
		p.node.clock.Add(absenceStep)
	}
	p.presence.away.Store(away)
	if away { // only follow sets that, which ends before Close
		p.node.running.Go(p.endSeals) // ends with the last proxy
	}
	p.changes.SetAway(away)
	p.parcels.SetAway(away)
	p.acceptLocked()
	p.node.decided.Broadcast()
}

// acceptLocked has the stream of messages take the packets of the peer's newest lease, unless any node is known to have its fence.
func (p *Peer) acceptLocked() {
	lease := p.presence.lease
	if p.Away() || !p.node.fencing.admits(p.lease.Member, lease) {
		lease = 0
	}
	p.parcels.Accept(lease)
}

// Seize ends the proxy of an object on all nodes if its home is away, and reports whether it has. The home ends the object before it
// serves again. The receiver may be nil, or this node's own object.
func (r *Ref) Seize(ctx context.Context) (bool, error) {
	if !r.Home().Away() || !r.home.seize(r.ID) {
		return false, nil
	}
	r.home.end(r.ID)
	return true, r.node.await(ctx, r.node.view.Load())
}

// seize announces a seizure, unless the peer has returned.
func (p *Peer) seize(id uint64) bool {
	p.presence.mu.Lock()
	defer p.presence.mu.Unlock()
	if p.Away() {
		p.node.view.Load().broadcast(id, &seizure{})
	}
	return p.Away()
}

// end ends a proxy, and reports whether there was one.
func (p *Peer) end(id uint64) bool {
	p.proxying.Lock()
	defer p.proxying.Unlock()
	_, exists := p.proxies[id]
	p.endLocked(id)
	return exists
}

// followSeizure ends an object or its proxy. The home is told again, because the node that has seized the object may end before the
// home returns.
func (n *Node) followSeizure(id uint64) {
	switch own := n.ref(id); {
	case own == nil:
		for _, p := range n.view.Load().peers {
			if p.end(id) {
				p.send(id, &seizure{})
			}
		}
	case own.kind == kindSession:
		own.yield(true)
	default:
		n.yielding.Add(1)
		n.running.Go(func() { // ends when the queue's consumers are cancelled
			own.object.Yield(true)
			n.yielding.Add(-1)
			n.changed.Broadcast()
		})
	}
}

// announceCompletion tells all peers of keys that this peer must remove, unless it has returned.
func (p *Peer) announceCompletion(keys []record.DedupKey) bool {
	p.presence.mu.Lock()
	defer p.presence.mu.Unlock()
	if p.Away() {
		p.node.view.Load().broadcast(p.presence.lease, &completion{member: p.lease.Member, keys: keys})
	}
	return p.Away()
}

// followCompletion removes the keys of a completion, or passes it on to its member, because its first sender may end before the member
// returns. A member that uses a later lease has had the completion, and its keys may stand for later messages.
func (n *Node) followCompletion(lapsed uint64, c *completion) {
	if c.member != n.self.Member {
		for _, p := range n.view.Load().peers {
			if p.lease.Member == c.member {
				p.send(lapsed, c)
			}
		}
		return
	}
	n.following.Lock()
	defer n.following.Unlock()
	if max(n.Tenure(), n.used.Number) > lapsed {
		return
	}
	for _, key := range c.keys {
		n.taken.Remove(key)
	}
}

// endSeals ends the seals of a peer that is away. Their deletions cannot take effect after the fence, and they would refuse publishers.
func (p *Peer) endSeals() {
	p.proxying.Lock()
	defer p.proxying.Unlock()
	for id, known := range p.proxies {
		if known.ref.kind == kindSeal && p.Away() {
			p.endLocked(id)
		}
	}
}

// announceReturn sends all peers a resumption, if a lease continues a tenure, and counts the answers that are still to come. If a peer
// ends without an answer, the others are asked again: it may have given them a seizure or a completion after their answers.
func (n *Node) announceReturn(l visibility.Lease, unanswered *atomic.Int64) {
	v := n.view.Load()
	if l.Continues == 0 || l.Continues != v.tenure {
		return
	}
	unanswered.Add(int64(len(v.peers)))
	for _, p := range v.peers {
		p.changes.Send(encode(l.Number, &resumption{}), func(_ []byte, err error) {
			if errors.Is(err, stream.ErrPeerEnded) {
				n.announceReturn(l, unanswered)
			}
			unanswered.Add(-1)
			n.changed.Broadcast()
		})
	}
}

// Renew has the node send its messages under a lease that continues its tenure. The claims must know by then whether they are lost.
// It does nothing for zero, and for the first lease of a tenure.
func (n *Node) Renew(lease, tenure uint64) {
	if lease == 0 || lease == tenure {
		return
	}
	n.following.Lock()
	defer n.following.Unlock()
	n.used = visibility.Lease{Number: lease, Continues: tenure}
	for _, p := range n.view.Load().peers {
		if p.own == tenure {
			p.parcels.Renew(lease)
		}
	}
}
