package state

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/ordered"
)

// The state of work queues beside their items: retries, the states of groups, the IDs for duplicate detection, and sub-queues.
// A sub-queue is a queue of the same shard whose id follows from its parent's. It begins when it is first needed, and ends with its parent.

// applyWork is apply for the records of work queues.
func (qs *Queues) applyWork(e entry, rec record.Record) bool {
	switch rec := rec.(type) {
	case *record.SetAside:
		if q := qs.changing(rec.Queue); q != nil {
			for _, change := range rec.Items {
				q.Items.RestoreAside(change)
			}
		}
	case *record.Bury:
		qs.bury(rec)
	case *record.GroupState:
		if q := qs.changingAny(e, rec.Queue); q != nil {
			q.Items.SetGroupState(rec.GroupState)
			q.Stateful = true
		}
	case *record.Seen:
		if q := qs.changingAny(e, rec.Queue); q != nil {
			q.see(rec)
		}
	case *record.ForgetSeen:
		if q := qs.changing(rec.Queue); q != nil {
			q.forgetSeen(rec.Before)
		}
	default:
		return false
	}
	return true
}

// changingAny is changing for a record that may be the first one of its queue. A proposer lacks the queue only if it has deleted it since.
func (qs *Queues) changingAny(e entry, id uint64) *Queue {
	if !e.proposed {
		qs.getOrMake(id)
	}
	return qs.changing(id)
}

// SubQueue returns the sub-queue of a queue, which it makes if need be.
func (qs *Queues) SubQueue(parent *Queue) *Queue {
	id := record.SubQueueID(parent.ID)
	sub := qs.byID[id]
	switch {
	case parent.IsOrphan() && sub == nil:
		return qs.make(id, parent.Host, nil, nil)
	case parent.IsOrphan() || sub != nil && !sub.IsOrphan():
		return sub
	}
	sub = qs.replica.owner.NewSubQueue(parent, id)
	if orphan := qs.Add(sub); orphan != nil {
		orphan.Owner.Inherited()
	}
	return sub
}

func (qs *Queues) bury(rec *record.Bury) {
	q := qs.changing(rec.Queue)
	if q == nil {
		return
	}
	sub := qs.SubQueue(q)
	sub.Owner.Changed()
	move := func(it *queue.Item) {
		q.Bury(sub, &queue.Dead{Item: *it, Reason: rec.Reason, Annotations: q.Items.Annotations.Of(it.ID)})
	}
	for _, run := range rec.Runs {
		q.Items.Remove(run.First, run.Last, move)
		if q.Dead.Pending() != nil {
			q.Dead.Pending().Remove(run.First, run.Last, move)
		}
	}
}

// Bury gives an item that has left the queue to its sub-queue.
func (q *Queue) Bury(sub *Queue, d *queue.Dead) {
	q.Items.Annotations.Trim(d.ID)
	sub.Items.Bury(d)
}

// A workSnapshot has the state of a work queue beside its items. It takes constant time to make, and any goroutine may capture it.
type workSnapshot struct {
	queue.WorkSnapshot
	id   uint64
	seen ordered.Map[uint64, seen] // nil for none
}

func (q *Queue) snapshotWork() workSnapshot {
	s := workSnapshot{WorkSnapshot: q.Items.WorkSnapshot(), id: q.ID}
	if q.Seen != nil {
		s.seen = q.Seen.byItem.Clone()
	}
	return s
}

func (qs *Queues) snapshotWork() (all []workSnapshot) {
	for _, q := range qs.byID {
		if q.Items.HasWork() || q.Seen != nil {
			all = append(all, q.snapshotWork())
		}
	}
	return all
}

func (s workSnapshot) capture(c *checkpoint.State) {
	if retries := s.Retries(); len(retries) > 0 {
		c.Retries = append(c.Retries, record.SetAside{Queue: s.id, Items: retries})
	}
	states := s.GroupStates()
	c.GroupStates = slices.Grow(c.GroupStates, len(states))
	for _, state := range states {
		c.GroupStates = append(c.GroupStates, record.GroupState{Queue: s.id, GroupState: *state})
	}
	if s.seen == nil {
		return
	}
	c.Seen = slices.Grow(c.Seen, s.seen.Len())
	s.seen.Scan(func(item uint64, id seen) bool {
		c.Seen = append(c.Seen, record.Seen{Queue: s.id, Item: item, Hash: id.hash, Until: id.until})
		return true
	})
}

// stepItems is how many states or IDs a restore adds in one step. Steps of retries are larger, because each has to find its first item.
const (
	stepItems   = 512
	stepRetries = 16 * stepItems
)

// restoreWork restores what some work queues keep beside their items.
func (qs *Queues) restoreWork(c *checkpoint.State, wanted func(*Queue) bool, step func()) {
	with := func(i int, id uint64, restore func(*Queue)) {
		if q := qs.byID[id]; q != nil && wanted(q) {
			if restore(q); i%stepItems == 0 {
				step()
			}
		}
	}
	for _, r := range c.Retries {
		for items := range slices.Chunk(r.Items, stepRetries) {
			with(0, r.Queue, func(q *Queue) { q.Items.RestoreRetries(items) })
		}
	}
	for i, s := range c.GroupStates {
		with(i, s.Queue, func(q *Queue) {
			q.Items.SetGroupState(s.GroupState)
			q.Stateful = true
		})
	}
	for i := range c.Seen {
		with(i, c.Seen[i].Queue, func(q *Queue) { q.see(&c.Seen[i]) })
	}
}

// inheritWork is the part of inherit for a work queue.
func (q *Queue) inheritWork(orphan *Queue) {
	work := orphan.Items.WorkSnapshot()
	q.Items.RestoreRetries(work.Retries())
	for _, s := range work.GroupStates() {
		q.Items.SetGroupState(*s)
	}
	q.Seen, q.Stateful = orphan.Seen, orphan.Stateful
}
