package queue

import "slices"

// A consumer can refuse to get an item again. The item waits for other consumers, and the consumer skips it: it
// selects as long as an item that it refused is in the queue.

// refusals are the items that consumers refused.
type refusals struct {
	by map[uint64][]*Consumer // by the ID of the item; nil unless a consumer selects because of them
}

// refused reports whether a consumer refused an item.
func (r *refusals) refused(c *Consumer, id uint64) bool {
	return len(r.by) > 0 && slices.Contains(r.by[id], c)
}

// forget drops the refusals of an item that leaves the queue.
func (r *refusals) forget(id uint64) {
	if len(r.by) > 0 {
		delete(r.by, id)
	}
}

// leave drops the refusals of a consumer.
func (r *refusals) leave(c *Consumer) {
	if !c.refuses {
		return
	}
	for id, by := range r.by {
		if i := slices.Index(by, c); i >= 0 {
			if r.by[id] = slices.Delete(by, i, i+1); len(r.by[id]) == 0 {
				delete(r.by, id)
			}
		}
	}
}

// over reports whether consumers still select though no refused item is left.
func (r *refusals) over() bool { return r.by != nil && len(r.by) == 0 }

// refuse records that a consumer must not get an item again, and returns the resulting outcome for the item.
func (q *Queue) refuse(c *Consumer, it *Item, o Outcome) Outcome {
	if !q.options.NoDeadLetter {
		return Reject
	}
	if r := &q.refusals; c != nil && !c.gone && c.tenure == nil { // no item of an exclusive group is skipped
		if r.by == nil {
			r.by = make(map[uint64][]*Consumer)
		}
		if !r.refused(c, it.ID) {
			r.by[it.ID] = append(r.by[it.ID], c)
		}
		c.refuses = true
		c.queue.selection.adapt(c)
		c.queue.groups.giveUp(c, it)
	}
	if o == FailUndeliverable {
		return Fail
	}
	return Release
}

// acceptAll makes consumers that selected only because of their refusals take the first item again.
func (r *refusals) acceptAll(q *Queue) {
	*r = refusals{}
	for c := range q.Consumers.all() {
		c.refuses = false
		q.selection.adapt(c)
	}
}
