package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// groups has the methods that answer calls about exclusive groups. The queue's owner calls them.
type groups struct{ *Queue }

func (q *Queue) groups() groups { return groups{q} }

// Bounds of a group's name and state, in bytes.
const (
	MaxGroupName  = 1 << 10
	MaxGroupState = 256 << 10
)

// An acceptor is a call that waits for any free group. Its caller repeats it if it gets none.
type acceptor struct {
	secret uint64
	until  int64
	done   func(*shardrpc.Result)
}

// acceptMillis is how long an acceptor waits. It is well below shardrpc.Timeout.
const acceptMillis = 4000

func (q groups) answer(now int64, op shardrpc.Operation, w *shardrpc.Work, r *shardrpc.WorkResult) error {
	items := q.Items()
	switch {
	case !items.HasExclusiveGroups():
		return errcode.Errorf(errcode.Invalid, "queue '%s' has no exclusive groups: declare it with x-exclusive-groups", q.name)
	case len(w.Group) > MaxGroupName:
		return errcode.Errorf(errcode.Invalid, "the name of a group has %d bytes, the maximum is %d", len(w.Group), MaxGroupName)
	}
	key := queue.GroupKey([]byte(w.Group))
	switch op {
	case shardrpc.LockGroup:
		if r.Until = []int64{items.LockGroup(now, key, w.Secret)}; r.Until[0] == 0 {
			return shardrpc.ErrGroupLocked
		}
		r.Groups = []string{w.Group}
	case shardrpc.RenewGroup:
		if r.Until = []int64{items.RenewGroup(now, w.Secret)}; r.Until[0] == 0 {
			return shardrpc.ErrGroupLost
		}
	case shardrpc.UnlockGroup:
		items.UnlockGroup(w.Secret)
	case shardrpc.ListGroups:
		return q.list(w, r)
	default:
		if locked, _ := items.LockedGroup(now, w.Secret); w.Secret != 0 && locked != key {
			return shardrpc.ErrGroupLost
		}
		if op == shardrpc.SetGroupState {
			return q.setState(now, key, w)
		}
		if s := items.Group(key).State; s != nil {
			r.State = s.Data
		}
	}
	return nil
}

func (q groups) list(w *shardrpc.Work, r *shardrpc.WorkResult) error {
	bytes := 0
	for _, key := range q.Items().GroupKeys(w.StoredAfter, w.View.From, min(w.View.Count, MaxPeeked)) {
		name, read, err := q.nameOf(key)
		if err != nil {
			return err
		}
		r.Groups = append(r.Groups, name)
		if bytes += read; bytes >= maxTakenBytes {
			break
		}
	}
	return nil
}

// nameOf returns the name of a group that has ready items or a state, and how many bytes it had to read for that.
func (q groups) nameOf(key uint64) (name string, read int, err error) {
	g := q.Items().Group(key)
	if g.State != nil {
		return g.State.Name, 0, nil
	}
	one := []queue.Delivery{{Item: *g.First}}
	if q.load(one) != nil {
		return "", 0, errcode.Errorf(errcode.Unavailable, "message %d of queue '%s' cannot be read", g.First.ID, q.name)
	}
	text, _ := q.keySource().Key(&q.host.store.Options.Keys, one[0].Message)
	return string(text), int(g.First.Size), nil
}

func (q groups) setState(now int64, key uint64, w *shardrpc.Work) error {
	switch {
	case len(w.State) > MaxGroupState:
		return errcode.Errorf(errcode.Invalid, "the state of a group has %d bytes, the maximum is %d", len(w.State), MaxGroupState)
	case w.State != nil && q.sealed:
		return errcode.Errorf(errcode.Unavailable, "cannot store the state of a group: queue '%s' is being deleted", q.name)
	case w.State != nil && q.shard != nil && q.host.store.Pressure().Disk.Blocked():
		return errcode.Errorf(errcode.Unavailable, "cannot store the state of a group: the disk is full")
	}
	growth := len(w.Group) + len(w.State) + queue.StateOverhead
	if before := q.Items().Group(key).State; before != nil {
		growth = len(w.State) - len(before.Data)
	}
	if w.State != nil && growth > 0 {
		if err := q.limits().checkStates(int64(growth), "the state of a group"); err != nil {
			return err
		}
	}
	rec := &record.GroupState{Queue: q.log.ID, GroupState: queue.GroupState{Name: w.Group, Data: w.State, At: now}}
	q.Items().SetGroupState(rec.GroupState)
	if q.log.Stateful = true; q.shard != nil {
		entry, _ := q.shard.Write(now, q.durability)
		*entry = record.Append(*entry, rec)
	}
	return nil
}

// await adds an acceptor. The queue's effects answer it.
func (q groups) await(now int64, secret uint64, done func(*shardrpc.Result)) {
	q.Items().UnlockGroup(secret) // the answer to an earlier attempt was lost
	w := q.working()
	w.acceptors = append(w.acceptors, acceptor{secret, now + acceptMillis, done})
	if q.shard != nil {
		q.Touch()
	}
}

// serveAcceptors gives free groups to the acceptors, and answers those whose time is over.
func (q groups) serveAcceptors(now int64) {
	w := q.work
	for len(w.acceptors) > 0 {
		a, r := w.acceptors[0], &shardrpc.Result{Work: new(shardrpc.WorkResult)}
		key := q.Items().FreeGroup()
		if key == 0 && a.until > now {
			return
		}
		w.acceptors[0] = acceptor{}
		w.acceptors = w.acceptors[1:]
		if key != 0 {
			r.Fail(q.grant(now, key, a.secret, r.Work))
		}
		a.done(r)
	}
	w.acceptors = nil
}

// grant locks a free group. If its name cannot be read, it stays locked for its time, so that the next acceptor gets another one.
func (q groups) grant(now int64, key, secret uint64, r *shardrpc.WorkResult) error {
	name, _, err := q.nameOf(key)
	if until := q.Items().LockGroup(now, key, secret); until != 0 && err == nil {
		r.Groups, r.Until = []string{name}, []int64{until}
	}
	return err
}

// dismissAcceptors ends all waiting calls without a group. It runs when the queue is deleted or gets another leader.
func (q groups) dismissAcceptors() {
	if q.work == nil {
		return
	}
	waiting := q.work.acceptors
	q.work.acceptors = nil
	for _, a := range waiting {
		a.done(&shardrpc.Result{Gone: q.log.Closed, Work: new(shardrpc.WorkResult)})
	}
}
