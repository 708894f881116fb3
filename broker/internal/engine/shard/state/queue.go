package state

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// A Queue has the items of a declared queue or of a session. Package shard also uses it for transient queues, which are in no replica.
type Queue struct {
	// Immutable.
	Host    *Host
	Session *Session // nil for other queues
	Owner   QueueOwner
	ID      uint64 // in the log; zero for transient queues

	Fates Fates

	// Items has the ready and the delivered items.
	Items *queue.Queue
	// LastID is the ID of the newest item that was proposed.
	LastID uint64
	// The log still has the items in Settling, Dead and Unreadable, although they have left Items.
	Settling   queue.Settling // their settlement is on its way to the log
	Dead       deadletter.Backlog
	Unreadable []queue.Item // their bodies cannot be read
	Seen       *Window      // nil while it has no IDs

	Stateful bool // the log has had the state of one of its groups
	Declared bool // immutable; the queue is an object of the catalogue
	Used     bool // an auto-delete queue has had a consumer; see record.InUse
	Deleted  bool // the catalogue has deleted the queue while its shard followed
	Ending   bool // its session ends, and it takes no more messages
	Closed   bool // the queue is gone
}

// QueueOptions returns the options of a queue that has no settings: the queue of a session, or with nil any other.
func QueueOptions(s *Session) queue.Options {
	return queue.Options{NoDeadLetter: true, KeepSent: s != nil, CountHeads: s != nil}
}

// IsOrphan reports whether the log has the queue and the catalogue does not.
func (q *Queue) IsOrphan() bool { return q.Host.name == "" }

// holderOf returns the pending dead letters if an item is among them, and otherwise Items. The records of a return may
// follow the record of the item's death.
func (q *Queue) holderOf(item uint64) *queue.Queue {
	if dead := q.Dead.Pending(); dead != nil && dead.IsReady(item) {
		return dead
	}
	return q.Items
}

func (q *Queue) eachRef(first, last uint64, fn func(queue.Ref)) {
	q.Items.EachRef(first, last, fn)
	for _, it := range q.Settling.Items() {
		fn(it.Ref)
	}
	for _, it := range q.Unreadable {
		fn(it.Ref)
	}
	q.Dead.EachSent(func(it *queue.Item) {
		if it.Durable {
			fn(it.Ref)
		}
	})
	if q.Dead.Pending() != nil {
		q.Dead.Pending().EachRef(first, last, fn)
	}
}

func (q *Queue) capture(c *checkpoint.State) {
	items := q.Items.Snapshot(slices.Concat(q.Settling.Items(), q.Items.Effects.Departed(), q.Dead.FirstAttempts(), q.Unreadable))
	c.Queues = append(c.Queues, checkpoint.Queue{ID: q.ID, Next: max(items.Next(), q.LastID+1), Items: items})
	q.captureFates(c)
	if q.Used {
		c.InUse = append(c.InUse, q.ID)
	}
	if dead := q.Dead.Snapshot(); dead != nil {
		c.DeadLetters = append(c.DeadLetters, checkpoint.Queue{ID: q.ID, Items: dead})
	}
	q.Items.Annotations.Each(func(item uint64, text []byte) {
		c.Annotations = append(c.Annotations, checkpoint.Annotations{Queue: q.ID, Item: item, Text: text})
	})
}

// TakesMessages reports whether the queue is neither gone nor the queue of an ending session.
func (q *Queue) TakesMessages() bool { return !q.Closed && !q.Ending }

// BytesOf estimates the size of n of the items that this replica has as ready. It is exact for none and for all.
func (q *Queue) BytesOf(n int) int64 {
	if ready := q.Items.Ready(); n < ready {
		return q.Items.Bytes() / int64(ready) * int64(n)
	}
	return q.Items.Bytes()
}

// IsBlank reports whether the queue is declared, and no record of the log has changed it.
func (q *Queue) IsBlank() bool { return q.Declared && q.LastID == 0 && !q.Used && !q.Stateful }

// inherit gives a new queue the contents of the orphan with its id. Their live bytes stay as they are.
func (q *Queue) inherit(orphan *Queue) {
	orphan.Items.Snapshot(nil).Blocks(func(block []byte) { must(q.Items.RestoreBlock(block, func(*queue.Item) {})) })
	orphan.Items.Annotations.Each(q.Items.Annotations.Restore)
	q.Items.SkipIDs(orphan.Items.NextID())
	q.Items.MaybeDelivered = orphan.Items.MaybeDelivered
	q.LastID, q.Dead, q.Used = orphan.LastID, orphan.Dead, orphan.Used
	q.Fates.setLogged(orphan.Fates.logged())
	q.inheritWork(orphan)
	orphan.Closed = true
}

// BodyBytes returns the size of the messages that are in memory only, with their annotations, and of the durable
// ones that are in memory as well.
func (q *Queue) BodyBytes() (inMemory, inCache int64) {
	add := func(it *queue.Item) {
		switch {
		case it.IsSpilled():
		case !it.Durable:
			inMemory += int64(it.Size) + message.Overhead
		case it.Message != nil:
			inCache += int64(it.Size)
		}
	}
	q.Items.Each(add)
	if q.Dead.Pending() != nil {
		q.Dead.Pending().Each(add)
	}
	return inMemory, inCache
}
