package shardrpc

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Deliveries for which the connection has no memory go back to the leader, and are asked for again when it has.

// promiseTimeout is how long memory is kept for a delivery that was asked for again. Another consumer may have got it.
const promiseTimeout = 250 * time.Millisecond

// fitting returns how many of the deliveries the connection has memory for, and keeps that until the caller ends the promise.
func (k *Consumer) fitting(ds []queue.Delivery) (n int, p promise) {
	if k.promise.Load() != nil {
		k.promise.Swap(nil).end()
	}
	var bytes int64
	for i := range ds {
		bytes += int64(ds[i].Size)
	}
	for n = len(ds); bytes > budget.SmallDelivery && !k.sink.Account().MayDeliver(bytes); n-- {
		bytes -= int64(ds[n-1].Size)
	}
	if bytes > budget.SmallDelivery {
		p = newPromise(k.sink.Account(), bytes)
	}
	return n, p
}

// awaitMemory resumes the consumer when its connection has memory for a delivery. That memory is kept until the delivery is back: otherwise
// all waiting consumers would ask for theirs, and the leader would send nearly all of them in vain.
func (k *Consumer) awaitMemory(d *queue.Delivery) {
	account, bytes := k.sink.Account(), int64(d.Size)
	account.WhenMayDeliver(bytes, func() {
		p := new(newPromise(account, bytes))
		k.promise.Swap(p).end()
		crash.AfterFunc(promiseTimeout, func() {
			if k.promise.CompareAndSwap(p, nil) {
				p.end()
			}
		})
		k.Change(queue.ResumeConsumer{})
	})
}

// A promise is memory that is kept for a delivery.
type promise struct {
	account *budget.Account
	bytes   int64
}

func newPromise(a *budget.Account, bytes int64) promise {
	a.Promise(bytes)
	return promise{a, bytes}
}

func (p *promise) end() {
	if p != nil {
		p.account.Promise(-p.bytes)
	}
}
