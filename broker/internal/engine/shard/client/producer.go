package client

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
)

// A Producer is the hub's handle of a publisher whose messages have tags. In a cluster only the holder of its claim may change it.
type Producer struct{ *state.Producer }

// BeginProducer makes a producer, under its claim. When it returns, the log has the producer.
func (h *Host) BeginProducer(ctx context.Context, c *Claim, name string, owner auth.Identity, expiry uint32) (Producer, error) {
	records := []record.Record{&record.Producer{VirtualHost: h.Name(), Expiry: expiry, Name: name}}
	if owner != "" {
		records = append(records, &record.Owner{Identity: owner})
	}
	op, err := h.store.clientTransport().begin(ctx, h.store.ShardFor(h.Name(), name), c, h, records...)
	switch {
	case err != nil:
		return Producer{}, err
	case op != nil:
		return Producer{op.Producer}, nil
	}
	p := Producer{h.producers.ProducerOf(name)}
	if p.Producer == nil {
		return p, h.errEnded()
	}
	return p, p.Hold(ctx, c)
}

func (p Producer) host() *Host   { return hostOf(shard.HostOf(p.Host())) }
func (p Producer) shard() *Shard { return p.host().store.shards[p.ShardNumber()] }

// Claim returns the last claim by which this node has held the producer; nil on a standalone node.
func (p Producer) Claim() *Claim { return p.Producer.Claim.Load() }

// Replicated is like Session.Replicated.
func (p Producer) Replicated() bool { return p.host().store.cluster != nil }

// Hold has later changes of the producer made under a claim, and collects its deduplication entries. Without a claim
// it does nothing.
func (p Producer) Hold(ctx context.Context, c *Claim) error {
	if c == nil {
		return nil
	}
	p.Producer.Claim.Store(c)
	return p.Dedup().collect(ctx)
}

// Update changes the producer's owner and expiry.
func (p Producer) Update(ctx context.Context, owner auth.Identity, expiry uint32) error {
	records := []record.Record{&record.Producer{VirtualHost: p.Host().Name(), ID: p.ID(), Expiry: expiry, Name: p.Name()}}
	if p.Identity() != owner {
		records = append(records, &record.Owner{ID: p.ID(), Identity: owner})
	}
	return p.write(ctx, records...)
}

// WriteEnd deletes the producer with its deduplication entries.
func (p Producer) WriteEnd(ctx context.Context) error {
	if err := p.Dedup().CompleteAll(); err != nil {
		return err
	}
	return p.write(ctx, &record.EndProducer{VirtualHost: p.Host().Name(), ID: p.ID()})
}

func (p Producer) write(ctx context.Context, records ...record.Record) error {
	return p.host().store.clientTransport().change(ctx, p.shard(), p.Claim(), p.host(), records...)
}

// IsMisplaced is like Session.IsMisplaced.
func (p Producer) IsMisplaced() bool {
	return p.shard() != p.host().store.ShardFor(p.Host().Name(), p.Name())
}

// Tags calls fn for each message that was taken and not settled since. Whole reports whether all its shards have it.
func (p Producer) Tags(fn func(tag string, whole bool)) {
	want, have := make(map[string]uint16), make(map[string]uint16) // how many shards, by tag
	for replica, ids := range p.Unfinished.ByShard() {
		s := p.host().store.shards[replica.Number()]
		s.awaitRequests(p.Claim())
		s.Ask(func(*shard.Shard) {
			for _, id := range ids {
				if t := replica.Dedup.Table.Get(record.DedupKey{Producer: p.ID(), MessageID: id}); t.Written {
					want[id.Tag] = max(want[id.Tag], t.Shards)
					have[id.Tag]++
				}
			}
		})
	}
	for tag, n := range have {
		fn(tag, n >= want[tag])
	}
}

// Settle removes the tags of messages whose outcome the producer knows. No caller waits for it.
func (p Producer) Settle(tags []string) {
	list := make([]record.MessageID, len(tags))
	for i, t := range tags {
		list[i] = record.MessageID{Tag: t}
	}
	p.Dedup().Complete(list, func(error) {})
}
