package publish

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// Due messages and wills have no publisher that could wait for a full backlog.
//
// A due message for a queue that is overrun stays in the log of its shard, and goes to no queue until that queue has room. It still counts
// among the delayed messages of its virtual host, which have the share of a backlog together.
//
// Nothing limits wills except the logins of their clients, and a consumer must not be refused for a stalled queue. So a queue that has grown
// twice as far goes without wills, and all other queues get them.

const (
	// floodedGrowth is the alarm.Backlog.Growth beyond which a queue gets no wills.
	floodedGrowth = 2
	// holdTimeout is when held messages are routed again although their queue is still full, since the bindings may have changed.
	holdTimeout = 10 * time.Minute
)

// A fullQueue is the reason why a due message waits. With the zero value, the message waits only for earlier ones.
type fullQueue struct {
	over      <-chan struct{} // closed when the queue has room
	homeEnded <-chan struct{} // nil for a backlog on this node
}

// holdsDue reports whether a due message must wait for a queue. Once a message waits, later messages must not overtake it.
func (p *Publisher) holdsDue(q *client.Queue, m *message.Message) (full fullQueue, waits bool) {
	if full.over = p.batch.FullUntil(q); full.over == nil || q.IsSession() && m.QoS == 0 {
		return full, false
	}
	if home := q.Ephemeral().Home(); home != nil {
		full.homeEnded = home.Closed()
	}
	_, holds := p.host.holding.Load(full)
	return full, holds || p.batch.IsOverrun(q)
}

// holdDue leaves the messages that must wait in their shard, and returns the others.
func (h *Host) holdDue(from *client.Shard, run []shard.DueMessage, waits map[int]fullQueue) (rest []shard.DueMessage) {
	var held []shard.DueMessage
	for i := range run {
		if _, ok := waits[i]; ok {
			held = append(held, run[i])
		} else {
			rest = append(rest, run[i])
		}
	}
	from.HoldDue(held)
	for _, full := range waits {
		if full.over == nil {
			from.ResumeDue(h.State.State())
			break
		}
		if _, isAwaited := h.holding.LoadOrStore(full, struct{}{}); !isAwaited {
			h.Running.Go(func() { h.resumeDue(full) }) // ends when the queue has room, or the hub stops
		} else if syncs.Closed(full.over) {
			from.ResumeDue(h.State.State())
		}
	}
	return rest
}

// behindHeld returns the waits by which due messages go back behind the held messages that are being resumed.
func behindHeld(run []shard.DueMessage) map[int]fullQueue {
	waits := make(map[int]fullQueue)
	for i := range run {
		if !run[i].IsWill && !run[i].IsNotice {
			waits[i] = fullQueue{}
		}
	}
	return waits
}

// hasRoomForHeld reports whether a queue for which messages are held has room again.
func (h *Host) hasRoomForHeld() (hasRoom bool) {
	h.holding.Range(func(key, _ any) bool {
		hasRoom = syncs.Closed(key.(fullQueue).over)
		return !hasRoom
	})
	return hasRoom
}

// resumeDue waits until a queue has room, and then has all held messages of the virtual host routed again.
func (h *Host) resumeDue(full fullQueue) {
	select {
	case <-full.over:
	case <-full.homeEnded:
	case <-time.After(holdTimeout):
	case <-h.Closing:
		return
	}
	h.resumeShards() // from now on, later messages see that they would overtake
	h.holding.Delete(full)
	h.resumeShards() // for the messages that were held meanwhile
}

func (h *Host) resumeShards() {
	for _, s := range h.State.Store().Shards() {
		s.ResumeDue(h.State.State())
	}
}

// discard drops the messages of the batch.
func (p *Publisher) discard() {
	p.picker.Done()
	p.batch.Discard()
}

// SkipFloodedQueues precedes the publication of a will.
func (p *Publisher) SkipFloodedQueues() { p.skip = p.isFlooded }

// isFlooded reports whether a queue goes without a will, and counts that as a refusal. The home of a proxy reports only that its backlog is
// full, and it disconnects a clean session by itself.
func (p *Publisher) isFlooded(q *client.Queue) bool {
	if p.batch.FullUntil(q) == nil {
		return false
	}
	flooded := !q.IsSession()
	if full := q.FullBacklog(); !q.IsProxy() {
		flooded = full.Growth() > floodedGrowth && full.Status().Full
	}
	if flooded {
		p.host.State.Store().Stats().Refused.Add(1)
	}
	return flooded
}
