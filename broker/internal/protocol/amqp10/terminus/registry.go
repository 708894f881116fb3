package terminus

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A Registry has the termini and dynamic nodes of an endpoint. Its methods are safe for concurrent use. Times are seconds
// of the endpoint, from one.
type Registry[C, L any] struct {
	logger   *slog.Logger
	demanded chan struct{} // see Demanded
	parts    atomic.Int64  // bytes of deliveries that can be resumed

	mu      sync.Mutex
	all     map[Name]*Terminus[C, L]
	timed   map[*Terminus[C, L]]struct{} // that have no link, and a time
	lasting map[quotaKey]int             // that may outlive their connections, and nodes that may
	nodes   map[nodeKey]*DynamicNode
	demands map[*Terminus[C, L]]Demand[C, L]
}

// NewRegistry returns an empty registry.
func NewRegistry[C, L any](logger *slog.Logger) *Registry[C, L] {
	return &Registry[C, L]{
		logger: logger, demanded: make(chan struct{}, 1), all: make(map[Name]*Terminus[C, L]), timed: make(map[*Terminus[C, L]]struct{}),
		lasting: make(map[quotaKey]int), nodes: make(map[nodeKey]*DynamicNode), demands: make(map[*Terminus[C, L]]Demand[C, L]),
	}
}

// stolenGrace is for how many seconds a terminus whose link was stolen waits for the connection that took it over, at
// least.
const stolenGrace = 5

// Own makes a connection the owner of the terminus of a name, which is created if there is none. If another connection
// owns it, Own returns that connection.
func (r *Registry[C, L]) Own(name Name, c *C) (t *Terminus[C, L], other *C) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t = r.all[name]
	switch {
	case t == nil:
		t = &Terminus[C, L]{Name: name, Lifetime: Lifetime{Policy: frame.ExpireSessionEnd}}
		r.all[name] = t
	case t.owner != nil && t.owner != c:
		return nil, t.owner
	}
	t.owner = c
	delete(r.timed, t)
	return t, nil
}

// Owned returns the terminus of a name if a connection owns it; else nil.
func (r *Registry[C, L]) Owned(name Name, c *C) *Terminus[C, L] {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t := r.all[name]; t != nil && t.owner == c {
		return t
	}
	return nil
}

// Attached stops the times of a terminus that has a link again.
func (r *Registry[C, L]) Attached(t *Terminus[C, L]) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t.expiresAt, t.releaseAt = 0, 0
	delete(r.timed, t)
}

// Suspend sets the times of a terminus without a link. With clearOwner, it has no owner afterwards.
func (r *Registry[C, L]) Suspend(t *Terminus[C, L], how Cause, now int64, limits *config.Limits, clearOwner bool) {
	hold := t.holdTimeout(limits)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case how == Stolen && t.Policy != frame.ExpireNever:
		t.expiresAt = now + max(int64(t.Timeout), stolenGrace)
	case t.expiresAt == 0 && t.startsTimer(how):
		t.expiresAt = now + int64(t.Timeout)
		if t.Timeout > 0 {
			t.expiresAt++ // the rest of the current second
		}
	}
	switch {
	case t.Consumer == nil:
		t.releaseAt = 0
	case t.releaseAt == 0 && hold > 0:
		t.releaseAt = now + hold
	}
	if t.expiresAt != 0 || t.releaseAt != 0 {
		r.timed[t] = struct{}{}
	}
	if clearOwner {
		t.owner = nil
		if _, demanded := r.demands[t]; demanded {
			r.signalDemands()
		}
	}
}

// Remove unregisters a terminus.
func (r *Registry[C, L]) Remove(t *Terminus[C, L]) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.removeLocked(t)
}

func (r *Registry[C, L]) removeLocked(t *Terminus[C, L]) {
	if r.all[t.Name] == t {
		delete(r.all, t.Name)
	}
	delete(r.timed, t)
	delete(r.demands, t)
	r.countLocked(t, false)
	t.Account.Close()
}

// Expire removes the termini without an owner whose time is up, takes the holdings of those that must return their
// deliveries, and returns the owners of the others to which either applies.
func (r *Registry[C, L]) Expire(now int64) (gone []*Terminus[C, L], back []Holding, owners map[*C]bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for t := range r.timed {
		due, release := t.overdue(now)
		switch {
		case !due && !release:
		case t.owner != nil:
			if owners == nil {
				owners = make(map[*C]bool)
			}
			owners[t.owner] = true
		case due:
			r.removeLocked(t)
			gone = append(gone, t)
		case t.expiresAt == 0 && t.node == nil: // it is Empty without its deliveries, so its queue stays
			r.removeLocked(t)
			t.Queue = ""
			gone = append(gone, t)
		default:
			back = append(back, t.Holding)
			if t.Holding, t.releaseAt = (Holding{}), 0; t.expiresAt == 0 {
				delete(r.timed, t)
			}
		}
	}
	return gone, back, owners
}

// overdue reports which of its times are up; Registry.mu is held.
func (t *Terminus[C, L]) overdue(now int64) (due, release bool) {
	return t.expiresAt != 0 && t.expiresAt <= now, t.releaseAt != 0 && t.releaseAt <= now
}

// Overdue reports whether a terminus has expired, and whether it must release its deliveries.
func (r *Registry[C, L]) Overdue(t *Terminus[C, L], now int64) (expired, release bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return t.overdue(now)
}

// Dispose releases the resources of a terminus that was removed.
func (r *Registry[C, L]) Dispose(t *Terminus[C, L]) {
	defer t.claim.Release()
	t.Release()
	t.SetNode(nil, false)
	t.CloseDedup()
	r.DropPart(&t.Part)
	if t.Queue == "" {
		return
	}
	if err := t.deleteQueue(); err != nil && errcode.CodeOf(err) != errcode.NotFound {
		r.logger.Debug("cannot delete queue of link", "protocol", "amqp10", "queue", t.Queue, "error", err)
	}
	t.Queue = ""
}

// deleteQueue deletes the queue of a terminus that was removed, unless another node may have continued that. The lease can end
// during an expiry, which therefore spares a queue with consumers.
func (t *Terminus[C, L]) deleteQueue() error {
	switch {
	case t.IsMovable() && t.claim.Err() != nil:
		return nil
	case t.Lasts() && t.expiresAt != 0 && (t.claim == nil || !t.host.HasLease()):
		return t.host.Queues.Expire(context.Background(), t.access, t.Queue, t.origin)
	}
	_, err := t.host.Queues.Delete(context.Background(), t.access, t.Queue, t.origin, t.IsMovable() && t.expiresAt != 0, false)
	return err
}
