package service

import (
	"context"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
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

func (c *remoteCall) run(now int64) {
	switch v := c.agent.service; {
	case c.void() && !v.ended() && c.agent.outlet.Epoch() == 0:
		c.agent.outlet.Send(nil) // the client learns that it was given up
	case v.reregistration != nil:
		v.reregistration.deferred = append(v.reregistration.deferred, c)
	case c.Operation.IsOrdered() && v.shard.Enqueuing():
		v.shard.OnCommit(c)
	default:
		c.Commit(v.shard, now, 0)
	}
}

// Commit makes a call whose turn has come, or answers one whose records are committed.
func (c *remoteCall) Commit(s *shard.Shard, now int64, _ uint64) {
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
	q := s.Queue(c.Queue)
	if c.result.Gone = q == nil; q == nil {
		c.answer()
		return
	}
	if c.Operation == shardrpc.OpenShortcut {
		c.awaitShortcut(q)
		return
	}
	if bytes := c.answerBytes(q); bytes > 0 {
		memory := c.agent.events.For(bytes)
		if !memory.HasRoom() {
			c.awaitRoom(s, memory)
			return
		}
		memory.Add(bytes)
		defer memory.Add(-bytes)
	}
	if c.Operation.IsWork() {
		q.Work(now, c.Call, func(r *shardrpc.Result) {
			if c.result = *r; !c.void() {
				c.answer()
			}
		})
		return
	}
	c.make(q, now)
	if c.made = c.result.Removed+c.result.Unreadable > 0; !c.made {
		c.answer() // before the deliveries that follow from it
	}
	if q.FinishStep(); c.made {
		s.OnCommit(c)
	}
}

func (c *remoteCall) Fail(s *shard.Shard, err error) {
	switch {
	case !c.made:
		c.Commit(s, s.Store().Now(), 0)
	case commit.Repeats(err):
		s.OnCommit(c)
	}
}

// willTimeout limits the wait for due wills: they are not published while the disk is full.
const willTimeout = 3 * time.Second

// awaitWills responds once the shard's due messages are published.
func (c *remoteCall) awaitWills(s *shard.Shard) {
	if !s.Replica.Delays.HasDue(s.Store().Now()) && len(s.Replica.Transactions.Prepared) == 0 {
		c.answer()
		return
	}
	c.made = true
	s.Store().Running().Go(func() { // ends within willTimeout
		ctx, cancel := context.WithTimeout(context.Background(), willTimeout)
		defer cancel()
		s.AwaitDue(ctx)
		s.Later(func(s *shard.Shard, now int64) { c.Commit(s, now, 0) })
	})
}

func (c *remoteCall) answer() {
	c.agent.outlet.Send(&shardrpc.Event{Kind: shardrpc.Answered, Call: c.ID, Result: &c.result})
}

// make makes a call about a queue.
func (c *remoteCall) make(q *shard.Queue, now int64) {
	r, v := &c.result, c.agent.service
	switch c.Operation {
	case shardrpc.Get, shardrpc.Reattach, shardrpc.Claim, shardrpc.CountLost:
		c.changeConsumer(q, now)
	case shardrpc.Standby:
		c.listStandby(q)
	case shardrpc.CountPassed:
		q.Items().Totals.Add(c.Before, c.Before, c.Before)
		q.CountUnlogged(fate.Acknowledged, int(c.Before))
	case shardrpc.Unlock:
		v.unlock(q, v.locks[q])
	default:
		q.Answer(c.Call, r)
	}
	switch {
	case c.Operation == shardrpc.Join && !r.Busy:
		v.joins++
		r.Order = v.term<<32 + v.joins
		_, err := c.agent.addConsumer(q, c.Consumer, r.Order, c.Options, false)
		r.Fail(err)
		v.reviewShortcuts(q) // before the new consumer has its answer
	case c.Operation == shardrpc.Lock && r.OK:
		v.keepLock(q)
	}
}

// keepLock lists a lock for deletion that a call has taken, and ends it after shard.LockTimeout.
func (v *service) keepLock(q *shard.Queue) {
	mine := q.Removal().Lock()
	v.locks[q] = mine
	crash.AfterFunc(shard.LockTimeout, func() {
		v.shard.Later(func(*shard.Shard, int64) {
			v.unlock(q, mine)
			q.FinishStep()
		})
	})
}

func (c *remoteCall) changeConsumer(q *shard.Queue, now int64) {
	r, k := &c.result, c.agent.consumers[c.Consumer]
	if r.Gone = k == nil || k.Queue() != q; r.Gone {
		return
	}
	switch c.Operation {
	case shardrpc.Get:
		r.Delivery, r.Ready, r.OK = k.GetNow(now, uint32(c.Before))
		if r.OK {
			k.marks.Add(&r.Delivery.Item)
		} else {
			r.Before = uint64(r.Delivery.Size)
		}
	case shardrpc.Reattach:
		if !k.State().Active() { // otherwise the call was repeated
			r.Fail(k.ReattachNow(k, c.Exclusive))
		}
		q.Items().KeepOrder(marksOf) // deliveries may have been undone while it was suspended
	case shardrpc.Claim:
		k.State().Claim(c.Numbers)
		r.Runs, r.NextTag = k.State().Runs()
	case shardrpc.CountLost:
		k.ChangeNow(now, queue.CountLost{Tags: c.Numbers})
		r.Runs, r.NextTag = k.State().Runs()
	}
}

func (c *remoteCall) listStandby(q *shard.Queue) {
	q.Items().Inspect(func(k *queue.Consumer, s queue.ConsumerState) {
		if sink := consumerOf(k); sink.agent == c.agent && s.Standby {
			c.result.Standby = append(c.result.Standby, sink.id)
		}
	})
}

// unlock ends a lock that a call has taken, unless it has ended.
func (v *service) unlock(q *shard.Queue, lock <-chan struct{}) {
	if v.locks[q] == lock {
		delete(v.locks, q)
	}
	if q.Removal().Lock() == lock {
		q.Removal().Unlock()
	}
}
