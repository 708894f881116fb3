package shard

import (
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/delay"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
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
	var memory, bodies, states int64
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
			inMemory, inCache := q.log.BodyBytes()
			if inMemory != q.held {
				errs = append(errs, fmt.Errorf("queue %q counts %d bytes in memory and has %d", q.name, q.held, inMemory))
			}
			memory, bodies, states = memory+inMemory, bodies+inCache, states+q.log.StateBytes()
		}), wait)
	}
	if n := st.Pressure().Memory.Used(); n != memory {
		errs = append(errs, fmt.Errorf("%d bytes are counted that only memory has, there are %d", n, memory))
	}
	if n := st.Budget().Kinds()[budget.States].Bytes; n != states {
		errs = append(errs, fmt.Errorf("%d bytes of states are counted, there are %d", n, states))
	}
	if n := st.bodies.Load(); n != bodies {
		errs = append(errs, fmt.Errorf("%d bytes of durable messages are counted in memory, there are %d", n, bodies))
	}
	return errors.Join(errs...)
}
