package producer

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A Registry has the producers of one virtual host. Its methods are safe for concurrent use.
type Registry struct {
	host    *client.Host
	logger  *slog.Logger
	stopped atomic.Bool // no expiry begins

	mu        sync.RWMutex
	producers map[string]*Producer // guarded by mu
}

// NewRegistry returns an empty registry.
func NewRegistry(host *client.Host, logger *slog.Logger) *Registry {
	return &Registry{host: host, logger: logger, producers: make(map[string]*Producer)}
}

// Adopt takes over the producers that recovery found.
func (r *Registry) Adopt(states map[string]*state.Producer) {
	for _, saved := range states {
		r.producerOf(saved)
	}
}

// producerOf returns the producer for a state of the shards, and adds it if the registry lacks it. For a state in an older shard it returns
// the successor, if there is one: this node's replica of that shard may be behind.
func (r *Registry) producerOf(saved *state.Producer) *Producer {
	r.mu.Lock()
	defer r.mu.Unlock()
	handle := client.Producer{Producer: saved}
	p := r.producers[saved.Name()]
	if p == nil || p.state != handle && !handle.IsMisplaced() {
		p = &Producer{registry: r, name: saved.Name(), state: handle, ended: saved.Ended()}
		if !p.ended { // otherwise another node has ended it while this node's claim was lost
			r.producers[p.name] = p
		}
	}
	return p
}

func (r *Registry) list() []*Producer {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Collect(maps.Values(r.producers))
}

func (r *Registry) lookup(name string) *Producer {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.producers[name]
}

func (r *Registry) count() int {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return len(r.producers)
}

// Open returns a user's producer of a name, and makes it if there is none. Expiry is for how many seconds it is kept after
// a restart if it is not opened; record.NeverExpires is for ever. A producer of another user with that name ends.
// In a cluster it waits until the node that has the producer has left it, and yield asks the caller to do the same; see client.ClaimOptions.
func (r *Registry) Open(ctx context.Context, owner auth.Identity, name string, expiry uint32, yield func(lost bool)) (*Producer, error) {
	held, err := r.host.Claim(ctx, state.ProducerClaim+name, client.ClaimOptions{Yield: yield, Serves: true})
	if err != nil {
		return nil, err
	}
	p, err := r.open(ctx, held, owner, name, expiry)
	if err != nil {
		held.Release()
	}
	return p, err
}

func (r *Registry) open(ctx context.Context, held *client.Claim, owner auth.Identity, name string, expiry uint32) (*Producer, error) {
	r.host.Lock(state.ProducerClaim + name)
	defer r.host.Unlock(state.ProducerClaim + name)
	p := r.lookup(name)
	if p == nil {
		return r.create(ctx, held, owner, name, expiry)
	}
	if err := p.state.Hold(ctx, held); err != nil {
		return nil, err
	}
	switch {
	case p.state.Identity() != "" && p.state.Identity() != owner:
		if err := p.end(ctx); err != nil {
			return nil, err
		}
	case p.use():
		if err := p.state.Update(ctx, owner, expiry); err != nil {
			p.Leave()
			return nil, err
		}
		return p, nil
	}
	return r.create(ctx, held, owner, name, expiry)
}

func (r *Registry) create(ctx context.Context, held *client.Claim, owner auth.Identity, name string, expiry uint32) (*Producer, error) {
	if limit := r.host.Store().Limits().SuspendedLinks; r.count() >= limit {
		return nil, errcode.Errorf(errcode.TooMany, "vhost '%s' has %d senders whose deliveries are in the log, as many as limits.suspendedLinks allows: close links that are not used any more", r.host.Name(), limit)
	}
	made, err := r.host.BeginProducer(ctx, held, name, owner, expiry)
	if err != nil {
		return nil, err
	}
	p := r.producerOf(made.Producer)
	p.use()
	if r.host.Deleted() { // before EndAll listed the producers, or after
		return nil, errors.Join(r.host.ErrDeleted(), p.End(ctx))
	}
	return p, nil
}

// Serve starts the expiry of the adopted producers.
func (r *Registry) Serve() {
	for _, p := range r.list() {
		p.startExpiry(false)
	}
}

// Stop stops the expiry as the broker stops: the time begins anew with the next start.
func (r *Registry) Stop() {
	r.stopped.Store(true)
	for _, p := range r.list() {
		p.stopExpiry()
	}
}

// EndAll ends the producers of a deleted virtual host.
func (r *Registry) EndAll() {
	for _, p := range r.list() {
		if p.state.Replicated() {
			continue // the record that drops the virtual host ends it
		}
		if err := p.End(context.Background()); err != nil && !errors.Is(err, errcode.ErrClosed) {
			r.logger.Warn("cannot delete the state of a producer in a deleted virtual host", "vhost", r.host.Name(), "producer", p.name, "error", err)
		}
	}
}
