// Package producer opens, expires and ends producers: named senders whose messages are deduplicated. Their durable state is in
// the shards.
package producer

import (
	"context"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Producer is a publisher whose messages have tags. Each message is published once, over all connections and
// restarts: the log has the tags of taken messages until the producer settles them. A Producer belongs to one goroutine at
// a time, that of its publisher.
type Producer struct {
	registry *Registry
	name     string
	state    client.Producer

	mu     sync.Mutex
	used   bool        // guarded by mu; a connection uses it
	ended  bool        // guarded by mu
	ending *time.Timer // guarded by mu; ends it after a restart or Leave, unless a connection opens it
}

// State returns the producer's state in the shards.
func (p *Producer) State() client.Producer { return p.state }

// Claim returns the claim that Open has acquired; nil on a standalone node.
func (p *Producer) Claim() *client.Claim { return p.state.Claim() }

// SetExpiry changes the expiry of an open producer; see Registry.Open.
func (p *Producer) SetExpiry(ctx context.Context, expiry uint32) error {
	if expiry == p.state.Expiry() {
		return nil
	}
	return p.state.Update(ctx, p.state.Identity(), expiry)
}

// Tags calls fn for each message that was taken and not settled since. Whole reports whether all its shards have it.
func (p *Producer) Tags(fn func(tag string, whole bool)) { p.state.Tags(fn) }

// Settle removes the tags of messages whose outcome the producer knows. It does not wait for the log.
func (p *Producer) Settle(tags []string) { p.state.Settle(tags) }

// use records that a connection uses the producer; it returns false if the producer has ended.
func (p *Producer) use() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ended {
		return false
	}
	p.stopLocked()
	p.used = true
	return true
}

// End deletes the producer, and leaves it.
func (p *Producer) End(ctx context.Context) error {
	defer p.Leave()
	return p.end(ctx)
}

func (p *Producer) end(ctx context.Context) error {
	if p.state.Replicated() {
		if p.registry.lookup(p.name) != p {
			return nil
		}
	} else if !p.remove() { // for a replicated producer ProducerEnded does that
		return nil
	}
	return p.state.WriteEnd(ctx)
}

// Leave lets another node open the producer, in a cluster. It is called once after Open, unless End is.
func (p *Producer) Leave() {
	if held := p.state.Claim(); held != nil {
		p.mu.Lock()
		p.used = false
		p.mu.Unlock()
		held.Release()
		p.startExpiry(false) // a fence may have freed the claim while it was used
	}
}

// remove takes the producer out of its registry. It returns false if it has ended before.
func (p *Producer) remove() bool {
	p.mu.Lock()
	again := p.ended
	p.ended = true
	p.stopLocked()
	p.mu.Unlock()
	r := p.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.producers[p.name] == p {
		delete(r.producers, p.name)
	}
	return !again
}

// startExpiry sets the timer that ends the producer, unless it runs and need not begin anew. Every node of a cluster has one.
func (p *Producer) startExpiry(anew bool) {
	r := p.registry
	p.mu.Lock()
	defer p.mu.Unlock()
	if anew {
		p.stopLocked()
	}
	if p.ending == nil && !p.used && !p.ended && p.state.Expiry() != record.NeverExpires && r.host.Holder(state.ProducerClaim+p.name) == 0 {
		p.expireLocked(time.Duration(p.state.Expiry()) * time.Second)
	}
}

func (p *Producer) expireLocked(after time.Duration) {
	if r := p.registry; !r.stopped.Load() && !r.host.Store().Stopping() { // a deleted virtual host gets no call of Stop
		var timer *time.Timer
		timer = crash.AfterFunc(after, func() { p.expire(&timer) })
		p.ending = timer
	}
}

// retryInterval is the time before a node of a cluster tries again to end an expired producer.
const retryInterval = time.Second

// expire ends the producer unless its timer, which mu guards, was stopped.
func (p *Producer) expire(timer **time.Timer) {
	r, ctx := p.registry, context.Background()
	held, err := r.host.Claim(ctx, state.ProducerClaim+p.name, client.ClaimOptions{Try: true})
	defer held.Release()
	r.host.Lock(state.ProducerClaim + p.name) // no connection opens it meanwhile
	defer r.host.Unlock(state.ProducerClaim + p.name)
	p.mu.Lock()
	due := p.ending == *timer
	p.mu.Unlock()
	if due && err == nil {
		if err = p.state.Hold(ctx, held); err == nil {
			err = p.end(ctx)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err == nil:
	case !p.state.Replicated(): // it is removed, and the next start lets it expire again
		r.logger.Warn("cannot delete the state of an expired producer", "vhost", r.host.Name(), "producer", p.name, "error", err)
	case p.ending == *timer:
		p.expireLocked(retryInterval)
	}
}

func (p *Producer) stopExpiry() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopLocked()
}

func (p *Producer) stopLocked() {
	if p.ending != nil {
		p.ending.Stop()
		p.ending = nil
	}
}
