package shard

import (
	"errors"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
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
	var memory, bodies, states, unlogged int64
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
			if err := q.auditSizes(); err != nil {
				errs = append(errs, fmt.Errorf("queue %q: %w", q.name, err))
			}
			memory, bodies, states = memory+inMemory, bodies+inCache, states+q.log.StateBytes()
			if q.shard != nil {
				unlogged += q.held + q.workView().spilled.Bytes()
			}
		}), wait)
	}
	if n := st.Pressure().Memory.Used(); n != memory {
		errs = append(errs, fmt.Errorf("%d bytes are counted that only memory has, there are %d", n, memory))
	}
	if n := st.Budget().Kinds()[budget.States].Bytes; n != states {
		errs = append(errs, fmt.Errorf("%d bytes of states are counted, there are %d", n, states))
	}
	if n := st.unlogged.Load(); n != unlogged {
		errs = append(errs, fmt.Errorf("%d bytes of unlogged messages are counted, there are %d", n, unlogged))
	}
	if n := st.bodies.Load(); n != bodies {
		errs = append(errs, fmt.Errorf("%d bytes of durable messages are counted in memory, there are %d", n, bodies))
	}
	return errors.Join(errs...)
}

// auditSizes compares the size of a queue, and the parts of its scratch.Set, with its items.
func (q *Queue) auditSizes() error {
	var size, bodies int64
	q.Items().Each(func(it *queue.Item) {
		size += int64(it.Size)
		bodies += int64(it.BodySize())
	})
	if bodies != q.Items().BodyBytes() {
		return fmt.Errorf("%d bytes of bodies are counted, there are %d", q.Items().BodyBytes(), bodies)
	}
	if size != q.Items().Size() {
		return fmt.Errorf("%d bytes of messages are counted, there are %d", q.Items().Size(), size)
	}
	if q.IsSubQueue() || q.spilled() == nil {
		return nil
	}
	parts := []*queue.Queue{q.Items(), q.log.Dead.Pending()}
	if sub := q.ExistingSubQueue(); sub != nil {
		parts = append(parts, sub.Items(), sub.log.Dead.Pending())
	}
	spilled := 0
	for _, part := range slices.DeleteFunc(parts, func(p *queue.Queue) bool { return p == nil }) {
		part.Each(func(it *queue.Item) {
			if it.IsSpilled() {
				spilled++
			}
		})
	}
	if spilled != q.spilled().Parts() {
		return fmt.Errorf("the scratch files keep %d messages, and %d are spilled", q.spilled().Parts(), spilled)
	}
	return nil
}
