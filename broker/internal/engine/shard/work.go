package shard

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/arguments"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
)

// Calls about the messages of a work queue name them by ID or by token, and need no consumer. A call that changes the log is answered when
// the log has the change. Groups are in group.go.

// WorkSettings are the settings of a work queue that need a shard.
type WorkSettings struct {
	Schedules       bool  // messages wait in the queue for the time that they name
	DuplicateWindow int64 // milliseconds; zero detects no duplicates
	Buries          bool  // all dead letters that no exchange takes go to the sub-queue
	PersistsAll     bool  // transient messages are stored like persistent ones
	AtMostOnce      bool  // the user wants messages deleted that would be published to the sub-queue
	CountsPending   bool  // pending dead letters count against the queue's limits
}

// work has the settings and the leader's state that most queues lack. Every idle MQTT connection has a queue.
type work struct {
	WorkSettings
	exchange DeadLetterExchange
	keys     arguments.KeySource

	acceptors  []acceptor // oldest first
	warned     occasion   // of messages that are set aside
	activating bool       // due messages are on their way to the log, or wait for another attempt
	forgetting bool       // a record.ForgetSeen is on its way to the log
}

func (q *Queue) working() *work {
	if q.work == nil {
		q.work = new(work)
	}
	return q.work
}

func (q *Queue) persistsAll() bool { return q.work != nil && q.work.PersistsAll }

// exchange returns where the queue publishes its dead letters and forwards its messages; nil for nowhere.
func (q *Queue) exchange() DeadLetterExchange {
	if q.work == nil {
		return nil
	}
	return q.work.exchange
}

// keySource returns where the queue finds the keys of messages; nil for a queue without groups and last values.
func (q *Queue) keySource() *arguments.KeySource {
	if q.work == nil || q.work.keys == (arguments.KeySource{}) {
		return nil
	}
	return &q.work.keys
}

// NewSecret returns the secret for a new lock of an item or a group.
func NewSecret() uint64 { return 1 + rand.Uint64N(math.MaxUint64) }

// Bounds of a call.
const (
	// MaxPeeked is how many messages or names of groups a call returns.
	MaxPeeked = 1000
	// maxPeekedBytes is the size after which a result gets no more messages.
	maxPeekedBytes = 1 << 20
	// maxTakenBytes is the size of the deferred messages that one call may take, unless it takes only one.
	maxTakenBytes = 16 << 20
)

// StartWork sends a call with shardrpc.Work to the queue's owner on this node. Done gets the result; the rules of a Sink apply to it.
func (q *Queue) StartWork(c shardrpc.Call, done func(*shardrpc.Result)) {
	o := &workOp{queue: q, call: c, done: done}
	switch {
	case q.shard != nil:
		q.shard.Post(o)
	case !q.do(func(_ *Queue, now int64) { q.Work(now, &c, done) }):
		done(&shardrpc.Result{Gone: true})
	}
}

type workOp struct {
	queue *Queue
	call  shardrpc.Call
	done  func(*shardrpc.Result)
}

func (o *workOp) Size() int64 { return 0 }
func (o *workOp) Abandon()    { o.done(failed(errcode.ErrClosed)) }

func (o *workOp) Run(s *Shard, now int64) {
	switch err := s.CheckLeader(); {
	case o.queue.log.Closed:
		o.done(&shardrpc.Result{Gone: true})
	case err != nil:
		o.done(failed(err))
	default:
		o.queue.Work(now, &o.call, o.done)
	}
}

func failed(err error) *shardrpc.Result {
	r := new(shardrpc.Result)
	r.Fail(err)
	return r
}

// Work is StartWork for the queue's owner.
func (q *Queue) Work(now int64, c *shardrpc.Call, done func(*shardrpc.Result)) {
	if c.Operation != shardrpc.CountAll {
		q.Removal().Renew()
	}
	if c.Operation == shardrpc.LockGroup && !c.Work.Named && q.Items().HasExclusiveGroups() {
		q.groups().await(now, c.Work.Secret, done)
		return
	}
	r := &shardrpc.Result{Work: new(shardrpc.WorkResult)}
	logs, err := q.answerWork(now, c, r.Work)
	r.Fail(err)
	if q.Items().Pump(now); q.shard == nil {
		done(r)
		return
	}
	if q.FinishStep(); logs {
		q.shard.OnCommit(&answerAction{r, done})
	} else {
		done(r)
	}
}

// An answerAction delays the result of a call until its changes are committed.
type answerAction struct {
	result *shardrpc.Result
	done   func(*shardrpc.Result)
}

func (a *answerAction) Commit(*Shard, int64, uint64) { a.done(a.result) }

func (a *answerAction) Fail(s *Shard, err error) {
	if commit.Repeats(err) {
		s.OnCommit(a)
		return
	}
	a.done(failed(Unavailable(err)))
}

// answerWork carries out a call, and reports whether that may have changed the log.
func (q *Queue) answerWork(now int64, c *shardrpc.Call, r *shardrpc.WorkResult) (logs bool, err error) {
	items, op, w := q.Items(), c.Operation, c.Work
	switch op {
	case shardrpc.Peek:
		return false, q.peek(now, w, r)
	case shardrpc.TakeDeferred:
		return true, q.takeDeferred(now, w, r)
	case shardrpc.SettleLocks:
		r.Until = q.settleLocks(now, w.Locks)
		return true, nil
	case shardrpc.RenewLocks:
		for _, l := range w.Locks {
			r.Until = append(r.Until, items.Renew(now, l.Token))
		}
	case shardrpc.CheckLocks:
		for _, l := range w.Locks {
			r.Until = append(r.Until, items.LockedUntil(now, l.Token))
		}
	case shardrpc.CancelScheduled, shardrpc.DiscardItems:
		for _, id := range w.IDs {
			if op == shardrpc.CancelScheduled && items.Cancel(id) || op == shardrpc.DiscardItems && items.Discard(id) {
				r.Removed++
			}
		}
		return true, nil
	case shardrpc.CountAll:
		r.Tally = q.tally()
	case shardrpc.ReleasePending:
		r.Removed, err = q.DeadLetters().release(c.On)
		r.Tally = q.tally()
		return err == nil, err
	default:
		return op == shardrpc.SetGroupState, q.groups().answer(now, op, w, r)
	}
	return false, nil
}

func (q *Queue) settleLocks(now int64, locks []shardrpc.LockChange) (until []int64) {
	until = make([]int64, len(locks))
	for i, l := range locks {
		var annotate queue.AnnotateFunc
		if l.Annotations != nil {
			annotate = func(old []byte) []byte {
				if all := q.host.store.Options.Annotate(old, l.Annotations); len(all) <= queue.MaxAnnotationBytes {
					return all
				}
				return l.Annotations // the newest ones may have the reason of a dead letter
			}
		}
		if q.Items().SettleLock(now, l.Token, l.Outcome, annotate) {
			until[i] = now
		}
	}
	return until
}

func (q *Queue) tally() shardrpc.Tally {
	items := q.Items()
	t := shardrpc.Tally{AsideCounts: items.Aside(), Ready: items.Ready(), Unacked: items.Unacked(), Bytes: items.Bytes()}
	t.Pending, _ = q.log.Dead.Waiting()
	if sub := q.ExistingSubQueue(); sub != nil {
		t.Buried = sub.Removal().holds()
		t.Bytes += sub.Items().Bytes()
	}
	return t
}

func (q *Queue) peek(now int64, w *shardrpc.Work, r *shardrpc.WorkResult) error {
	v := w.View
	if v.Count = min(max(v.Count, 1), MaxPeeked); w.Named && q.Items().HasExclusiveGroups() {
		v.Group = queue.GroupKey([]byte(w.Group))
	}
	found, next := q.Items().Peek(now, v)
	found, next = queue.AddPending(found, next, q.log.Dead.Pending(), v)
	var bytes int64
	for i := range found {
		if bytes >= maxPeekedBytes {
			found, next = found[:i], found[i].ID
			break
		}
		size, _ := q.readWithin(w.Room-bytes, &found[i].Delivery) // an error is logged, and the message is left out
		bytes += size
	}
	if bytes > w.Room {
		r.Lacks = bytes
		return nil
	}
	r.Items, r.Next = slices.DeleteFunc(found, func(p queue.Peeked) bool { return p.Message == nil }), next
	return nil
}

// readWithin returns the memory of a delivery with its message. It reads the message unless the size of its body already exceeds the room.
func (q *Queue) readWithin(room int64, d *queue.Delivery) (size int64, err error) {
	rest := int64(len(d.Annotations) + message.Overhead)
	if size = rest + int64(d.Size); size > room {
		return size, nil
	}
	if err := q.ownMessage(d); d.Message == nil {
		return size, err
	}
	return max(size, rest+int64(d.Message.Size())), nil
}

// ownMessage gives a delivery a message that outlasts the step. A consumer that cannot return a delivery holds no message.
func (q *Queue) ownMessage(d *queue.Delivery) error {
	if d.Message != nil || !d.IsStored() {
		return nil
	}
	one := []queue.Delivery{*d}
	if q.load(one) != nil {
		return errcode.Errorf(errcode.Unavailable, "message %d of queue '%s' cannot be read", d.ID, q.name)
	}
	d.Message = one[0].Message.Clone()
	return nil
}

// takeDeferred takes all messages that a call names, or none. It leaves out those that have expired.
func (q *Queue) takeDeferred(now int64, w *shardrpc.Work, r *shardrpc.WorkResult) error {
	items := q.Items()
	if key, _ := items.LockedGroup(now, w.Secret); w.Secret != 0 && key == 0 {
		return shardrpc.ErrGroupLost
	}
	if len(w.IDs) > MaxPeeked {
		return errcode.Errorf(errcode.Invalid, "%d messages are too many for one request: take at most %d", len(w.IDs), MaxPeeked)
	}
	var found []queue.Peeked
	var bytes int64
	for i, id := range w.IDs {
		d, ok := items.FindDeferred(id, w.Secret)
		if slices.Contains(w.IDs[:i], id) {
			continue
		} else if !ok {
			return errcode.Errorf(errcode.NotFound, "queue '%s' has no deferred message %d that is not locked", q.name, id)
		}
		size, err := q.readWithin(w.Room-bytes, &d)
		if bytes += size; err != nil {
			return err
		} else if i > 0 && bytes > maxTakenBytes {
			return errcode.Errorf(errcode.Invalid, "the messages have more than %d bytes: take fewer at a time", maxTakenBytes)
		}
		found = append(found, queue.Peeked{Delivery: d, State: queue.StateDeferred})
	}
	if bytes > w.Room {
		r.Lacks = bytes
		return nil
	}
	for _, p := range found {
		var ok bool
		if p.Lock, ok = items.TakeDeferred(now, p.ID, w.Secret, w.Locked); ok {
			r.Items = append(r.Items, p)
		}
	}
	return nil
}

// workEffects is the part of effects for a work queue.
func (q *Queue) workEffects() {
	if changes := q.Items().Effects.TakeAside(); len(changes) > 0 && q.shard != nil {
		entry, _ := q.shard.Write(q.host.store.Now(), q.durability)
		*entry = record.Append(*entry, &record.SetAside{Queue: q.log.ID, Items: changes})
	}
	for _, c := range q.Items().Effects.TakeEvicted() {
		SinkOf(c).Cancelled()
	}
	if q.work != nil && len(q.work.acceptors) > 0 {
		q.groups().serveAcceptors(q.host.store.Now())
	}
}

// workDeadline returns when onTimer has work that Pump does not do; zero is never.
func (q *Queue) workDeadline() (at int64) {
	w := q.work
	if w == nil || !w.activating {
		at = q.Items().NextScheduled()
	}
	if forget := q.forgetTime(); forget != 0 {
		at = queue.Earlier(at, forget)
	}
	if w != nil && len(w.acceptors) > 0 {
		at = queue.Earlier(at, w.acceptors[0].until)
	}
	return at
}

// onTimer is the step of the queue's timer.
func (q *Queue) onTimer(now int64) {
	if q.Items().Pump(now); q.shard != nil {
		q.activateDue(now)
		q.forgetSeen(now)
	}
}
