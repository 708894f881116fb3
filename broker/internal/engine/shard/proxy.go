package shard

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A consumer of a queue that forwards is a proxy: it has no state in this node's replica, and a proxyAttachment.
type proxyAttachment struct {
	consumer *shardrpc.Consumer
	callers  any // see ConsumerOptions
}

// proxy returns the remote consumer of a proxy; nil for other consumers.
func (c *Consumer) proxy() *shardrpc.Consumer {
	if p, ok := c.attachment.(*proxyAttachment); ok {
		return p.consumer
	}
	return nil
}

// proxySink is the Sink of a proxy as a shardrpc.Sink.
type proxySink struct {
	consumer *Consumer
	sink     Sink
}

func (p proxySink) Deliver(ds []queue.Delivery) bool {
	ds = p.consumer.queue.permitted(p.consumer, ds)
	return len(ds) == 0 || p.sink.Deliver(p.consumer, ds)
}

func (p proxySink) Account() *budget.Account { return accountOf(p.sink) }
func (p proxySink) Credit(s queue.Credit)    { p.sink.(CreditSink).Credit(p.consumer, s) }
func (p proxySink) Cancelled()               { p.sink.Cancelled(p.consumer) }

// joinRemotely is Join for a queue that forwards.
func (q *Queue) joinRemotely(c *Consumer, o ConsumerOptions) (there bool, err error) {
	k := q.shard.client.NewConsumer(q.id, proxySink{c, o.Sink}, shardrpc.Options{
		Limit: o.Limit, Priority: o.Priority, Selector: o.Selector,
		Exclusive: o.Exclusive, Credited: o.Credited, Passive: o.Passive, Discard: o.Discard, Browse: o.Browse,
	}, o.NoAck, o.Flow)
	c.attachment = &proxyAttachment{k, o.Attachment}
	return q.unlessBusy(k.Join)
}

// attachRemotely is Attach in a cluster. The caller holds the session, so this node's replica has its messages.
func (q *Queue) attachRemotely(c *Consumer, o ConsumerOptions, recheck func() bool) error {
	if recheck() {
		q.send(recheckQueue{}, wait)
	}
	k := q.shard.client.NewConsumer(q.id, proxySink{c, o.Sink}, shardrpc.Options{Limit: o.Limit, Lease: q.session.Claim().Lease()}, false, nil)
	c.attachment = &proxyAttachment{k, o.Attachment}
	r, err := k.Join()
	if err == nil && r.Gone {
		return errSessionEnded
	}
	return err
}

// forwardChange passes a change to the remote consumer of a proxy.
func forwardChange(k *shardrpc.Consumer, change queue.Request) {
	switch r := change.(type) {
	case queue.Settle:
		k.Settle(r.Outcome, nil, r.Ranges...)
	case queue.SettleAnnotated:
		k.Settle(r.Outcome, r.Annotations, r.Range)
	case queue.GrantCredit:
		k.Grant(r)
	case queue.SetPrefetch:
		k.SetLimit(r.Limit)
	case queue.Redeliver:
		k.Redeliver(r)
	case queue.CountLost:
		k.Rehold(shardrpc.CountLost, r.Tags)
	case queue.Claim:
		k.Rehold(shardrpc.Claim, r.IDs)
	case queue.ResumeConsumer:
		k.Resume()
	case queue.StopConsumer:
		k.Stop()
	case queue.SuspendConsumer:
		k.Suspend()
	case queue.RemoveConsumer:
		k.Close(r.Outcome)
	case queue.JoinFlow:
		k.SetFlow(r.Flow)
	}
}

// call makes a call about a queue that forwards.
func (q *Queue) call(r shardrpc.Call) (shardrpc.Result, error) {
	r.Queue = q.id
	return q.shard.client.Call(r)
}

// NextID returns the ID that the queue gives to its next item, after everything that this node has sent to it. It needs a cluster
// with feature.Claims.
func (q *Queue) NextID() (uint64, error) {
	if q.shard == nil {
		return 0, nil
	}
	r, err := q.call(shardrpc.Call{Operation: shardrpc.Count})
	return r.Before, err
}

// busyInterval is how often a node asks again about a queue that is locked for deletion.
const busyInterval = 10 * time.Millisecond

// unlessBusy is sendUnlessDeleting for a queue that forwards.
func (q *Queue) unlessBusy(call func() (shardrpc.Result, error)) (there bool, err error) {
	for deadline := time.Now().Add(shardrpc.Timeout); time.Now().Before(deadline); time.Sleep(busyInterval) {
		switch r, err := call(); {
		case err != nil:
			return true, err
		case r.Gone:
			return false, q.awaitEnd()
		case !r.Busy:
			return true, nil
		}
	}
	return true, errcode.Errorf(errcode.Unavailable, "the deletion of queue '%s' in vhost '%s' does not end: try again", q.name, q.host.name)
}

// awaitEnd waits until this node has removed a queue that its leader has deleted, so that its name is free here, too.
func (q *Queue) awaitEnd() error {
	for deadline := time.Now().Add(shardrpc.Timeout); !q.ended.Load(); time.Sleep(time.Millisecond) {
		if q.host.store.Stopping() {
			return errcode.ErrClosed
		}
		if time.Now().After(deadline) {
			return errcode.Errorf(errcode.Unavailable, "queue '%s' in vhost '%s' was deleted, and this node's catalogue is behind", q.name, q.host.name)
		}
	}
	return nil
}

// ask is unlessBusy for a call without arguments.
func (q *Queue) ask(o shardrpc.Operation) (there bool, err error) {
	return q.unlessBusy(func() (shardrpc.Result, error) { return q.call(shardrpc.Call{Operation: o}) })
}

// purgeRemotely is Purge for a queue that forwards.
func (q *Queue) purgeRemotely() (n int, err error) {
	for r := (shardrpc.Result{Removed: maxPurged}); r.Removed == maxPurged && err == nil; n += r.Removed + r.Unreadable {
		r, err = q.call(shardrpc.Call{Operation: shardrpc.Purge, Before: r.Before})
	}
	return n, err
}

// lockRemotely is LockForDeletion for a queue that forwards.
func (q *Queue) lockRemotely(c Condition, now bool, messages *int) (LockResult, error) {
	r, err := q.call(shardrpc.Call{Operation: shardrpc.Lock, Unused: c.Unused, Without: uint8(c.Without), On: now})
	*messages = r.Ready
	result := LockResult{Mine: r.OK, Gone: r.Gone}
	if r.Gone {
		return result, q.awaitEnd()
	}
	if r.Busy {
		again := make(chan struct{})
		crash.AfterFunc(busyInterval, func() { close(again) })
		result.Others = again
	}
	return result, err
}

// inspectProxies is Consumers for a queue that forwards.
func (q *Queue) inspectProxies() (all []ConsumerInfo) {
	q.shard.client.Inspect(q.id, func(sink shardrpc.Sink, o shardrpc.Options, s queue.ConsumerState) {
		p := sink.(proxySink)
		info := ConsumerInfo{ConsumerState: s, Tag: p.consumer.Tag, Exclusive: o.Exclusive}
		if l, ok := p.sink.(Located); ok {
			info.Origin, info.Channel = l.Location()
		}
		all = append(all, info)
	})
	return all
}
