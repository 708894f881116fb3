// Package metarpc brings the changes of the metadata from any member of a cluster to its leader, and makes each take effect at
// most once. The hub calls it. A declaration that took effect twice could undo another client's deletion.
//
// A call is for one term. Its caller sends it again and again, and the leader of that term makes it once and keeps the response
// (server.go). When a later leader reports, the caller installs what that one began with. If the call has taken effect, its receipt is
// among those entries; otherwise it never will, and the caller makes a new one.
//
// The alternative is to keep the responses in the replicated state. That would also cover a caller that gets a snapshot in place of the
// entries, which now fails with an unknown outcome; but it needs a section of the checkpoint, and a way to forget them.
package metarpc

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata/liveness"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/object"
)

const (
	// maxCalls is how many calls of a process are under way. Further ones wait.
	maxCalls = 256
	// maxBody is the size of the largest request or response, in bytes.
	maxBody = 64 << 20
	// The time after which a call is sent again doubles from minResend to maxResend.
	minResend = 2 * raftgroup.TickInterval
	maxResend = 2 * time.Second
)

// Options of New.
type Options struct {
	Peers    *replication.Node
	Metadata *metadata.Store
	Keeper   *liveness.Keeper
	// AwaitDropped waits until no shard has data under the names of virtual hosts that the catalogue lacks.
	AwaitDropped func(ctx context.Context, hosts []string) error
	Closing      <-chan struct{} // closed when the broker begins to stop; ends all calls
}

// A Relay makes the calls of one process, and serves those of all while it leads. Its methods are safe for concurrent use.
type Relay struct {
	o      Options
	self   replication.Process
	slots  chan struct{} // one for each call under way
	server server

	mu      sync.Mutex
	last    uint64           // guarded by mu; the number of the newest call
	pending map[uint64]*call // guarded by mu
}

// A call is one attempt to have a request made.
type call struct {
	header
	responses chan []byte // has room for one

	// Guarded by Relay.mu.
	receipt  *metadata.Receipt
	obscured bool // a snapshot has replaced entries, one of which may have had its receipt
}

// New returns a relay. The store of the metadata must call HandleReceipt and HandleSnapshot.
func New(o Options) *Relay {
	r := &Relay{o: o, self: o.Peers.Self(), slots: make(chan struct{}, maxCalls), pending: make(map[uint64]*call)}
	r.server = server{metadata: o.Metadata, send: r.send, callers: make(map[uint64]*caller)}
	o.Peers.Handle(replication.Calls, r.receive)
	return r
}

// Close waits for the calls that this node serves. The store of the metadata has stopped.
func (r *Relay) Close() { r.server.close() }

// Apply has the leader apply a request. It returns the results, and the revision that they depend on. It needs a lease, and fails
// with errcode.Unavailable when ctx ends, which must have a deadline.
func (r *Relay) Apply(ctx context.Context, q metadata.Request) (results []object.Result, revision uint64, err error) {
	answer, err := r.do(ctx, request{Apply: &q})
	if err == nil && len(answer.Results) != len(q.Changes) {
		err = errMalformed
	}
	return answer.Results, answer.Revision, err
}

// WantMembers has the leader store the wanted members. It needs no lease, which a cluster may lack until its members change.
func (r *Relay) WantMembers(ctx context.Context, voterSlots []membership.VoterSlot) error {
	_, err := r.do(ctx, request{Members: voterSlots})
	return err
}

var (
	errMalformed = errcode.Errorf(errcode.Unavailable, "a message to or from the leader of the metadata is malformed: run the same version on all members")
	errBusy      = errcode.Errorf(errcode.Unavailable, "%d changes of the metadata wait on this node, and nothing was changed: try again", maxCalls)
	errBehind    = errcode.Errorf(errcode.Unavailable, "this node's copy of the catalogue is behind, and nothing was changed: try again, or use another node")
	errNewLease  = errcode.Errorf(errcode.Unavailable, "this node has lost its lease since it checked the condition, and nothing was changed: try again")
	errObscured  = errcode.Errorf(errcode.Unavailable, "this node fell behind during a change of the leader, and the change may or may not have taken effect: try again")
)

// errNoAnswer returns the error of a call that has timed out. It blames the quorum only if heartbeats are missing.
func (r *Relay) errNoAnswer(what string) error {
	switch v := r.o.Peers.View(); {
	case v.Stalls(r.o.Peers.Self().Member):
		return errcode.Errorf(errcode.Unavailable, "%s: this node waits for its disk or for a processor; use another node", what)
	case !v.MajorityResponds():
		return errcode.Errorf(errcode.Unavailable, "%s: this node hears no majority of the members; they are down, cut off or overloaded", what)
	}
	return errcode.Errorf(errcode.Unavailable, "%s: a majority of the members responds; try again, or see their logs", what)
}

func (r *Relay) errSilent() error {
	return r.errNoAnswer("the leader of the metadata does not respond, and the change may or may not take effect")
}

// do makes calls until one has an outcome.
func (r *Relay) do(ctx context.Context, q request) (response, error) {
	body, err := json.Marshal(q)
	if err != nil {
		return response{}, errcode.Errorf(errcode.Invalid, "cannot encode the changes: %v", err)
	}
	if len(body) > maxBody {
		return response{}, errcode.Errorf(errcode.Unavailable, "changes of %d bytes are more than %d: send fewer objects at a time", len(body), maxBody)
	}
	select {
	case r.slots <- struct{}{}:
		defer func() { <-r.slots }()
	case <-ctx.Done():
		return response{}, errBusy
	}
	for {
		h, err := r.prepare(ctx, q)
		if err != nil {
			return response{}, err
		}
		answer, err := r.attempt(ctx, h, body)
		if !errors.Is(err, metadata.ErrOutdated) {
			return answer, err
		}
		if !r.o.Metadata.AwaitRevision(ctx.Done(), answer.Revision) || ctx.Err() != nil {
			return response{}, r.unlessClosing(errBehind)
		}
	}
}

// prepare waits until a request may be sent, and returns the conditions of its call.
func (r *Relay) prepare(ctx context.Context, q request) (h header, err error) {
	if q.Apply == nil {
		return h, nil
	}
	if err := r.o.Keeper.AwaitLease(ctx.Done()); err != nil {
		return h, err
	}
	hosts, revision := r.o.Metadata.NewHosts(q.Apply.Changes)
	if len(hosts) > 0 && !q.Apply.DryRun {
		if !r.o.Metadata.AwaitRevision(ctx.Done(), revision) { // until then a deleted virtual host counts as present
			return h, r.unlessClosing(errBehind)
		}
		err = r.o.AwaitDropped(ctx, hosts)
	}
	lease := r.o.Keeper.Lease()
	if q.Apply.Lease != 0 && lease != 0 && lease != q.Apply.Lease {
		return h, errNewLease
	}
	return header{lease: lease, dropped: revision}, err
}

// attempt makes one call. After metadata.ErrOutdated it has not taken effect, and never will.
func (r *Relay) attempt(ctx context.Context, h header, body []byte) (response, error) {
	if !r.o.Keeper.AwaitLeader(ctx.Done()) {
		return response{}, r.unlessClosing(r.errNoAnswer("this node knows no leader of the metadata, and nothing was changed"))
	}
	leader := r.o.Keeper.Leader()
	h.term = leader.Term
	c := r.begin(h)
	defer r.end(c)
	resend := time.NewTimer(minResend)
	defer resend.Stop()
	r.transmit(ctx, leader.Member, c, body)
	for pause := minResend; ; {
		changed := r.o.Keeper.Changed()
		if next := r.o.Keeper.Leader(); next.Term != c.term {
			return r.outcome(ctx, c, next)
		}
		select {
		case data := <-c.responses:
			return decodeResponse(data)
		case <-changed:
		case <-resend.C:
			pause = min(2*pause, maxResend)
			resend.Reset(pause)
			r.transmit(ctx, leader.Member, c, body)
		case <-ctx.Done():
			return response{}, r.errSilent()
		case <-r.o.Closing:
			return response{}, errcode.ErrClosed
		}
	}
}

// outcome finds out what has become of a call to an earlier leader.
func (r *Relay) outcome(ctx context.Context, c *call, next liveness.Leader) (response, error) {
	if !r.o.Metadata.AwaitRevision(ctx.Done(), next.Revision) {
		return response{}, r.unlessClosing(r.errSilent())
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case c.receipt != nil:
		return response{Results: c.receipt.Results, Revision: next.Revision}, nil
	case c.obscured:
		return response{}, errObscured
	}
	return response{}, metadata.ErrOutdated
}

func (r *Relay) unlessClosing(err error) error {
	if syncs.Closed(r.o.Closing) {
		return errcode.ErrClosed
	}
	return err
}

func (r *Relay) begin(h header) *call {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last++
	h.kind, h.number, h.oldest = kindCall, r.last, r.last
	for number := range r.pending {
		h.oldest = min(h.oldest, number)
	}
	c := &call{header: h, responses: make(chan []byte, 1)}
	r.pending[c.number] = c
	return c
}

func (r *Relay) end(c *call) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.pending, c.number)
}

func (r *Relay) transmit(ctx context.Context, leader uint64, c *call, body []byte) {
	h := c.header
	deadline, _ := ctx.Deadline()
	h.within = max(0, time.Until(deadline))
	r.send(leader, h.encode(body))
}

func (r *Relay) send(member uint64, data []byte) {
	if member == r.self.Member {
		r.receive(r.self, data)
		return
	}
	r.o.Peers.SendPeerMessage(member, replication.Calls, data)
}

func (r *Relay) receive(from replication.Process, data []byte) {
	switch h, body, ok := decode(data); {
	case !ok:
	case h.kind == kindCall:
		r.server.receive(from, h, body)
	case h.process == r.self.ID:
		r.mu.Lock()
		defer r.mu.Unlock()
		if c := r.pending[h.number]; c != nil {
			syncs.Offer(c.responses, body)
		}
	}
}

// HandleReceipt is metadata.Options.OnReceipt.
func (r *Relay) HandleReceipt(receipt metadata.Receipt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := r.pending[receipt.Call]; c != nil && receipt.Process == r.self.ID {
		c.receipt = &receipt
	}
}

// HandleSnapshot is metadata.Options.OnSnapshot.
func (r *Relay) HandleSnapshot() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.pending {
		c.obscured = true
	}
}
