package shard

import (
	"fmt"
	"slices"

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
			first = fmt.Errorf("queue %q in vhost %q: item %d: %w", q.name, q.host.name, ds[i].ID, err)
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
	for _, q := range s.queues {
		n := len(q.unreadable)
		q.unreadable = slices.DeleteFunc(q.unreadable, func(it queue.Item) bool {
			if it.Ref.Index == index {
				q.state.Restore(it)
			}
			return it.Ref.Index == index
		})
		if len(q.unreadable) < n {
			s.resume(q, now)
		}
	}
	s.unpark(func(d delayed) bool { return d.ref.Index == index })
	s.readUnread(func(ref queue.Ref) bool { return ref.Index == index })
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
		if it, ok := q.state.Reclaim(c, &d); ok {
			q.unreadable = append(q.unreadable, it)
		}
		return true
	})
}
