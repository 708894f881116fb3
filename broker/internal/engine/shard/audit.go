package shard

import (
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/delay"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// Checkpoint makes a checkpoint of every group, even while entries are on their way to the log.
func (st *Store) Checkpoint() {
	st.compactor.CheckpointAll()
}

// Audit compares the store's counters with the contents of the store and its queues, of which it knows only durable
// ones. No operation may be under way.
func (st *Store) Audit(queues []*Queue) error {
	var errs []error
	waiting := make(map[*Host]int64)
	for _, s := range st.shards {
		s.Ask(func(s *Shard) {
			if err := s.Group().Audit(); err != nil {
				errs = append(errs, fmt.Errorf("shard %d: %w", s.number, err))
			}
			s.eachDelayed(func(d delayed) { waiting[d.host]++ })
			for _, w := range s.wills {
				if w.due == never {
					waiting[w.host]--
				}
			}
		})
	}
	memory, bodies := int64(0), int64(0)
	st.transientDelays.Each(func(f delay.Message[*Host]) {
		waiting[f.Host]++
		memory += f.Size()
	})
	for _, h := range st.hosts {
		if n := h.delayed.Load(); n != waiting[h] {
			errs = append(errs, fmt.Errorf("vhost %q counts %d delayed messages and has %d", h.name, n, waiting[h]))
		}
	}
	for _, q := range queues {
		q.send(localStep(func(q *Queue, _ int64) {
			inMemory, inCache := q.bodyBytes()
			if inMemory != q.held {
				errs = append(errs, fmt.Errorf("queue %q counts %d bytes in memory and has %d", q.name, q.held, inMemory))
			}
			memory, bodies = memory+inMemory, bodies+inCache
		}), wait)
	}
	if n := st.Pressure().Memory.Used(); n != memory {
		errs = append(errs, fmt.Errorf("%d bytes are counted that only memory has, there are %d", n, memory))
	}
	if n := st.bodies.Load(); n != bodies {
		errs = append(errs, fmt.Errorf("%d bytes of durable messages are counted in memory, there are %d", n, bodies))
	}
	return errors.Join(errs...)
}

// bodyBytes returns the size of the messages that are in memory only, with their annotations, and of the durable
// ones that are in memory as well.
func (q *Queue) bodyBytes() (inMemory, inCache int64) {
	add := func(it *queue.Item) {
		switch {
		case !it.Durable:
			inMemory += int64(it.Size) + message.Overhead
		case it.Message != nil:
			inCache += int64(it.Size)
		}
	}
	q.state.Each(add)
	q.state.EachAnnotation(func(_ uint64, text []byte) { inMemory += int64(len(text)) })
	if q.dead.Pending() != nil {
		q.dead.Pending().Each(add)
	}
	return inMemory, inCache
}

// DeadInHand returns how many dead items the queue keeps, on their way to the exchange or until their settlement is in the log.
func (q *Queue) DeadInHand() (n int) {
	q.do(func(q *Queue, _ int64) {
		n = len(q.settling.Items())
		q.dead.EachSent(func(*queue.Item) { n++ })
		if q.deadLetter != nil {
			n = max(n, q.deadLetter.Waiting())
		}
	})
	return n
}

// DedupEntries returns how many deduplication entries the shards have.
func (st *Store) DedupEntries() (n int) {
	for _, s := range st.shards {
		s.Ask(func(s *Shard) { n += len(s.dedup) })
	}
	return n
}
