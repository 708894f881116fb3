// Package producer opens, expires and ends producers: named senders whose messages are deduplicated.
// Their durable state is in the shards. It is internal to the broker.
package producer

import (
	"context"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/crash"
	"github.com/turnstone-mq/turnstone/broker/record"
	"github.com/turnstone-mq/turnstone/broker/shard"
)

// A Producer is a publisher whose messages have tags. Each message is published once, over all connections and
// restarts: the log has the tags of taken messages until the producer settles them. A Producer belongs to one goroutine at
// a time, that of its publisher.
type Producer struct {
	registry *Registry
	name     string
	state    *shard.Producer

	mu     sync.Mutex
	used   bool        // guarded by mu; a connection uses it
	ended  bool        // guarded by mu
	ending *time.Timer // guarded by mu; ends it after a restart, unless a connection opens it
}

// State returns the producer's state in the shards.
func (p *Producer) State() *shard.Producer { return p.state }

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

// End deletes the producer.
func (p *Producer) End(ctx context.Context) error {
	if err := p.state.CheckLeader(); err != nil || !p.remove() {
		return err
	}
	return p.state.WriteEnd(ctx)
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

// startExpiry sets the timer that ends the producer. After a restart or a change of leader the time begins anew.
func (p *Producer) startExpiry() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.used || p.ended || p.state.Expiry() == record.NeverExpires || p.state.CheckLeader() != nil {
		return
	}
	p.stopLocked()
	p.ending = crash.AfterFunc(time.Duration(p.state.Expiry())*time.Second, p.expire)
}

// expire ends the producer unless a connection uses it. It is called by its timer.
func (p *Producer) expire() {
	r := p.registry
	r.host.Lock(lockPrefix + p.name) // no connection opens it meanwhile
	defer r.host.Unlock(lockPrefix + p.name)
	p.mu.Lock()
	due := !p.used && !p.ended && p.ending != nil
	p.mu.Unlock()
	if !due {
		return
	}
	if err := p.End(context.Background()); err != nil {
		r.logger.Warn("cannot delete the state of an expired producer", "vhost", r.host.Name(), "producer", p.name, "error", err)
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
