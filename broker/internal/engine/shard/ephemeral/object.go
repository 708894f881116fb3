package ephemeral

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// An Object is a session, a queue or a seal on its home.
type Object interface {
	// Describe sends the records from which a peer makes a proxy in the present state: its first record, and its changes.
	Describe(send func(Record))
	// Counts returns the present counts of the object's queue. It must not wait.
	Counts() Counts
	// Yield asks the object to end, because another node wants its name or, with lost, because it was seized or its tenure has ended. A session must not
	// call its Ref meanwhile.
	Yield(lost bool)
}

// A Proxy is an Object on another node than its home. One goroutine calls it.
type Proxy interface {
	// Apply applies a change, which may be a repetition.
	Apply(r Record)
	// End ends the proxy. Lost means that the tenure of its home has ended.
	End(lost bool)
}

// A Ref is the identity of an ephemeral object in the cluster, on its home or in a proxy. Its methods are safe for concurrent use.
type Ref struct {
	// ID is unique in the cluster, and above the ids of all objects that the home knew of when this one began.
	ID uint64

	node     *Node
	tenure   uint64
	home     *Peer       // nil on the home
	object   Object      // nil in a proxy
	kind     kind        // of its first record
	logged   atomic.Bool // see Session.Logged
	objected atomic.Bool
	decided  atomic.Bool // see AwaitDecision
	counted  atomic.Bool // the object is in Node.counted

	mu        sync.Mutex // held while a record about the object is sent
	announced bool       // guarded by mu; between Begin and End
}

// memberBits is how many low bits of an id are the home's member number.
const memberBits = 12

// NewRef returns the identity for a new object of a tenure. Begin follows.
func (n *Node) NewRef(tenure uint64) *Ref {
	for {
		seen := n.clock.Load()
		id := (seen>>memberBits+1)<<memberBits | n.self.Member%(1<<memberBits)
		if n.clock.CompareAndSwap(seen, id) {
			return &Ref{ID: id, node: n, tenure: tenure}
		}
	}
}

// observeID raises the clock to an id of another node.
func (n *Node) observeID(id uint64) {
	for seen := n.clock.Load(); seen < id && !n.clock.CompareAndSwap(seen, id); {
		seen = n.clock.Load()
	}
}

// Begin announces an object by its first record: a *Session, a *Queue or a *Seal. End must follow.
func (r *Ref) Begin(o Object, first Record) {
	r.kind, r.object = first.kind(), o
	r.mu.Lock()
	defer r.mu.Unlock()
	r.announced = true
	r.node.mu.Lock()
	r.node.objects[r.ID] = r
	r.node.mu.Unlock()
	r.counted.Store(false) // SendCounts may have missed the object
	r.sendLocked(first)
}

// Announce sends a change that the caller has made to the object. It does not block. The receiver may be nil.
func (r *Ref) Announce(change Record) {
	if r != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.sendLocked(change)
	}
}

func (r *Ref) sendLocked(change Record) {
	if v := r.node.view.Load(); r.announced && v.tenure == r.tenure {
		v.broadcast(r.ID, change)
	}
}

// End has the proxies end. It does not block, and is idempotent. It does nothing for nil, and in a proxy only ends AwaitDecision.
func (r *Ref) End() {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.decide(); r.IsProxy() {
		return
	}
	if r.kind == kindSession {
		for _, p := range r.node.view.Load().peers {
			p.sendProgress() // the client's next connection may be there
		}
	}
	r.sendLocked(&end{})
	r.announced = false
	r.node.mu.Lock()
	delete(r.node.objects, r.ID)
	r.node.mu.Unlock()
}

// AwaitVisible waits until the holders of all leases have applied the object's changes. It fails with errcode.Unavailable when ctx
// ends, after shardrpc.Timeout, or if the object's tenure has ended. It returns at once for nil.
func (r *Ref) AwaitVisible(ctx context.Context) error {
	if r == nil {
		return nil
	}
	v := r.node.view.Load()
	if v.tenure != r.tenure || v.tenure == 0 {
		return ErrLeaseLost
	}
	return r.node.await(ctx, v)
}

// Objected reports, after AwaitVisible, whether a peer has objected to the object's name; see Observer.Begin.
func (r *Ref) Objected() bool { return r.objected.Load() }

// Confirm announces that a queue has won its name: it is visible, and has met no rival with a higher id. It does not block.
func (r *Ref) Confirm() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sendLocked(&Confirmation{})
	r.decide()
}

func (r *Ref) decide() {
	if r.kind == kindQueue && !r.decided.Swap(true) {
		r.node.decided.Broadcast()
	}
}

// AwaitDecision waits until a queue is confirmed or has ended, on its home or in a proxy, or its home is away. It fails with
// errcode.Unavailable when ctx ends, or after shardrpc.Timeout.
func (r *Ref) AwaitDecision(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if !r.node.decided.Await(func() bool { return r.decided.Load() || r.Home().Away() }, ctx.Done(), nil) {
		return errNotVisible
	}
	return nil
}

// Logged returns Session.Logged.
func (r *Ref) Logged() bool { return r.logged.Load() }

// SetLogged sets Logged on the home, which then announces its Session again.
func (r *Ref) SetLogged() { r.logged.Store(true) }

// IsProxy reports whether another node has the object. It is false for nil.
func (r *Ref) IsProxy() bool { return r != nil && r.home != nil }

// Home returns the peer that has the object; nil on the home itself, and for nil.
func (r *Ref) Home() *Peer {
	if r == nil {
		return nil
	}
	return r.home
}

// AskToYield asks the home of a proxy to end the object. It returns a channel that is closed if the home is away or goes away, and
// will not answer.
func (r *Ref) AskToYield() (away <-chan struct{}) {
	r.home.send(r.ID, &yield{})
	return r.home.changes.Away()
}

// yield passes a peer's request on to a session. No request reaches the session after End has returned.
func (r *Ref) yield(lost bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.announced && r.kind == kindSession {
		r.object.Yield(lost)
	}
}

// Object returns this node's object with an id; nil if it has ended.
func (n *Node) Object(id uint64) Object {
	if r := n.ref(id); r != nil {
		return r.object
	}
	return nil
}

func (n *Node) ref(id uint64) *Ref {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.objects[id]
}

func (n *Node) listObjects() []*Ref {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return slices.AppendSeq(make([]*Ref, 0, len(n.objects)), maps.Values(n.objects))
}

// describeTo sends a new peer the object, unless it has ended. A change is either part of the description, or announced behind it.
func (r *Ref) describeTo(p *Peer) (records int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.announced && r.tenure == p.own {
		r.object.Describe(func(record Record) { p.send(r.ID, record); records++ })
		if r.decided.Load() {
			p.send(r.ID, &Confirmation{})
		}
		p.send(r.ID, new(r.object.Counts()))
	}
	return records
}

// NoteCounts has the peers get the object's counts with the next SendCounts. The receiver may be nil.
func (r *Ref) NoteCounts() {
	if r == nil || r.counted.Load() || r.counted.Swap(true) {
		return
	}
	r.node.mu.Lock()
	defer r.node.mu.Unlock()
	r.node.counted = append(r.node.counted, r.ID)
}

// SendCounts sends the counts that have changed. It is called about once a second.
func (n *Node) SendCounts() {
	n.mu.Lock()
	changed := n.counted
	n.counted = nil
	n.mu.Unlock()
	for _, id := range changed {
		r := n.ref(id)
		if r == nil {
			continue
		}
		r.counted.Store(false)
		r.mu.Lock()
		if r.announced && len(n.view.Load().peers) > 0 {
			r.sendLocked(new(r.object.Counts()))
		}
		r.mu.Unlock()
	}
}
