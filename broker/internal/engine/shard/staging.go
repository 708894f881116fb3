package shard

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/barrier"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A retained message is staged before it is routed, so that a new subscriber gets it either live or from the store. On a single node
// subscribers see it from then on. In a cluster they see only committed messages, and the barrier of a subscription waits for the
// outcomes of the staged ones.

// newRetained returns the store for the retained messages of a virtual host.
func (st *Store) newRetained() *retain.Store {
	if st.detached() || st.Replication() == nil {
		return retain.New()
	}
	return retain.NewReplica()
}

// A Staging is a retained message on its way to the log. It has one of the first three fields.
type Staging struct {
	version uint64        // of retain.Store
	write   barrier.Write // if it goes through the client of its shard
	refusal error         // if there is no memory for its topic
	reports bool
}

// Stage begins the way of a retained message. Retain or Unstage must follow. A new topic is not retained beyond the limits of the
// virtual host. With reports, its Reply then gets a refusal.
func (h *Host) Stage(m *message.Message, reports bool) Staging {
	if err := h.retained.CheckMemory(m); err != nil {
		return Staging{refusal: err, reports: reports}
	}
	if f := h.store.forwarding; f != nil && f.serves.Load() {
		return Staging{write: f.barrier.BeginWrite(), reports: reports}
	}
	return Staging{version: h.retained.Stage(m.Topic(), m), reports: reports}
}

// Unstage is the reverse of Stage.
func (h *Host) Unstage(m *message.Message, staging Staging) {
	if staging.write != 0 {
		h.store.forwarding.barrier.EndWrite(staging.write)
	} else if staging.refusal == nil {
		h.retained.Unstage(m.Topic(), staging.version)
	}
}

// Retain stores a staged message in the shard of its topic.
func (h *Host) Retain(c *Claim, m *message.Message, staging Staging, token uint64, reply Reply) {
	switch s := h.store.ShardFor(h.name, m.Topic()); {
	case staging.refusal != nil:
		if h.noteUnretained(m.Topic(), staging.refusal); staging.reports {
			reply.Refuse(nil, token, staging.refusal)
		}
		reply.Done()
	case staging.write != 0:
		s.forwardRetain(c, h, m, staging, token, reply)
	default:
		s.Post(h.newRetainOp(m, staging, token, reply))
	}
}

// LoadRetained replaces the stubs in a page of retain.Store.Match by their messages, which it reads from the logs. It leaves out those
// that cannot be read. The page is as current afterwards as it was before: a subscriber must not get a value behind a newer one.
func (h *Host) LoadRetained(page []*message.Message) []*message.Message {
	if !slices.ContainsFunc(page, retain.IsStub) {
		return page
	}
	read, tried := make([]retain.Position, len(page)), make([]bool, len(page))
	for { // a staged message can become a stub while others are read
		loaded, again := make([]*message.Message, 0, len(page)), false
		for i, m := range page {
			switch current, at := h.retained.Visible(m.Topic()); {
			case current == nil:
			case !retain.IsStub(current):
				loaded = append(loaded, current)
			case !tried[i]:
				tried[i], again = true, true
				s := h.store.ShardFor(h.name, m.Topic())
				s.AskGroup(func(*raftgroup.Group) { read[i] = s.loadRetained(h, &page[i]) })
			case at == read[i]: // otherwise it was published just now, and subscribers get it as such
				m.Origin = current.Origin
				loaded = append(loaded, m)
			}
		}
		if !again {
			return loaded
		}
	}
}

// loadRetained replaces a stub by the present message of its topic, and returns the position of that; zero if it has read none.
func (s *Shard) loadRetained(h *Host, stub **message.Message) retain.Position {
	topic := (*stub).Topic()
	at, _ := h.retained.Position(topic)
	if at.Index == 0 {
		return at
	}
	stored, err := s.bodies.ReadStored(queue.Ref(at))
	if err != nil {
		s.damaged(fmt.Errorf("retained message of topic %q in vhost %q: %w", topic, h.name, err))
		return retain.Position{}
	}
	*stub = stored.Message
	return at
}

// CatchUpRetained waits until Retained has the committed messages that match some filters; see Store.CatchUp.
func (h *Host) CatchUpRetained(ctx context.Context, filters ...string) error {
	var shards []*Shard
	for _, f := range filters {
		if strings.ContainsAny(f, "+#") {
			return h.store.CatchUpAll(ctx)
		}
		if s := h.store.ShardFor(h.name, f); !slices.Contains(shards, s) {
			shards = append(shards, s)
		}
	}
	return h.store.CatchUp(ctx, shards...)
}

// AwaitStaged is CatchUpRetained that also waits for the messages that are staged on any node with a lease.
func (h *Host) AwaitStaged(ctx context.Context, filters ...string) error {
	if err := h.store.awaitBarrier(ctx, 0, 0); err != nil {
		return err
	}
	return h.CatchUpRetained(ctx, filters...)
}
