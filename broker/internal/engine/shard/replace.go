package shard

import (
	"maps"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/schedule"
)

// replace replaces the state of a running follower, whose group counts no live bytes. The hub and the router hold its
// declared queues, sessions and producers, so those that remain are the same objects afterwards. Items that may
// have been delivered keep that mark.
func (s *Shard) replace(c *checkpoint.State) error {
	marks := make(map[uint64]uint64, len(s.queues))
	for id, q := range s.queues {
		marks[id] = q.state.MaybeDelivered()
	}
	maps.DeleteFunc(s.hosts, func(_ string, h *Host) bool { return h.superseded() })
	s.clearMessages()
	s.clearRetained(c.Retained)
	s.endAbsent(c)
	if err := s.restore(c); err != nil {
		return err
	}
	for sess := range s.sessions {
		sess.setWill(s.wills[sess]) // not before: a connection that ends meanwhile must find its will
	}
	s.readUnread(func(queue.Ref) bool { return true })
	for id, q := range s.queues {
		q.state.RestoreMaybeDelivered(marks[id])
		q.publishState()
	}
	return nil
}

// clearMessages drops items, delayed messages, wills, transactions and deduplication entries.
func (s *Shard) clearMessages() {
	s.eachDelayed(func(d delayed) { d.host.delayed.Add(-1) })
	for _, w := range s.wills {
		if w.due == never {
			w.host.delayed.Add(1) // it was not counted
		}
	}
	s.delays, s.parked = schedule.Schedule[delayed]{}, nil
	clear(s.moving)
	clear(s.wills)
	clear(s.scheduledWills)
	clear(s.prepared)
	clear(s.decided)
	clear(s.aborted)
	clear(s.aborting)
	clear(s.dedup)
	s.bodies.Reset()
	for _, q := range s.queues {
		q.clear()
	}
}

// clear drops the items of a queue without consumers, and the state that only a leader has.
func (q *Queue) clear() {
	q.publishState()
	q.forgetBodies()
	q.state, q.settling, q.unreadable = q.state.Emptied(), queue.Settling{}, nil
	q.dead.Clear()
	q.used, q.ending = false, false
	q.inFlight, q.flightSize, q.examining = 0, 0, false
	if q.timer != nil {
		q.timer.Stop()
	}
}

// clearRetained drops the retained messages, except for the bodies of those that remain.
func (s *Shard) clearRetained(remaining []checkpoint.Retained) {
	clear(s.misplaced)
	clear(s.unread)
	gone := make(positions)
	s.eachRetained(func(h *Host, topic string, at queue.Ref) { gone[retainedTopic{h, topic}] = at })
	for _, r := range remaining {
		if t := (retainedTopic{s.hostOf(r.VirtualHost), r.Topic}); gone[t] == r.Ref {
			delete(gone, t)
		}
	}
	for t := range gone {
		t.host.retained.Clear(t.topic)
	}
	clear(s.retainedCounts)
}

// endAbsent ends the clients and queues that a state lacks. A declared queue stays: it may be newer than the state.
func (s *Shard) endAbsent(c *checkpoint.State) {
	present := make(map[uint64]bool)
	for i := range c.Queues {
		present[c.Queues[i].ID] = true
	}
	for _, p := range c.Producers {
		present[p.ID] = true
	}
	a := applier{shard: s}
	for id, q := range s.queues {
		switch {
		case q.session != nil && (!present[id] || q.host != s.hostOf(q.host.name)):
			a.endClient(id)
		case !present[id] && (q.isOrphan() || q.deleted):
			a.apply(&record.DeleteQueue{Queue: id})
		}
	}
	for id, p := range s.producers {
		if !present[id] || p.host != s.hostOf(p.host.name) {
			a.endClient(id)
		}
	}
}
