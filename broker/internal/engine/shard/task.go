package shard

import "github.com/turnstone-mq/turnstone/broker/internal/model/queue"

// A task is work for the owner of a queue: a request about one consumer, or about the queue.
type task struct {
	consumer *Consumer
	change   queue.Request // of the consumer
	request  request       // nil for a change of a consumer
}

func (t task) run(q *Queue, now int64) {
	if t.request != nil {
		t.request.handle(q, now)
	} else {
		t.consumer.ChangeNow(now, t.change)
	}
}

// A request is work for the owner of a queue.
type request interface{ handle(q *Queue, now int64) }

// A followerRequest is also handled by a follower, or for a revoked consumer: most take the error as their result. Other requests
// are dropped there.
type followerRequest interface {
	request
	follow(q *Queue, now int64, err error)
}

// runDurable runs a task for a durable queue, unless it needs a leader that the shard is not, or is not any more. It reports
// whether the task ran or has its error.
func (t task) runDurable(q *Queue, now int64) bool {
	var err error
	switch {
	case t.consumer != nil && t.consumer.Revoked():
		err = ErrRevoked
	case q.shard.following.Load():
		err = q.shard.errNotLeading()
	default:
		t.run(q, now)
		return true
	}
	r, ok := t.request.(followerRequest)
	if ok {
		r.follow(q, now, err)
	}
	return ok
}

// send submits a request about the queue.
func (q *Queue) send(r request, mode waitMode) bool { return q.submit(task{request: r}, mode) }

// A step is a function that runs as the queue's owner.
type step func(q *Queue, now int64)

func (f step) handle(q *Queue, now int64) { f(q, now) }

// A localStep is a step that changes no durable state, and so runs on followers too.
type localStep step

func (f localStep) handle(q *Queue, now int64)          { f(q, now) }
func (f localStep) follow(q *Queue, now int64, _ error) { f(q, now) }

// A leaderStep is a step with a function for the case that it cannot run.
type leaderStep struct {
	step
	refused func(error)
}

func (f *leaderStep) follow(_ *Queue, _ int64, err error) { f.refused(err) }

// later submits a step; do also waits for it.
func (q *Queue) later(f step)   { q.send(f, noWait) }
func (q *Queue) do(f step) bool { return q.send(f, wait) }

type waitMode uint8

const (
	noWait      waitMode = iota // the task runs at once or soon
	wait                        // it has run when submit returns
	waitInOrder                 // likewise, after the messages that the caller published before
)

// submit has the queue's owner run a task. It returns false if the task did not run: the queue is gone, the broker stops,
// or see runDurable.
func (q *Queue) submit(t task, mode waitMode) bool {
	switch {
	case q.shard == nil:
		return q.runTransient(t)
	case mode == noWait:
		return q.shard.Post(&taskOp{queue: q, task: t})
	}
	done := make(chan bool, 1)
	q.shard.Post(&taskOp{queue: q, task: t, done: done, ordered: mode == waitInOrder})
	return <-done
}

func (q *Queue) runTransient(t task) bool {
	q.mu.Lock()
	if q.log.Closed {
		q.mu.Unlock()
		return false
	}
	t.run(q, q.host.store.Now())
	LockedQueue{q}.Unlock()
	return true
}

// taskOp runs a task on one queue.
type taskOp struct {
	queue *Queue
	task  task
	done  chan bool // nil when no caller waits
	// ordered tasks run after the messages that were published before, including those on their way to the log.
	ordered bool
}

func (o *taskOp) Size() int64 { return 0 }

func (o *taskOp) Abandon() { o.reply(false) }

func (o *taskOp) reply(ran bool) {
	if o.done != nil {
		o.done <- ran
	}
}

func (o *taskOp) Run(s *Shard, now int64) {
	if !s.serving {
		s.early = append(s.early, o)
		return
	}
	if o.ordered && s.Enqueuing() {
		s.OnCommit(o)
		return
	}
	o.execute(now)
}

// Commit and Fail run a task that waited for its turn.
func (o *taskOp) Commit(_ *Shard, now int64, _ uint64) { o.execute(now) }

func (o *taskOp) Fail(s *Shard, _ error) { o.execute(s.store.Now()) }

func (o *taskOp) execute(now int64) {
	if o.queue.log.Closed {
		o.reply(false)
		return
	}
	ran := o.task.runDurable(o.queue, now)
	o.queue.FinishStep()
	o.reply(ran)
}
