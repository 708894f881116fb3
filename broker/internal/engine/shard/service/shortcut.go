package service

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// shortcuts has the shortcuts past one queue; see package shardrpc.
type shortcuts struct {
	permitted *consumer     // has permits that are not revoked; nil for none
	waiting   []*remoteCall // until the queue is empty
	answers   uint64        // how often all waiting calls were answered
}

// A publisher waits for its shortcut while the queue has so few messages, for so long.
const (
	maxShortcutBacklog = 4096
	shortcutTimeout    = 20 * time.Millisecond
)

// awaitShortcut has a call of OpenShortcut wait until the queue is empty, or will not be soon.
func (c *remoteCall) awaitShortcut(q *shard.Queue) {
	v := c.agent.service
	if v.shortcuts[q] == nil {
		v.shortcuts[q] = new(shortcuts)
	}
	s := v.shortcuts[q]
	s.waiting = append(s.waiting, c)
	answers := s.answers
	if q.FinishStep(); s.answers != answers {
		return
	}
	crash.AfterFunc(shortcutTimeout, func() {
		v.shard.Later(func(*shard.Shard, int64) {
			if s.answers == answers {
				v.answerShortcuts(s, nil)
				v.reviewShortcuts(q)
			}
		})
	})
}

// reviewShortcuts revokes or gives permits after a step of a queue, whose deliveries are sent.
func (v *service) reviewShortcuts(q *shard.Queue) {
	s := v.shortcuts[q]
	if s == nil {
		return
	}
	taker, ready := soleTaker(q), q.Items().Ready()
	if s.permitted != nil && (s.permitted != taker || ready > 0) {
		s.permitted.send(&shardrpc.Event{Kind: shardrpc.Permitted})
		s.permitted = nil
	}
	if taker == nil || ready > maxShortcutBacklog {
		v.answerShortcuts(s, nil)
	} else if ready == 0 {
		v.answerShortcuts(s, taker)
	}
	if s.permitted == nil && len(s.waiting) == 0 {
		delete(v.shortcuts, q)
	}
}

// markAgain has the messages of a request count as redelivered if they may have reached a consumer. They are all for one queue, and in the
// entry that is being built. The followers mark all waiting messages, for the case that they take over.
func (a *agent) markAgain(now int64, r *shardrpc.Enqueue) {
	if len(r.Items) == 0 || !r.Items[0].Again {
		return
	}
	s := a.service.shard
	if q := s.Replica.Queues.Get(r.Items[0].Queue); q != nil {
		q.Items.MaybeDelivered = q.LastID + 1
		s.WriteRecord(now, journal.Always, &record.MaybeDelivered{})
	}
}

// soleTaker returns the consumer to which a shortcut may lead; nil if there is none.
func soleTaker(q *shard.Queue) *consumer {
	c := q.Items().SoleTaker()
	if c == nil || q.Closed() || q.Sealed() {
		return nil
	}
	if k := consumerOf(c); k.window > 0 { // its node has had the answer to its Join, and so remembers a refusal
		return k
	}
	return nil
}

// answerShortcuts gives each waiting call a permit for a consumer. If the consumer is nil, it refuses the calls.
func (v *service) answerShortcuts(s *shortcuts, to *consumer) {
	for _, c := range s.waiting {
		if c.void() {
			continue
		}
		if to != nil {
			v.permits++
			s.permitted, c.result.Shortcut = to, shardrpc.Shortcut{Member: to.agent.watermark.Member, Consumer: to.id, Permit: v.term<<32 + v.permits}
			to.send(&shardrpc.Event{Kind: shardrpc.Permitted, Permit: c.result.Shortcut.Permit})
		}
		c.answer()
	}
	s.waiting, s.answers = nil, s.answers+1
}
