package ephemeral

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/stream"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Peer is the process of another tenure, for as long as that tenure and this node's tenure last. Its methods are safe for concurrent use.
type Peer struct {
	node             *Node
	own              uint64           // this node's tenure
	lease            visibility.Lease // the first of its tenure that this node has seen
	changes, parcels *stream.Stream
	complete         atomic.Bool   // its snapshot has been applied
	ended            chan struct{} // closed when its proxies have ended
	alarms           alarms
	overdraft        atomic.Int64 // see maxOverdraft

	presence presence

	proxying sync.Mutex       // held while a proxy is called
	proxies  map[uint64]proxy // guarded by proxying

	mu       sync.Mutex
	loss     Loss     // guarded by mu; counts the proxies
	progress Progress // guarded by mu; the last that the peer has sent
	told     Progress // guarded by mu; the last that was sent to the peer
	why      error    // guarded by mu; of its end
}

type proxy struct {
	Proxy
	ref *Ref
}

func (n *Node) newPeerLocked(own uint64, l visibility.Lease) *Peer {
	open := func(s replication.Service) *stream.Stream {
		return stream.New(stream.Leases{Own: own, Peer: l.Tenure()}, func(packet []byte) { n.o.Peers.SendPeerMessage(l.Member, s, packet) })
	}
	p := &Peer{
		node: n, own: own, lease: l, changes: open(replication.Changes), parcels: open(replication.Parcels),
		ended: make(chan struct{}), proxies: make(map[uint64]proxy),
	}
	if n.used.Continues == own {
		p.parcels.Renew(n.used.Number)
	}
	return p
}

// Member returns the peer's member number.
func (p *Peer) Member() uint64 { return p.lease.Member }

// IsAmong reports whether the peer is one of some members.
func (p *Peer) IsAmong(members []uint64) bool { return slices.Contains(members, p.lease.Member) }

// AddTo returns some members with the peer among them.
func (p *Peer) AddTo(members []uint64) []uint64 {
	if p.IsAmong(members) {
		return members
	}
	return append(members, p.lease.Member)
}

// Node returns the node whose peer it is.
func (p *Peer) Node() *Node { return p.node }

// Closed returns a channel that is closed when either tenure has ended.
func (p *Peer) Closed() <-chan struct{} { return p.parcels.Closed() }

// Loss returns how many proxies there are of the peer's objects.
func (p *Peer) Loss() Loss {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.loss
}

func (p *Peer) close(why error) {
	p.mu.Lock()
	p.why = why
	p.mu.Unlock()
	p.changes.Close(why)
	p.parcels.Close(why)
}

// run serves both streams until they are closed, and then ends the proxies. An earlier peer of the same member may have proxies of the
// same objects, so those end first.
func (p *Peer) run(previous *Peer) {
	defer close(p.ended)
	if previous != nil {
		<-previous.ended
	}
	var running crash.Group
	running.Go(p.sendSnapshot) // ends with the last object, or with the stream
	running.Go(p.serveParcels) // ends with its stream
	p.changes.Run(p.apply)
	running.Wait()
	p.mu.Lock()
	lost := errors.Is(p.why, stream.ErrPeerEnded)
	p.mu.Unlock()
	p.proxying.Lock()
	defer p.proxying.Unlock()
	for _, proxy := range p.proxies {
		proxy.End(lost)
	}
	p.proxies = nil
}

// snapshotStep is after how many records a snapshot waits for the peer. The changes of clients wait behind no more than that.
const snapshotStep = 1024

// sendSnapshot describes this node's objects.
func (p *Peer) sendSnapshot() {
	pending := 0
	for _, r := range p.node.listObjects() {
		if pending += r.describeTo(p); pending < snapshotStep {
			continue
		}
		drained := make(chan error, 1)
		p.changes.Drain(func(_ []byte, err error) { drained <- err })
		if err := <-drained; err != nil && !errors.Is(err, stream.ErrAway) {
			return
		}
		pending = 0
	}
	p.send(p.node.clock.Load(), &snapshotEnd{})
}

// send sends a record about an object.
func (p *Peer) send(id uint64, r Record) { p.changes.Send(encode(id, r), nil) }

// apply applies a change of the peer.
func (p *Peer) apply(data []byte) (reply []byte) {
	id, record, err := decode(data)
	if err != nil {
		p.node.o.Malformed(p.lease.Member, err)
		return nil
	}
	if r, ok := record.(dependent); ok && !p.node.o.AwaitRevision(p.changes.Closed(), r.needs()) {
		return nil
	}
	switch r := record.(type) {
	case *snapshotEnd:
		p.node.observeID(id)
		p.complete.Store(true)
		p.node.noteCompletion()
	case *Progress:
		p.followProgress(*r)
	case *question:
		p.node.SendCounts()
	case *objection:
		if own := p.node.ref(id); own != nil {
			own.objected.Store(true)
		}
	case *yield:
		if own := p.node.ref(id); own != nil {
			own.yield(false)
		}
	case *resumption:
		p.resume(id)
	case *seizure:
		p.node.followSeizure(id)
	case *fence:
		p.node.followFence(r.member, id)
	case *completion:
		p.node.followCompletion(id, r)
	default:
		p.change(id, record)
	}
	return nil
}

// change applies a record about an object of the peer. One about an unknown object precedes its description, which includes it.
func (p *Peer) change(id uint64, record Record) {
	p.proxying.Lock()
	defer p.proxying.Unlock()
	known, ok := p.proxies[id]
	switch r := record.(type) {
	case *Session:
		if ok {
			p.count(known.ref, -1)
			known.ref.logged.Store(r.Logged)
			p.count(known.ref, 1)
		} else {
			ref := &Ref{ID: id}
			ref.logged.Store(r.Logged)
			p.begin(ref, r)
		}
		p.sendProgress()
	case *Queue, *Seal:
		if !ok {
			p.begin(&Ref{ID: id}, r)
		}
	case *Confirmation:
		if ok {
			known.Apply(record)
			known.ref.decide()
		}
	case *end:
		p.endLocked(id)
	default:
		if ok {
			known.Apply(record)
		}
		switch record.(type) {
		case *Subscriptions, *Owner: // their sender waits
			p.sendProgress()
		}
	}
}

// endLocked ends a proxy, if there is one; proxying is held.
func (p *Peer) endLocked(id uint64) {
	if known, ok := p.proxies[id]; ok {
		delete(p.proxies, id)
		p.count(known.ref, -1)
		known.End(false)
	}
}

func (p *Peer) begin(ref *Ref, first Record) {
	ref.node, ref.home, ref.tenure, ref.kind = p.node, p, p.lease.Tenure(), first.kind()
	p.node.observeID(ref.ID)
	made, objects := p.node.observer.Begin(ref, first)
	if made != nil {
		p.proxies[ref.ID] = proxy{made, ref}
		p.count(ref, 1)
	}
	if objects {
		p.send(ref.ID, &objection{})
	}
}

func (p *Peer) count(r *Ref, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.loss.add(r, n)
}

// sendProgress sends this node's progress, unless the peer has it. It precedes the acknowledgement of the change that was just applied.
func (p *Peer) sendProgress() {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.node.o.Progress()
	if now.EventVersion != p.told.EventVersion || now.Staging != p.told.Staging || !slices.Equal(now.Retained, p.told.Retained) {
		p.told = now
		p.send(0, &now)
	}
}

func (p *Peer) followProgress(next Progress) {
	p.node.o.RaiseEventVersion(next.EventVersion)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.progress = next
}

// Progress yields the progress of this node and of all peers. After Ref.AwaitVisible for a session it covers all that they did before
// they had the session's change.
func (n *Node) Progress(yield func(Progress) bool) {
	if !yield(n.o.Progress()) {
		return
	}
	for _, p := range n.view.Load().peers {
		p.mu.Lock()
		progress := p.progress
		p.mu.Unlock()
		if !yield(progress) {
			return
		}
	}
}
