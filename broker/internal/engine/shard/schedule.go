package shard

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A scheduled message is an item of its queue from the start, so it has an ID by which it can be found and cancelled. When it is due, one
// transaction settles it and enqueues it anew. It then takes its place behind the waiting messages, and its time to live begins. The rejected
// alternative is to give the item a new ID and keep its body where it is: positions in the log would no longer rise with IDs.

// schedule marks the item of a new message if that names a later time.
func (q *Queue) schedule(it *queue.Item, now int64, m *message.Message) {
	if due := q.host.store.Options.Keys.Due(m); due > now {
		it.Expiry = due
		it.SetFlag(queue.Scheduled, true)
	}
}

const (
	// maxActivated is how many due messages one transaction has, and maxDueBytes bounds their size.
	maxActivated = 4096
	// activationInterval is the time between two attempts while the log refuses them.
	activationInterval = time.Second
)

// activateDue begins the transaction for some due messages, unless one is under way.
func (q *Queue) activateDue(now int64) {
	if at := q.Items().NextScheduled(); at == 0 || at > now || q.working().activating {
		return
	}
	done := make(chan error, 1)
	o := &PartOp{Part: &Part{IgnoreLimits: true, mayRepeat: true}, Done: done}
	var settled []queue.Item
	for _, it := range q.Items().WithdrawDue(now, maxActivated, maxDueBytes) {
		d := queue.Delivery{Item: it}
		if q.ownMessage(&d) != nil {
			q.setUnreadableAside(it)
			continue
		}
		settled = append(settled, it)
		o.Part.Items = append(o.Part.Items, Enqueue{Message: d.Message.Clone(), Queue: q, QoS: it.QoS}) // no two items may share a pointer
	}
	o.Settle = []Settlement{{Queue: q, due: settled}}
	q.work.activating = true
	q.Removal().Renew()
	q.shard.Propose(now)
	o.Write(q.shard, now)
	q.shard.OnCommit(&activationAction{q, done})
}

// activationAction follows the entry with a queue's due messages.
type activationAction struct {
	queue *Queue
	done  <-chan error
}

func (a *activationAction) Fail(s *Shard, _ error) { a.Commit(s, 0, 0) }

func (a *activationAction) Commit(*Shard, int64, uint64) {
	q := a.queue
	if err := <-a.done; err == nil { // the part's action has run before
		q.work.activating = false
		q.Touch()
		return
	}
	crash.AfterFunc(activationInterval, func() {
		q.send(localStep(func(*Queue, int64) { q.work.activating = false }), noWait)
	})
}
