package shard

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A queue counts its memory in its virtual host's account after each step.

// backlogUnit is the unit of Queue.backlog, in bytes.
const backlogUnit = 64

// countMemory brings the counts of the queue up to date; its owner calls it.
func (q *Queue) countMemory() {
	if q.closed { // drop has released its counts
		return
	}
	transient, backlog := q.state.MemoryBytes(), q.state.IndexBytes()
	if pending := q.dead.Pending(); pending != nil {
		transient += pending.MemoryBytes()
		backlog += pending.IndexBytes()
	}
	if q.shard == nil { // the size of a transient message includes its place
		backlog = 0
	}
	q.setMemory(transient, uint32(backlog/backlogUnit))
}

func (q *Queue) setMemory(transient int64, backlog uint32) {
	q.host.memory.AddTransient(transient - q.held)
	q.host.memory.AddBacklog((int64(backlog) - int64(q.backlog)) * backlogUnit)
	q.held, q.backlog = transient, backlog
}

// manyUnsettled is how many deliveries the consumers of a queue may hold however short memory is. It is more than clients
// acknowledge at a time.
const manyUnsettled = 4096

// holdsTooMany reports whether consumers must settle deliveries before they get more. A stored message takes far more memory with a
// consumer than in the backlog.
func (q *Queue) holdsTooMany() bool {
	return q.shard != nil && q.state.Unacked() >= manyUnsettled && q.host.memory.Excess() > 0
}

// throttleInterval is how often a queue checks whether its consumers must still be throttled. They may settle nothing meanwhile.
const throttleInterval = time.Second

// throttle follows a delivery to a consumer.
func (q *Queue) throttle(c *queue.Consumer) {
	on := q.holdsTooMany()
	if c.Throttle(on); on && !q.throttles {
		q.reviewThrottlesLater()
	}
}

func (q *Queue) reviewThrottlesLater() {
	q.throttles = true
	crash.AfterFunc(throttleInterval, func() { q.send(localStep((*Queue).reviewThrottles), noWait) })
}

func (q *Queue) reviewThrottles(now int64) {
	if q.throttles = false; q.holdsTooMany() {
		q.reviewThrottlesLater()
		return
	}
	q.state.EachConsumer(func(c *queue.Consumer) { c.Throttle(false) })
	if q.active() {
		q.state.Pump(now)
	}
}
