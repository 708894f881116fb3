package batch

import (
	"errors"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// A Stray is a message of a shared subscription whose member's session has ended while the message was on its way to the shard.
type Stray struct {
	Message *message.Message
	Share   *client.Queue // the subscription's queue
	Token   uint64
}

// A Rerouter gives strays to other members.
type Rerouter interface {
	// Reroute reports the outcome of the strays to reply, by their tokens. It must not block.
	Reroute(strays []Stray, reply shard.Reply)
}

// mayReroute reports whether another member may get the entry's message after Submit. A message with deduplication is refused instead:
// its publisher can repeat it on another connection meanwhile, and two members would then get it.
func (e *entry) mayReroute() bool { return e.share != nil && e.dedup == nil }

// A sharedPart is a part with messages of shared subscriptions. It delays their confirmation until its strays have other members.
type sharedPart struct {
	*part
	rerouter Rerouter
	items    []Stray // Share is nil for an item that may not be rerouted

	mu     sync.Mutex
	strays []Stray // guarded by mu until Done
}

// catchStrays returns the reply for a part with the items that were copied from entries. It may replace each item's token by the item's
// index plus one, because a token can be zero, and the items of one message have the same token.
func (b *Batch) catchStrays(p *part, entries []entry, items []shard.Enqueue) shard.Reply {
	if b.Rerouter == nil || !mayRerouteAny(entries) {
		return p
	}
	shared := &sharedPart{part: p, rerouter: b.Rerouter, items: make([]Stray, len(items))}
	for i := range items {
		shared.items[i].Token, items[i].Token = items[i].Token, uint64(i+1)
		if entries[i].mayReroute() {
			shared.items[i].Message, shared.items[i].Share = items[i].Message, entries[i].share
		}
	}
	return shared
}

func mayRerouteAny(entries []entry) bool {
	for i := range entries {
		if entries[i].mayReroute() {
			return true
		}
	}
	return false
}

// Refuse keeps a stray, and passes any other refusal on.
func (p *sharedPart) Refuse(refuser *shard.Queue, token uint64, err error) {
	it := p.items[token-1]
	if it.Share == nil || !errors.Is(err, shard.ErrMemberLeft) {
		p.part.Refuse(refuser, it.Token, err)
		return
	}
	it.Message = it.Message.Clone() // it may be in an arena
	p.mu.Lock()
	defer p.mu.Unlock()
	p.strays = append(p.strays, it)
}

// Done makes the strays a new part of the submission, and repays the loan at once, because rerouting may need that memory.
func (p *sharedPart) Done() {
	if len(p.strays) > 0 {
		p.waiting.Add(1)
		p.rerouter.Reroute(p.strays, p.submission)
	}
	p.part.Done()
}
