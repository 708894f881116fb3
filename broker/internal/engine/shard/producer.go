package shard

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
)

// A Producer is the durable state of a publisher whose messages have tags. Like a session it belongs to a shard, which gives
// its id and has it in its log. Package producer opens and expires it.
type Producer struct {
	host  *Host
	name  string
	id    uint64
	shard *Shard
	dedup dedupSet
	claim atomic.Pointer[Claim] // the last one by which this node has held it; nil on a single node

	mu sync.Mutex
	// The next fields are guarded by mu. They are as in the log; the shard changes them.
	owner  auth.Identity // empty in records of older versions
	expiry uint32        // seconds that it outlives its connection
}

// BeginProducer makes a producer on a single node. When it returns, the log has it.
func (h *Host) BeginProducer(ctx context.Context, name string, owner auth.Identity, expiry uint32) (*Producer, error) {
	o := &recordOp{host: h, records: (&Producer{host: h, name: name}).change(owner, expiry)}
	if err := await(ctx, h.store.ShardFor(h.name, name).sendOp(o)); err != nil {
		return nil, err
	}
	return o.producer, nil
}

// WriteProducer is BeginProducer in a cluster. The observers have the producer afterwards.
func (h *Host) WriteProducer(ctx context.Context, c *Claim, name string, owner auth.Identity, expiry uint32) error {
	p := &Producer{host: h, name: name, shard: h.store.ShardFor(h.name, name)}
	p.claim.Store(c)
	return p.Update(ctx, owner, expiry)
}

// Hold makes the later changes of the producer those of the holder of its claim, and collects its deduplication entries. Without a claim
// it does nothing.
func (p *Producer) Hold(ctx context.Context, c *Claim) error {
	if c == nil {
		return nil
	}
	p.claim.Store(c)
	return p.host.store.collectDedup(ctx, p.id, &p.dedup)
}

// Update changes the producer's owner and expiry.
func (p *Producer) Update(ctx context.Context, owner auth.Identity, expiry uint32) error {
	return p.write(ctx, p.change(owner, expiry)...)
}

func (p *Producer) write(ctx context.Context, records ...record.Record) error {
	if c := p.claim.Load(); c != nil {
		return p.shard.change(ctx, c, shardrpc.NewChange(p.host.reference(), records...))
	}
	return await(ctx, p.shard.send(p.host, records...))
}

func (p *Producer) change(owner auth.Identity, expiry uint32) []record.Record {
	records := []record.Record{&record.Producer{VirtualHost: p.host.name, ID: p.id, Expiry: expiry, Name: p.name}}
	if p.Owner() != owner {
		records = append(records, &record.Owner{ID: p.id, Identity: owner})
	}
	return records
}

// WriteEnd deletes the producer with its deduplication entries.
func (p *Producer) WriteEnd(ctx context.Context) error {
	if err := p.Dedup().CompleteAll(); err != nil {
		return err
	}
	return p.write(ctx, &record.EndProducer{VirtualHost: p.host.name, ID: p.id})
}

// Owner returns the user that the producer belongs to; empty if the log names none.
func (p *Producer) Owner() auth.Identity {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.owner
}

// Expiry returns for how many seconds the producer outlives its connection.
func (p *Producer) Expiry() uint32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.expiry
}

// Name returns the producer's name.
func (p *Producer) Name() string { return p.name }

// IsMisplaced is like Session.IsMisplaced.
func (p *Producer) IsMisplaced() bool { return p.shard != p.host.store.ShardFor(p.host.name, p.name) }

// Tags calls fn for each message that was taken and not settled since. Whole reports whether all its shards have it.
func (p *Producer) Tags(fn func(tag string, whole bool)) {
	want, have := make(map[string]uint16), make(map[string]uint16) // how many shards, by tag
	for s, list := range p.dedup.ByShard() {
		s.awaitRequests(p.claim.Load())
		s.Ask(func(s *Shard) {
			for _, o := range list {
				if t := s.dedup[record.DedupKey{Producer: p.id, MessageID: o}]; t.Written {
					want[o.Tag] = max(want[o.Tag], t.Shards)
					have[o.Tag]++
				}
			}
		})
	}
	for tag, n := range have {
		fn(tag, n >= want[tag])
	}
}

// Settle removes the tags of messages whose outcome the producer knows. No caller waits for it.
func (p *Producer) Settle(tags []string) {
	list := make([]record.MessageID, len(tags))
	for i, t := range tags {
		list[i] = record.MessageID{Tag: t}
	}
	p.Dedup().Complete(list, func(error) {})
}
