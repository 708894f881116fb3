package client

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/barrier"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A Staging is a retained message on its way to the log. The message is staged before it is routed, so that a new subscriber gets
// it either live or from the store. On a standalone node subscribers see it from then on. In a cluster they see only committed
// messages, and the barrier of a subscription waits for the outcomes of the staged messages.
type Staging struct {
	lease uint64 // in a cluster, the last valid one when the message was routed
	// It has one of the next three fields.
	version uint64        // of retain.Store
	write   barrier.Write // if it is forwarded
	refusal error         // if there is no memory for its topic

	reports bool
}

// Stage begins the way of a retained message. Retain or Unstage must follow. A new topic is not retained beyond the limits of the
// virtual host. With reports, its Reply then gets a refusal.
func (h *Host) Stage(m *message.Message, reports bool) (s Staging) {
	if s.refusal = h.Retained().CheckMemory(m); s.refusal == nil {
		s = h.store.transport().stage(h, m)
	}
	s.reports = reports
	return s
}

// Unstage is the reverse of Stage.
func (h *Host) Unstage(m *message.Message, staging Staging) {
	if staging.write != 0 {
		h.store.cluster.endWrite(staging.write)
	} else if staging.refusal == nil {
		h.Retained().Unstage(m.Topic(), staging.version)
	}
}

// Retain stores a staged message in the shard of its topic.
func (h *Host) Retain(c *Claim, m *message.Message, staging Staging, token uint64, reply shard.Reply) {
	if staging.refusal != nil {
		if h.NoteUnretained(m.Topic(), staging.refusal); staging.reports {
			reply.Refuse(nil, token, staging.refusal)
		}
		reply.Done()
		return
	}
	var t transport = local{} // the transport that has staged it, though forwarding may have begun since
	if staging.write != 0 {
		t = forwarded{}
	}
	t.retain(h, c, m, staging, token, reply)
}

// retainedWrites follows the retained messages that this node writes in a cluster, for ephemeral.Progress. It is safe for concurrent use.
type retainedWrites struct {
	staged atomic.Int64             // those without an outcome
	newest atomic.Pointer[[]uint64] // by shard: an entry that includes those with an outcome; immutable
}

func (w *retainedWrites) note(shard int, index uint64) {
	for old := w.newest.Load(); (*old)[shard] < index; old = w.newest.Load() {
		next := slices.Clone(*old)
		next[shard] = index
		w.newest.CompareAndSwap(old, &next)
	}
}

func (c *cluster) endWrite(w barrier.Write) {
	c.retained.staged.Add(-1)
	c.barrier.EndWrite(w)
}

// AwaitRetained is AwaitStaged for a clean session whose subscriptions have just become visible. It needs no round between the nodes
// unless one of them was writing retained messages.
func (h *Host) AwaitRetained(ctx context.Context, filters ...string) error {
	shards := h.store.shards
	for p := range h.store.cluster.ephemerals.Progress {
		if p.Staging {
			return h.AwaitStaged(ctx, filters...)
		}
		for i, index := range p.Retained[:min(len(p.Retained), len(shards))] {
			if shards[i].AppliedIndex() >= index || !h.mayRetain(shards[i], filters) {
				continue
			}
			if err := shards[i].AwaitApplied(ctx, index); err != nil {
				return err
			}
		}
	}
	return nil
}

// mayRetain reports whether a shard may have retained messages that match some filters.
func (h *Host) mayRetain(s *Shard, filters []string) bool {
	return slices.ContainsFunc(filters, func(f string) bool { return strings.ContainsAny(f, "+#") || h.store.ShardFor(h.Name(), f) == s })
}

// CatchUpRetained waits until Retained has the committed messages that match some filters; see Store.CatchUp.
func (h *Host) CatchUpRetained(ctx context.Context, filters ...string) error {
	return h.store.CatchUp(ctx, slices.DeleteFunc(slices.Clone(h.store.shards), func(s *Shard) bool { return !h.mayRetain(s, filters) })...)
}

// AwaitStaged is CatchUpRetained that also waits for the messages that are staged on any node with a lease.
func (h *Host) AwaitStaged(ctx context.Context, filters ...string) error {
	if err := h.store.awaitBarrier(ctx, 0, 0); err != nil {
		return err
	}
	return h.CatchUpRetained(ctx, filters...)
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
			switch current, at := h.Retained().Visible(m.Topic()); {
			case current == nil:
			case !retain.IsStub(current):
				loaded = append(loaded, current)
			case !tried[i]:
				tried[i], again = true, true
				s := h.store.ShardFor(h.Name(), m.Topic())
				s.AskGroup(func(*raftgroup.Group) { read[i] = h.loadRetained(s, &page[i]) })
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
func (h *Host) loadRetained(s *Shard, stub **message.Message) retain.Position {
	topic := (*stub).Topic()
	at, _ := h.Retained().Position(topic)
	if at.Index == 0 {
		return at
	}
	stored, err := s.ReadStored(queue.Ref(at), func() string { return fmt.Sprintf("retained message of topic %q in vhost %q", topic, h.Name()) })
	if err != nil {
		return retain.Position{}
	}
	*stub = stored.Message
	return at
}
