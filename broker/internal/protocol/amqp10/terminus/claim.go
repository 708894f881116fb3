package terminus

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// In a cluster a terminus that may outlive its connection is on one node at a time, which holds the claim of its name from the attach
// until the terminus is removed. When the link attaches through another node, the holder surrenders the terminus: it keeps what the
// shards have of it, and forgets the rest, as a restart does. Other termini are known to their node alone, since a claim would cost
// each attach a commit.

// claimName returns the name of the link's claim. It has a fixed length, and a zero, which no MQTT client id has.
func (n Name) claimName() string {
	direction := "source"
	if n.Role == frame.Sender {
		direction = "target"
	}
	sum := sha256.Sum256([]byte(n.producerName()))
	return direction + "\x00" + base64.RawURLEncoding.EncodeToString(sum[:])
}

// mayLast reports whether an attach can lead to a terminus that outlives its connection.
func mayLast(a *frame.Attach) bool {
	switch {
	case a.Role == frame.Sender:
		return a.Target != nil && Lifetime{Policy: a.Target.ExpiryPolicy, Timeout: a.Target.Timeout}.Lasts()
	case a.Source == nil: // it may resume a durable subscription
		return true
	}
	return a.Source.Durable != frame.DurabilityNone || Lifetime{Policy: a.Source.ExpiryPolicy, Timeout: a.Source.Timeout}.Lasts()
}

// Acquire gets the claim for an attach, if it needs one: its terminus may last, or the name has one on another node that does. It waits
// until that is surrendered.
func (r *Registry[C, L]) Acquire(t *Terminus[C, L], c Client, a *frame.Attach) (err error) {
	if t.claim != nil || !c.Host.HasClaims() || t.Name.Container.Value().ID == "" {
		return nil
	}
	if name := t.Name.claimName(); mayLast(a) || c.Host.Holder(name) != 0 {
		t.claim, err = c.Host.Claim(context.Background(), name, hub.ClaimOptions{Yield: r.yieldOf(t), Serves: true})
	}
	return err
}

// IsMovable reports whether the link may be resumed through another node, which then needs its state in the shards.
func (t *Terminus[C, L]) IsMovable() bool { return t.claim != nil && t.Lasts() }

// A Demand is a terminus that must be surrendered.
type Demand[C, L any] struct {
	Terminus *Terminus[C, L]
	Owner    *C // nil if it has none: the terminus is removed, and belongs to the caller
	Since    time.Time
	Lost     bool // another node may have the link already
	Repeated bool // Demands has returned it before
}

// yieldOf returns the hub.ClaimOptions.Yield for the claims of a terminus.
func (r *Registry[C, L]) yieldOf(t *Terminus[C, L]) func(lost bool) {
	return func(lost bool) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.all[t.Name] != t {
			return
		}
		d, known := r.demands[t]
		if !known {
			d = Demand[C, L]{Terminus: t, Since: time.Now()}
		}
		d.Lost = d.Lost || lost
		r.demands[t] = d
		r.signalDemands()
	}
}

func (r *Registry[C, L]) signalDemands() {
	syncs.Offer(r.demanded, struct{}{})
}

// Demanded returns a channel that gets a value when there is a new demand, or the terminus of one has lost its owner.
func (r *Registry[C, L]) Demanded() <-chan struct{} { return r.demanded }

// Demands returns all demands, and removes their termini that have no owner.
func (r *Registry[C, L]) Demands() (all []Demand[C, L]) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for t, d := range r.demands {
		d.Owner = t.owner
		all = append(all, d)
		d.Repeated = true
		if r.demands[t] = d; d.Owner == nil {
			r.removeLocked(t)
		}
	}
	return all
}

// RemoveIfDemanded removes a terminus of the caller if it must be surrendered, and reports whether it must.
func (r *Registry[C, L]) RemoveIfDemanded(t *Terminus[C, L]) bool {
	if t.claim == nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	_, demanded := r.demands[t]
	if demanded = demanded || t.claim.Err() != nil; demanded {
		r.removeLocked(t)
	}
	return demanded
}

// Surrender is Dispose for a terminus that another node continues. Its deliveries return to the queue whatever the default outcome is,
// and the receiver's map names them there. The caller calls leaveNode when the link has had time to join its dynamic node again; it is
// nil if there is none.
func (r *Registry[C, L]) Surrender(t *Terminus[C, L]) (leaveNode func()) {
	if t.Outcome = queue.Release; t.Failed {
		t.Outcome = queue.Requeue
	}
	if n, made := t.node, t.creator; n != nil {
		t.node, leaveNode = nil, func() { n.Leave(made) }
	}
	if !t.Bound {
		t.Queue = ""
	}
	t.leaveDedup()
	r.Dispose(t)
	return leaveNode
}

// Forget is Dispose for an Empty terminus: its queue and its producer stay for the next attach.
func (t *Terminus[C, L]) Forget() {
	t.leaveDedup()
	t.claim.Release()
}
