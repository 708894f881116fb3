package producer

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/auth"
	"github.com/turnstone-mq/turnstone/broker/shard"
	"github.com/turnstone-mq/turnstone/broker/status"
)

// A Registry has the producers of one virtual host. Its methods are safe for concurrent use.
type Registry struct {
	host   *shard.Host
	logger *slog.Logger

	mu        sync.RWMutex
	producers map[string]*Producer // guarded by mu
}

// lockPrefix distinguishes names of producers from client ids, none of which has a zero, in shard.Host.Lock.
const lockPrefix = "producer\x00"

// NewRegistry returns an empty registry.
func NewRegistry(host *shard.Host, logger *slog.Logger) *Registry {
	return &Registry{host: host, logger: logger, producers: make(map[string]*Producer)}
}

// Adopt takes over the producers that recovery found.
func (r *Registry) Adopt(states map[string]*shard.Producer) {
	for _, state := range states {
		r.producerOf(state)
	}
}

// producerOf returns the producer for a state of the shards, and adds it if the registry lacks it.
func (r *Registry) producerOf(state *shard.Producer) *Producer {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.producers[state.Name()]
	if p == nil || p.state != state {
		p = &Producer{registry: r, name: state.Name(), state: state}
		r.producers[p.name] = p
	}
	return p
}

func (r *Registry) list() []*Producer {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Collect(maps.Values(r.producers))
}

func (r *Registry) count() int {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return len(r.producers)
}

// Open returns a user's producer of a name, and makes it if there is none. Expiry is for how many seconds it is kept after
// a restart if it is not opened; record.NeverExpires is for ever. A producer of another user with that name ends.
func (r *Registry) Open(ctx context.Context, owner auth.Identity, name string, expiry uint32) (*Producer, error) {
	r.host.Lock(lockPrefix + name)
	defer r.host.Unlock(lockPrefix + name)
	r.mu.RLock()
	p := r.producers[name]
	r.mu.RUnlock()
	switch {
	case p == nil:
	case p.state.Owner() != "" && p.state.Owner() != owner:
		if err := p.End(ctx); err != nil {
			return nil, err
		}
	case p.use():
		if err := p.state.Update(ctx, owner, expiry); err != nil {
			return nil, err
		}
		return p, nil
	}
	return r.create(ctx, owner, name, expiry)
}

func (r *Registry) create(ctx context.Context, owner auth.Identity, name string, expiry uint32) (*Producer, error) {
	if limit := r.host.Store().Limits().SuspendedLinks; r.count() >= limit {
		return nil, status.Errorf(status.TooMany, "vhost '%s' has %d senders whose deliveries are in the log, as many as limits.suspendedLinks allows: close links that are not used any more", r.host.Name(), limit)
	}
	state, err := r.host.BeginProducer(ctx, name, owner, expiry)
	if err != nil {
		return nil, err
	}
	p := r.producerOf(state)
	p.use()
	if r.host.Deleted() { // before EndAll listed the producers, or after
		return nil, errors.Join(status.Errorf(status.NotFound, "vhost '%s' was deleted", r.host.Name()), p.End(ctx))
	}
	return p, nil
}

// Serve starts the expiry of the adopted producers.
func (r *Registry) Serve() {
	for _, p := range r.list() {
		p.startExpiry()
	}
}

// Stop stops the expiry as the broker stops: the time begins anew with the next start.
func (r *Registry) Stop() {
	for _, p := range r.list() {
		p.stopExpiry()
	}
}

// EndAll ends the producers of a deleted virtual host.
func (r *Registry) EndAll() {
	for _, p := range r.list() {
		if err := p.End(context.Background()); err != nil && !errors.Is(err, status.ErrClosed) && !shard.IsDeposed(err) {
			r.logger.Warn("cannot delete the state of a producer in a deleted virtual host", "vhost", r.host.Name(), "producer", p.name, "error", err)
		}
	}
}
