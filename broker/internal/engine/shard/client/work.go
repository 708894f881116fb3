package client

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// Work has the requests about the messages of a queue that need no consumer. They work on any node. After a change of the queue's leader
// all locks are lost, and a request that was under way may report a lost lock although it has taken effect.
type Work struct {
	queue   *Queue
	reserve func(bytes int64) error // nil counts nothing
}

// Work returns the queue's requests by ID, token or group.
func (q *Queue) Work() Work { return Work{queue: q} }

// Reserving returns a Work that reserves the memory of messages before it reads them. An error of the function ends the request.
func (w Work) Reserving(reserve func(bytes int64) error) Work { return Work{w.queue, reserve} }

// SubQueue is shard.Queue.SubQueue.
func (q *Queue) SubQueue() *Queue { return QueueOf(q.Unwrap().SubQueue()) }

// Types of the requests.
type (
	LockChange = shardrpc.LockChange
	Tally      = shardrpc.Tally
)

// A GroupLock is the exclusive right to a group of a queue.
type GroupLock struct {
	Group string
	queue.Lock
}

// start sends a call. The rules of a Sink apply to done, whose result is never nil.
func (w Work) start(op shardrpc.Operation, args *shardrpc.Work, done func(*shardrpc.WorkResult, error)) {
	w.startCall(shardrpc.Call{Operation: op, Work: args}, done)
}

func (w Work) startCall(c shardrpc.Call, done func(*shardrpc.WorkResult, error)) {
	q := w.queue
	q.Shard().transport().startWork(q, c, func(r *shardrpc.Result) {
		err := r.Err()
		if r.Gone {
			err = errcode.Wrapf(errcode.NotFound, ErrGone, "no queue '%s' in vhost '%s'", q.Name(), q.VirtualHost())
		}
		done(cmp.Or(r.Work, new(shardrpc.WorkResult)), err)
	})
}

// ErrGone is the cause of the error of a request whose queue was deleted.
var ErrGone = errcode.Errorf(errcode.NotFound, "the queue was deleted")

// call is start that waits for the result.
func (w Work) call(op shardrpc.Operation, args *shardrpc.Work) (*shardrpc.WorkResult, error) {
	return w.await(shardrpc.Call{Operation: op, Work: args})
}

func (w Work) await(c shardrpc.Call) (r *shardrpc.WorkResult, err error) {
	answered := make(chan struct{})
	w.startCall(c, func(result *shardrpc.WorkResult, failure error) {
		r, err = result, failure
		close(answered)
	})
	<-answered
	return r, err
}

// firstRoom is how many bytes a request for messages reserves before it knows their size.
const firstRoom = 16 << 10

// read is call for a result with messages. It repeats the call with more room until they fit.
func (w Work) read(op shardrpc.Operation, args shardrpc.Work) (*shardrpc.WorkResult, error) {
	if w.reserve == nil {
		args.Room = math.MaxInt64
		return w.call(op, &args)
	}
	for reserved, room := int64(0), int64(firstRoom); ; {
		if err := w.reserve(room - reserved); err != nil {
			return new(shardrpc.WorkResult), err
		}
		attempt := args
		attempt.Room = room
		r, err := w.call(op, &attempt)
		if err != nil || r.Lacks == 0 {
			return r, err
		}
		reserved, room = room, max(r.Lacks+firstRoom, room+room/2)
	}
}

// Peek returns messages in the order of their IDs without changing them, and the ID from which another call may find more; zero for none.
// A group, unless it is nil, selects among exclusive groups. There may be fewer messages than the view asks for, or none, though more follow.
func (w Work) Peek(v queue.View, group *string) (found []queue.Peeked, next uint64, err error) {
	args := shardrpc.Work{View: v}
	if group != nil {
		args.Group, args.Named = *group, true
	}
	r, err := w.read(shardrpc.Peek, args)
	return r.Items, r.Next, err
}

// TakeDeferred takes deferred messages by their IDs: with locks, or else for good. It takes none if one is missing, and leaves out those that
// have expired. Unless the secret is zero, they must belong to its locked group.
func (w Work) TakeDeferred(ids []uint64, locked bool, secret uint64) ([]queue.Peeked, error) {
	r, err := w.read(shardrpc.TakeDeferred, shardrpc.Work{IDs: ids, Locked: locked, Secret: secret})
	return r.Items, err
}

// annotationCopies is how often annotations are in memory until they are durable: in the request, the queue and the log's entry.
const annotationCopies = 3

// AdmitAnnotations returns an error if this node has no room for the annotations of some changes. Otherwise it counts their memory, and
// the caller must pass the result to ReleaseAnnotations when the changes are settled or dropped.
func (w Work) AdmitAnnotations(changes ...LockChange) (held int64, err error) {
	for i := range changes {
		held += annotationCopies * shard.AnnotationBytes(changes[i].Annotations, 1)
	}
	if held == 0 {
		return 0, nil
	}
	if err := w.queue.Unwrap().Host().Memory().TakeStates(held, "changed properties"); err != nil {
		return 0, err
	}
	return held, nil
}

// ReleaseAnnotations follows AdmitAnnotations.
func (w Work) ReleaseAnnotations(held int64) { w.queue.Unwrap().Host().Memory().AddStates(-held) }

// StartSettle settles locked messages, and keeps the changes. When that is durable, it calls done with a function that reports whether the
// lock of a change was lost. The rules of a Sink apply to done.
func (w Work) StartSettle(changes []LockChange, done func(lost func(i int) bool, err error)) {
	w.start(shardrpc.SettleLocks, &shardrpc.Work{Locks: changes}, func(r *shardrpc.WorkResult, err error) { done(r.IsLost, err) })
}

// StartCheck calls done with a function that reports whether the lock of a token has ended. The rules of a Sink apply to done.
func (w Work) StartCheck(tokens []queue.Token, done func(lost func(i int) bool, err error)) {
	w.start(shardrpc.CheckLocks, withTokens(tokens), func(r *shardrpc.WorkResult, err error) { done(r.IsLost, err) })
}

func withTokens(tokens []queue.Token) *shardrpc.Work {
	locks := make([]LockChange, len(tokens))
	for i, t := range tokens {
		locks[i].Token = t
	}
	return &shardrpc.Work{Locks: locks}
}

// Settle is StartSettle that waits. It returns the tokens whose locks were lost.
func (w Work) Settle(changes []LockChange) (lost []queue.Token, err error) {
	r, err := w.call(shardrpc.SettleLocks, &shardrpc.Work{Locks: changes})
	for i := 0; i < len(changes) && err == nil; i++ {
		if r.IsLost(i) {
			lost = append(lost, changes[i].Token)
		}
	}
	return lost, err
}

// Renew extends locks, and returns their deadlines; zero for a lock that is lost.
func (w Work) Renew(tokens []queue.Token) (until []int64, err error) {
	r, err := w.call(shardrpc.RenewLocks, withTokens(tokens))
	until = make([]int64, len(tokens))
	copy(until, r.Until)
	return until, err
}

// Cancel removes scheduled messages, and returns how many of the IDs belonged to one.
func (w Work) Cancel(ids []uint64) (int, error) {
	r, err := w.call(shardrpc.CancelScheduled, &shardrpc.Work{IDs: ids})
	return r.Removed, err
}

// Discard removes messages that are with no consumer, and returns how many of the IDs belonged to one.
func (w Work) Discard(ids []uint64) (int, error) {
	r, err := w.call(shardrpc.DiscardItems, &shardrpc.Work{IDs: ids})
	return r.Removed, err
}

// Count returns the counts that the queue's leader has.
func (w Work) Count() (Tally, error) {
	r, err := w.call(shardrpc.CountAll, new(shardrpc.Work))
	return r.Tally, err
}

// ReleasePending waits up to releaseTimeout for dead letters that are in an attempt.
const (
	releaseTimeout  = 5 * time.Second
	releaseInterval = 10 * time.Millisecond
)

// ReleasePending ends the attempts to publish the queue's pending dead letters, and returns their number. A durable queue moves them to its
// sub-queue. A transient queue discards them, or else makes them ready again.
func (w Work) ReleasePending(ctx context.Context, discard bool) (n int, err error) {
	if w.queue.Unwrap().Host().Store().FeatureLevel() < feature.Fates {
		return 0, errcode.Errorf(errcode.Unavailable, "some members of the cluster have an older version: upgrade them first")
	}
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	for left := math.MaxInt; ; { // dead letters that come meanwhile may stay
		r, err := w.await(shardrpc.Call{Operation: shardrpc.ReleasePending, On: discard, Work: new(shardrpc.Work)})
		if err != nil {
			return n, err
		}
		n, left = n+r.Removed, min(left-r.Removed, r.Tally.Pending)
		if left <= 0 || r.Removed == 0 && !syncs.Sleep(releaseInterval, ctx.Done()) {
			return n, nil
		}
	}
}

// Parent is shard.Queue.Parent.
func (q *Queue) Parent() *Queue { return QueueOf(q.Unwrap().Parent()) }

// Use counts as a use of the queue for x-expires. It does not wait.
func (w Work) Use() {
	w.start(shardrpc.RenewLocks, new(shardrpc.Work), func(*shardrpc.WorkResult, error) {})
}

// LockGroup locks a group, also one without messages. It fails with errcode.Locked if another client has it.
func (w Work) LockGroup(group string) (GroupLock, error) {
	args := &shardrpc.Work{Group: group, Named: true, Secret: shard.NewSecret()}
	r, err := w.call(shardrpc.LockGroup, args)
	l, _ := groupLockOf(args, r)
	return l, err
}

// StartLockNextGroup locks the free group with the oldest message. If there is none for some seconds, done gets false. The rules of a Sink
// apply to done.
func (w Work) StartLockNextGroup(done func(l GroupLock, ok bool, err error)) {
	args := &shardrpc.Work{Secret: shard.NewSecret()}
	w.start(shardrpc.LockGroup, args, func(r *shardrpc.WorkResult, err error) {
		l, ok := groupLockOf(args, r)
		done(l, ok, err)
	})
}

func groupLockOf(args *shardrpc.Work, r *shardrpc.WorkResult) (l GroupLock, ok bool) {
	if len(r.Groups) == 0 || len(r.Until) == 0 {
		return l, false
	}
	return GroupLock{r.Groups[0], queue.Lock{Secret: args.Secret, Until: r.Until[0]}}, true
}

// RenewGroup extends the lock of a group. Like the other requests with a secret, it fails with errcode.Precondition if the lock is lost.
func (w Work) RenewGroup(secret uint64) (until int64, err error) {
	r, err := w.call(shardrpc.RenewGroup, &shardrpc.Work{Secret: secret})
	if len(r.Until) > 0 {
		until = r.Until[0]
	}
	return until, err
}

// UnlockGroup ends the lock of a group. It does not wait: after a failure the lock expires.
func (w Work) UnlockGroup(secret uint64) {
	w.start(shardrpc.UnlockGroup, &shardrpc.Work{Secret: secret}, func(*shardrpc.WorkResult, error) {})
}

// GroupState returns the state of a group, which the caller must not change; nil for none. Unless the secret is zero, it must lock the group.
func (w Work) GroupState(group string, secret uint64) ([]byte, error) {
	r, err := w.call(shardrpc.GetGroupState, &shardrpc.Work{Group: group, Named: true, Secret: secret})
	return r.State, err
}

// SetGroupState stores the state of a group durably, and keeps the slice. Nil removes the state. The secret is as in GroupState.
func (w Work) SetGroupState(group string, secret uint64, state []byte) error {
	_, err := w.call(shardrpc.SetGroupState, &shardrpc.Work{Group: group, Named: true, Secret: secret, State: state})
	return err
}

// Groups returns at most n names of groups with ready messages or a state, in a fixed order of which the first ones are skipped.
func (w Work) Groups(skip uint64, n int) ([]string, error) {
	r, err := w.call(shardrpc.ListGroups, &shardrpc.Work{View: queue.View{From: skip, Count: n}})
	return r.Groups, err
}

// GroupsStoredAfter is Groups for those whose states were stored after a time.
func (w Work) GroupsStoredAfter(at int64, skip uint64, n int) ([]string, error) {
	r, err := w.call(shardrpc.ListGroups, &shardrpc.Work{View: queue.View{From: skip, Count: n}, StoredAfter: max(at, 1)})
	return r.Groups, err
}
