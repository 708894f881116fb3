package shard

import (
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/body"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// load reads the bodies of deliveries that only the log holds. A message that cannot be read stays nil; the first
// error is returned.
func (s *Shard) load(q *Queue, ds []queue.Delivery) (first error) {
	for i := range ds {
		if ds[i].Message != nil {
			continue
		}
		m, err := s.bodies.Read(ds[i].Ref)
		if err == nil {
			ds[i].Message = m
		} else if first == nil {
			first = fmt.Errorf("queue %q in vhost %q: item %d: %w", q.name, q.host.Name(), ds[i].ID, err)
		}
	}
	return first
}

// A message that cannot be read from the log, because of a bad sector or a changed file, is neither delivered nor
// settled. It is set aside: the log keeps it, and the next start tries again. With peers the group fetches it from one.

// repaired returns the messages of an entry to their places, when another replica has supplied their bodies.
func (s *Shard) repaired(index uint64) {
	now := s.store.Now()
	s.bodies.Reset()
	for q := range s.Queues {
		n := len(q.log.Unreadable)
		q.log.Unreadable = slices.DeleteFunc(q.log.Unreadable, func(it queue.Item) bool {
			if it.Ref.Index == index {
				q.Items().Restore(it)
			}
			return it.Ref.Index == index
		})
		if len(q.log.Unreadable) < n {
			q.Resume(now)
		}
	}
	s.Replica.Delays.Unpark(func(d state.Delayed) bool { return d.Ref.Index == index })
	s.Replica.Retained.ReadUnread(func(ref queue.Ref) bool { return ref.Index == index })
}

// damaged reports that the log lacks a message that the shard refers to.
func (s *Shard) damaged(err error) {
	if s.Group().HasPeers() {
		s.store.Logger().Warn("stored message cannot be read; it waits for a copy from another node", "error", err)
		return
	}
	s.store.Logger().Error("stored message cannot be read; the log keeps it, and the next start tries again", "error", err)
}

// readable reads the bodies of deliveries, and returns the deliveries whose bodies it could read.
func (q *Queue) readable(c *queue.Consumer, ds []queue.Delivery) []queue.Delivery {
	err := q.shard.load(q, ds)
	if err == nil {
		return ds
	}
	q.shard.damaged(err)
	return slices.DeleteFunc(ds, func(d queue.Delivery) bool {
		if d.Message != nil {
			return false
		}
		if it, ok := c.Reclaim(&d); ok {
			q.log.Unreadable = append(q.log.Unreadable, it)
		}
		return true
	})
}

// ReadStored reads a message from the log, on the shard's goroutine. It logs a failure, with the description that what returns.
func (s *Shard) ReadStored(ref queue.Ref, what func() string) (body.Stored, error) {
	stored, err := s.bodies.ReadStored(ref)
	if err != nil {
		s.damaged(fmt.Errorf("%s: %w", what(), err))
	}
	return stored, err
}
