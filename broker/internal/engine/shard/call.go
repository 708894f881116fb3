package shard

import (
	"context"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A remoteCall is a call of a client at the leader. It is dropped when its epoch ends before it is answered: the client repeats it.
type remoteCall struct {
	*shardrpc.Call
	agent  *agent
	result shardrpc.Result
	made   bool // it waits for its records
}

func (c *remoteCall) void() bool { return c.agent.service.ended() || c.agent.outlet.Epoch() != c.Epoch }

// ordered reports whether the call must follow the messages that were published before it.
func (c *remoteCall) ordered() bool {
	switch c.Operation {
	case shardrpc.Get, shardrpc.Count, shardrpc.Purge, shardrpc.Lock:
		return true
	}
	return false
}

func (c *remoteCall) run(now int64) {
	switch v := c.agent.service; {
	case c.void() && !v.ended() && c.agent.outlet.Epoch() == 0:
		c.agent.outlet.Send(nil) // the client learns that it was given up
	case v.gathering != nil:
		v.gathering.deferred = append(v.gathering.deferred, c)
	case c.ordered() && v.shard.Enqueuing():
		v.shard.OnCommit(c)
	default:
		c.Commit(v.shard, now, 0)
	}
}

// Commit makes a call whose turn has come, or answers one whose records are committed.
func (c *remoteCall) Commit(s *Shard, now int64, _ uint64) {
	if c.void() {
		return
	}
	if c.made || c.Operation == shardrpc.Sync {
		c.answer()
		return
	}
	if c.Operation == shardrpc.AwaitWills {
		c.awaitWills(s)
		return
	}
	q := s.liveQueue(c.Queue)
	if c.result.Gone = q == nil; q == nil {
		c.answer()
		return
	}
	c.make(q, now)
	if c.made = c.result.Removed+c.result.Unreadable > 0; !c.made {
		c.answer() // before the deliveries that follow from it
	}
	if q.finishStep(); c.made {
		s.OnCommit(c)
	}
}

func (c *remoteCall) Fail(s *Shard, err error) {
	switch {
	case !c.made:
		c.Commit(s, s.store.Now(), 0)
	case commit.Repeats(err):
		s.OnCommit(c)
	}
}

// willTimeout limits the wait for due wills: they are not published while the disk is full.
const willTimeout = 3 * time.Second

// awaitWills responds once the shard's due messages are published.
func (c *remoteCall) awaitWills(s *Shard) {
	if due, some := s.delays.Next(); len(s.moving) == 0 && len(s.prepared) == 0 && (!some || due > s.store.Now()) {
		c.answer()
		return
	}
	c.made = true
	s.store.running.Go(func() { // ends within willTimeout
		ctx, cancel := context.WithTimeout(context.Background(), willTimeout)
		defer cancel()
		s.nextDue.Await(ctx)
		s.Post(localOp(func(s *Shard, now int64) { c.Commit(s, now, 0) }))
	})
}

func (c *remoteCall) answer() {
	c.agent.outlet.Send(&shardrpc.Event{Kind: shardrpc.Answered, Call: c.ID, Result: &c.result})
}

// make makes a call about a queue.
func (c *remoteCall) make(q *Queue, now int64) {
	r := &c.result
	switch c.Operation {
	case shardrpc.Join, shardrpc.Exists, shardrpc.Redeclare:
		if r.Busy = q.deleting != nil; !r.Busy {
			c.use(q, now)
		}
	case shardrpc.Count:
		r.Ready, r.Unacked, r.Consumers = q.state.Ready(), q.state.Unacked(), q.state.Active()
		r.Before = q.state.NextID()
	case shardrpc.Standby:
		c.listStandby(q)
	case shardrpc.Purge:
		purge := purgeQueue{before: c.Before}
		purge.handle(q, now)
		r.Before, r.Removed, r.Unreadable = purge.before, purge.removed, purge.unreadable
	case shardrpc.Lock:
		c.lock(q, now)
	case shardrpc.Unlock:
		c.agent.service.unlock(q, c.agent.service.locks[q])
	case shardrpc.DiscardWhenEmpty:
		discard := setDiscardWhenEmpty{on: c.On}
		discard.handle(q, now)
		r.OK = discard.stays
	default:
		c.changeConsumer(q, now)
	}
}

// use makes a call that a deletion of the queue would hold up.
func (c *remoteCall) use(q *Queue, now int64) {
	switch v := c.agent.service; c.Operation {
	case shardrpc.Join:
		v.joins++
		c.result.Order = v.term<<32 + v.joins
		_, err := c.agent.addConsumer(q, c.Consumer, c.result.Order, c.Options, false)
		c.result.Fail(err)
	case shardrpc.Redeclare:
		redeclareQueue{}.handle(q, now)
	}
}

func (c *remoteCall) changeConsumer(q *Queue, now int64) {
	r, k := &c.result, c.agent.consumers[c.Consumer]
	if r.Gone = k == nil || k.queue != q; r.Gone {
		return
	}
	switch c.Operation {
	case shardrpc.Get:
		q.expiry.Renew()
		next := get{consumer: k}
		next.handle(q, now)
		r.Delivery, r.Ready, r.OK = next.delivery, next.remaining, next.ok
		if r.OK {
			sinkOf(k.state).marks.Add(&r.Delivery.Item)
		}
	case shardrpc.Reattach:
		reattach := reattachConsumer{consumer: k, sink: k.sink, exclusive: c.Exclusive}
		reattach.handle(q, now)
		r.Fail(reattach.err)
		q.state.KeepOrder(marksOf) // deliveries may have been undone while it was suspended
	case shardrpc.Claim:
		q.state.Claim(k.state, c.Numbers)
		r.Runs, r.NextTag = k.state.Runs()
	case shardrpc.CountLost:
		task{consumer: k, change: queue.CountLost{Tags: c.Numbers}}.run(q, now)
		r.Runs, r.NextTag = k.state.Runs()
	}
}

func (c *remoteCall) listStandby(q *Queue) {
	q.state.Inspect(func(k *queue.Consumer, s queue.ConsumerState) {
		if sink := sinkOf(k); sink.agent == c.agent && s.Standby {
			c.result.Standby = append(c.result.Standby, sink.id)
		}
	})
}

// lockTimeout is after how long a lock for deletion ends by itself: the node that has taken it may be lost.
const lockTimeout = 5 * time.Second

func (c *remoteCall) lock(q *Queue, now int64) {
	r, v := &c.result, c.agent.service
	lock := lockQueue{condition: Condition{Unused: c.Unused, Without: contents(c.Without)}, lock: c.On}
	lock.handle(q, now)
	r.Fail(lock.err)
	r.Ready, r.OK, r.Busy = lock.messages, lock.result.Mine, lock.result.Others != nil
	if !r.OK {
		return
	}
	mine := q.deleting
	v.locks[q] = mine
	crash.AfterFunc(lockTimeout, func() {
		q.shard.Post(localOp(func(*Shard, int64) {
			v.unlock(q, mine)
			q.finishStep()
		}))
	})
}

// unlock ends a lock that a call has taken, unless it has ended.
func (v *service) unlock(q *Queue, lock chan struct{}) {
	if v.locks[q] == lock {
		delete(v.locks, q)
	}
	if q.deleting == lock {
		q.endDeletion()
	}
}
