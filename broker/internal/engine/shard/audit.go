package shard

import (
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/delay"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// Audit compares the store's counters with the contents of the store and its queues, of which it knows only durable
// ones. No operation may be under way.
func (st *Store) Audit(queues []*Queue) error {
	var errs []error
	waiting := make(map[*state.Host]int64)
	for _, s := range st.shards {
		s.Ask(func(s *Shard) {
			if err := s.Group().Entries.Audit(); err != nil {
				errs = append(errs, fmt.Errorf("shard %d: %w", s.Number(), err))
			}
			s.Replica.Delays.Each(func(d state.Delayed) { waiting[d.Host]++ })
		})
	}
	memory, bodies := int64(0), int64(0)
	st.transientDelays.Each(func(f delay.Message[*Host]) {
		waiting[f.Host.Host]++
		memory += f.Size()
	})
	for _, h := range st.replicas.Hosts() {
		if n := int64(h.Delayed()); n != waiting[h] {
			errs = append(errs, fmt.Errorf("vhost %q counts %d delayed messages and has %d", h.Name(), n, waiting[h]))
		}
	}
	for _, q := range queues {
		q.send(localStep(func(q *Queue, _ int64) {
			inMemory, inCache := bodyBytes(q)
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
func bodyBytes(q *Queue) (inMemory, inCache int64) {
	add := func(it *queue.Item) {
		switch {
		case !it.Durable:
			inMemory += int64(it.Size) + message.Overhead
		case it.Message != nil:
			inCache += int64(it.Size)
		}
	}
	q.Items().Each(add)
	q.Items().Annotations.Each(func(_ uint64, text []byte) { inMemory += int64(len(text)) })
	if q.log.Dead.Pending() != nil {
		q.log.Dead.Pending().Each(add)
	}
	return inMemory, inCache
}
