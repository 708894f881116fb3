package shard

import (
	"cmp"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
)

// MaxPurged is the largest number of ready messages that leave a queue together.
const MaxPurged = 1 << 16

// Answer makes a call about the queue itself. Both ways of a request end here: Call on this node, and package service for any node.
func (q *Queue) Answer(c *shardrpc.Call, r *shardrpc.Result) {
	items := q.Items()
	switch c.Operation {
	case shardrpc.Count:
		r.Ready, r.Unacked, r.Consumers, r.Before = items.Ready(), items.Unacked(), items.Consumers.Active(), items.NextID()
		r.Removed = int(q.log.Fates.Load()[fate.Overflowed])
	case shardrpc.Purge: // it is repeated with the Before of the last result, so that messages that come meanwhile stay
		if r.Before = c.Before; r.Before == 0 {
			r.Before, r.Unreadable = items.NextID(), q.forgetUnreadable()
		}
		r.Removed = items.Purge(r.Before, MaxPurged)
	case shardrpc.Lock:
		q.Removal().lock(Condition{Unused: c.Unused, Without: Contents(c.Without)}, c.On, r)
	case shardrpc.Unlock:
		q.Removal().Unlock()
	case shardrpc.DiscardWhenEmpty:
		q.discardWhenEmpty = c.On && q.deleting == nil
		r.OK = q.deleting == nil && !q.Removal().drained()
	default: // Exists, Redeclare and Join wait for the outcome of a deletion
		if r.Busy = q.deleting != nil; !r.Busy && c.Operation == shardrpc.Redeclare {
			q.Removal().redeclare()
		}
	}
}

// A Result answers a call.
type Result struct {
	shardrpc.Result
	// Unlocked is closed when it is worth repeating a call that is Busy.
	Unlocked <-chan struct{}
}

// Call sends a call to the queue's owner on this node, and waits for the result. The error may be the result's.
func (q *Queue) Call(c shardrpc.Call) (r Result, err error) {
	switch c.Operation {
	case shardrpc.Exists, shardrpc.Count, shardrpc.Lock:
		if q.shard == nil && q.answerAtOnce(&c, &r.Result) {
			return r, r.Err()
		}
	}
	return (&call{Call: c}).send(q)
}

// answerAtOnce answers a call that does not change the items or consumers of a transient queue, and so has no effects. It returns
// false if the queue is being deleted.
func (q *Queue) answerAtOnce(c *shardrpc.Call, r *shardrpc.Result) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.log.Closed || q.deleting != nil {
		return false
	}
	q.Answer(c, r)
	return true
}

// A call is a request of Queue.Call, or of Queue.Join with a consumer.
type call struct {
	shardrpc.Call
	consumer *Consumer
	options  *ConsumerOptions

	result Result
	term   uint64 // of the shard
	err    error
}

func (c *call) send(q *Queue) (Result, error) {
	mode := wait
	if c.Operation.IsOrdered() {
		mode = waitInOrder
	}
	r := &c.result
	r.Gone = !q.send(c, mode)
	switch {
	case r.Gone && c.Operation.AwaitsDeletion() && q.host.store.Stopping():
		return *r, errcode.ErrClosed
	case r.Busy && c.Operation.AwaitsDeletion():
		if err := q.host.store.Await(r.Unlocked); err != nil {
			return *r, err
		}
		*r = Result{}
		return c.send(q)
	case r.Removed > 0 && q.shard != nil && c.Operation != shardrpc.Count:
		c.err = <-q.shard.flush(c.term)
	case c.Operation == shardrpc.DiscardWhenEmpty && !r.OK:
		q.Removal().removeIfDrained()
	}
	return *r, cmp.Or(c.err, r.Err())
}

func (c *call) handle(q *Queue, _ int64) {
	if q.Answer(&c.Call, &c.result.Result); c.consumer != nil && !c.result.Busy {
		c.err = q.AddConsumer(c.consumer, *c.options)
	}
	if c.result.Busy {
		c.result.Unlocked = q.deleting
	}
	if q.shard != nil {
		c.term = q.shard.term
	}
}

func (c *call) follow(q *Queue, _ int64, err error) {
	switch c.Operation {
	case shardrpc.Exists, shardrpc.Redeclare, shardrpc.DiscardWhenEmpty:
	case shardrpc.Unlock:
		q.Removal().Unlock()
	default:
		c.err = err
	}
}
