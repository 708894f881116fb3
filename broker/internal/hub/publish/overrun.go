package publish

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/batch"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// Due messages and wills have no publisher that could wait for a full backlog.
//
// A due message for a queue that is overrun stays in the log of its shard, and goes to no queue until that queue has room. It still counts
// among the delayed messages of its virtual host, which have the share of a backlog together.
//
// A due message or a will stays there too while the node of one of its clean sessions or exclusive queues is away, or has no memory for it.
// It is retained meanwhile, and the objects of the other nodes get it; see batch.Batch.OfferDue.
//
// Nothing limits wills except the logins of their clients, and a consumer must not be refused for a stalled queue. So a queue that has grown
// twice as far goes without wills, and all other queues get them.

const (
	// floodedGrowth is the alarm.Backlog.Growth beyond which a queue gets no wills.
	floodedGrowth = 2
	// holdTimeout is when held messages are routed again although their queue is still full, since the bindings may have changed.
	holdTimeout = 10 * time.Minute
)

// holdsDue reports whether a due message must wait for a queue. Once a message waits, later messages must not overtake it.
func (p *Publisher) holdsDue(q *client.Queue, m *message.Message) (full batch.Stall, waits bool) {
	if full.Over = p.batch.FullUntil(q); full.Over == nil || q.IsSession() && m.QoS == 0 {
		return full, false
	}
	if home := q.Ephemeral().Home(); home != nil {
		full.HomeEnded = home.Closed()
	}
	_, holds := p.host.holding.Load(full)
	return full, holds || p.batch.IsOverrun(q)
}

// holdDue leaves the messages that must wait in their shard, and returns the others.
func (h *Host) holdDue(from *client.Shard, run []shard.DueMessage, waits map[int]batch.Stall) (rest []shard.DueMessage) {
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
		if full.Over == nil {
			from.ResumeDue(h.State.State())
			break
		}
		if _, isAwaited := h.holding.LoadOrStore(full, struct{}{}); !isAwaited {
			h.Running.Go(func() { h.resumeDue(full) }) // ends when the stall is over, or the hub stops
		} else if full.IsOver() {
			from.ResumeDue(h.State.State())
		}
	}
	return rest
}

// behindHeld returns the waits by which due messages go back behind the held messages that are being resumed.
func behindHeld(run []shard.DueMessage) map[int]batch.Stall {
	waits := make(map[int]batch.Stall)
	for i := range run {
		if !run[i].IsWill && !run[i].IsNotice || run[i].IsBehindOffers() {
			waits[i] = batch.Stall{}
		}
	}
	return waits
}

// stallsOf returns the stalls of a shard's due messages. Only the shard's mover calls it.
func (h *Host) stallsOf(from *client.Shard) *batch.Stalls {
	s, _ := h.stalls.LoadOrStore(from, new(batch.Stalls))
	return s.(*batch.Stalls)
}

// hasRoomForHeld reports whether a stall for which messages are held is over.
func (h *Host) hasRoomForHeld() (hasRoom bool) {
	h.holding.Range(func(key, _ any) bool {
		hasRoom = key.(batch.Stall).IsOver()
		return !hasRoom
	})
	return hasRoom
}

// resumeDue waits until a stall is over, and then has all held messages of the virtual host routed again.
func (h *Host) resumeDue(full batch.Stall) {
	select {
	case <-full.Over:
	case <-full.HomeEnded:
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

// DiscardAtFullDisk drops the messages of the batch if a full disk might refuse them, and reports whether it has.
func (p *Publisher) DiscardAtFullDisk() bool {
	full := p.batch.NeedsFullDisk()
	if full {
		p.discard()
	}
	return full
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
	full := q.FullBacklog()
	if !q.IsProxy() {
		flooded = full.Growth() > floodedGrowth && full.Status().Full
	}
	if flooded {
		p.host.State.Store().Stats().Refused.Add(1)
	}
	return flooded
}
