package shard

import (
	"cmp"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// Data is misplaced when it is in another shard than that of its name: retained messages whose slot has gone to a new shard (see
// slots.go), and the data of a directory that some older versions opened with more shards than it was made with. Recovery keeps
// it where it is, in queues and retained messages that clients cannot see, and package migration moves it before clients are
// admitted.

// declaredElsewhere returns the declared queue with an id, which belongs to another shard; nil if there is none.
func (s *Shard) declaredElsewhere(id uint64) *Queue {
	for _, other := range s.store.shards {
		if q := other.queues[id]; q != nil && q.declared && other != s {
			return q
		}
	}
	return nil
}

// retainedTopic is a topic that has a retained message.
type retainedTopic struct {
	host  *Host
	topic string
}

// Misplaced is the data in a shard whose names belong to other shards.
type Misplaced struct {
	Queues   map[*Queue]*Queue  // each with the declared queue in its own shard
	Retained map[*Host][]string // topics
}

// Misplaced returns the shard's misplaced data. That of orphans stays where it is: Serve drops it in the shards that had it.
func (s *Shard) Misplaced() Misplaced {
	m := Misplaced{Queues: make(map[*Queue]*Queue), Retained: make(map[*Host][]string)}
	s.Ask(func(s *Shard) {
		for _, q := range s.queues {
			if q.declaredQueue != nil {
				m.Queues[q] = q.declaredQueue
			}
		}
		for t := range s.misplaced {
			if t.host.declared() {
				m.Retained[t.host] = append(m.Retained[t.host], t.topic)
			}
		}
	})
	return m
}

// MoveRetained retains misplaced messages in the shards of their topics, unless those have newer ones, and then removes them
// from this shard. After a crash in between, the next call finds the copies.
func (s *Shard) MoveRetained(h *Host, topics []string) error {
	var copies, removals []<-chan error
	for _, topic := range topics {
		if h.retained.Has(topic) {
			continue
		}
		m, err := s.readMisplaced(retainedTopic{h, topic})
		if err != nil {
			return fmt.Errorf("topic %q: %w", topic, err)
		}
		copies = append(copies, s.store.ShardFor(h.name, topic).copyRetained(h, m))
	}
	if err := firstError(copies); err != nil {
		return err
	}
	for _, topic := range topics {
		empty := &message.Message{Encoding: message.MQTT, Key: topic, Durable: true, Retain: true}
		removals = append(removals, s.send(h, &record.Retain{VirtualHost: h.name, Message: empty}))
	}
	return firstError(removals)
}

// firstError waits for all outcomes, and returns the first error.
func firstError(outcomes []<-chan error) (err error) {
	for _, done := range outcomes {
		err = cmp.Or(err, <-done)
	}
	return err
}

func (s *Shard) readMisplaced(t retainedTopic) (m *message.Message, err error) {
	if !s.Ask(func(s *Shard) { m, err = s.bodies.Read(s.misplaced[t]) }) {
		return nil, errcode.ErrClosed
	}
	return m, err
}

func (s *Shard) copyRetained(h *Host, m *message.Message) <-chan error {
	done := make(chan error, 1)
	s.Post(&copyRetainedOp{host: h, record: record.Retain{VirtualHost: h.name, Message: m}, done: done})
	return done
}

// copyRetainedOp retains a message that another shard has retained before. Unlike retainOp it ignores limits.retainedMessages.
type copyRetainedOp struct {
	host   *Host
	record record.Retain
	done   chan<- error
}

func (o *copyRetainedOp) Size() int64              { return int64(o.record.Message.Size()) }
func (o *copyRetainedOp) Abandon()                 { o.done <- errcode.ErrClosed }
func (o *copyRetainedOp) Fail(_ *Shard, err error) { o.done <- unavailable(err) }

func (o *copyRetainedOp) Run(s *Shard, now int64) {
	o.record.Offset = s.writeRecord(now, journal.Always, &o.record)
	s.SetHasMessages()
	s.OnCommit(o)
	s.ProposeIfFull(now)
}

func (o *copyRetainedOp) Commit(s *Shard, now int64, index uint64) {
	s.applyProposed(now, index, o.host, &o.record)
	o.done <- nil
}

// spreadIDs makes shards give different ids to the queues of sessions: each counts in steps of the number of shards.
func (st *Store) spreadIDs() {
	count, last, apart := uint64(len(st.shards)), uint64(0), true
	for _, s := range st.shards {
		n := s.lastID &^ sessionQueueBit
		last, apart = max(last, n), apart && n%count == uint64(s.number)
	}
	if apart {
		return
	}
	for _, s := range st.shards {
		s.lastID = sessionQueueBit | (last/count+1)*count + uint64(s.number)
	}
}
