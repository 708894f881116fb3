package shard

import (
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/body"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
)

// load reads the bodies of deliveries that only the disk holds. A message that cannot be read stays nil; load logs and returns the first
// error.
func (q *Queue) load(ds []queue.Delivery) (first error) {
	for i := range ds {
		if ds[i].Message != nil {
			continue
		}
		if q.shard != nil {
			q.shard.examiners.read += int(ds[i].Size)
		}
		m, err := q.read(&ds[i].Item)
		if err == nil {
			ds[i].Message = m
		} else if first == nil {
			first = q.reportUnreadable(&ds[i].Item, err)
		}
	}
	return first
}

func (q *Queue) read(it *queue.Item) (*message.Message, error) {
	if !it.IsSpilled() {
		return q.shard.bodies.Read(it.Ref)
	}
	m := new(message.Message)
	return m, q.readSpilled(m, it.Ref)
}

// readInto is read without an allocation.
func (q *Queue) readInto(m *message.Message, it *queue.Item) error {
	if it.IsSpilled() {
		return q.readSpilled(m, it.Ref)
	}
	return q.shard.bodies.ReadInto(m, it.Ref)
}

// reportUnreadable logs why the message of an item cannot be read, and returns the error with the item's name.
func (q *Queue) reportUnreadable(it *queue.Item, err error) error {
	err = fmt.Errorf("queue %q in vhost %q: item %d: %w", q.name, q.host.Name(), it.ID, err)
	if it.IsSpilled() {
		q.reportLost(err)
	} else {
		q.shard.damaged(err)
	}
	return err
}

// setUnreadableAside takes an item that has left the queue because its message cannot be read. A spilled item can never be repaired.
func (q *Queue) setUnreadableAside(it queue.Item) {
	if it.Durable {
		q.log.Unreadable = append(q.log.Unreadable, it)
		return
	}
	const dead = false
	q.Items().FinishWithdrawn(&it, dead)
	q.CountUnlogged(fate.Purged, 1)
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
	if q.load(ds) == nil {
		return ds
	}
	return slices.DeleteFunc(ds, func(d queue.Delivery) bool {
		if d.Message != nil {
			return false
		}
		if it, ok := c.Reclaim(&d); ok {
			q.setUnreadableAside(it)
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
