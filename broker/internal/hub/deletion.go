package hub

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// deletionLocks are the queues that a list of conditional changes deletes, locked so that nothing changes between
// the check and the deletion. A queue that must stay empty refuses the messages that are routed to it, so
// queues are locked only where a condition needs it.
type deletionLocks struct {
	hub      *Hub
	owner    string
	kept     []object.Change              // those that are left to plan, in order
	refused  map[object.Key]object.Result // changes whose condition does not hold
	losses   map[object.Key]object.Toll   // losses of the other deletions: messages, consumers, connections
	locked   []*Queue
	asked    []*Queue       // that the changes may delete, apart from those of whole virtual hosts
	backlogs []object.Key   // the queues that metadata.Request.IfEmpty has named
	sealed   []*VirtualHost // that refuse this node's publishers
	premises []premise      // of the kept changes
	dryRun   bool           // check conditions, but lock nothing
	silence  error          // why the leader of a shard gave no answer; no further one is asked
	failure  error          // silence, if a condition depends on the answer
}

// lockForDeletion checks the conditions of a request's changes.
func (h editor) lockForDeletion(r metadata.Request) *deletionLocks {
	if r.IfEmpty == nil && !slices.ContainsFunc(r.Changes, func(c object.Change) bool { return c.Delete != "" }) {
		return &deletionLocks{hub: h.Hub, kept: r.Changes}
	}
	f := &deletionLocks{refused: make(map[object.Key]object.Result), losses: make(map[object.Key]object.Toll), dryRun: r.DryRun, hub: h.Hub, owner: r.Owner}
	for _, c := range r.Changes {
		earlier := f.premises
		switch {
		case (r.IfEmpty == nil || f.hasNoBacklog(c, r.IfEmpty(c))) && (c.Delete == "" || c.Delete.Check(c.Kind) != nil || f.mayDelete(c)):
			f.kept = append(f.kept, c)
		case catalog.IsAtomic(r.Changes):
			f.refuseAll(r.Changes, f.refused[c.Key])
			return f
		default:
			f.premises = earlier
		}
	}
	return f
}

// hasNoBacklog locks the queues that must be empty for a change; otherwise it refuses the change.
func (l *deletionLocks) hasNoBacklog(c object.Change, queues []object.Key) bool {
	empty := shard.Condition{Without: shard.AllMessages}
	for _, k := range queues {
		_, q := l.hub.editor().queueOf(k)
		if q == nil {
			continue
		}
		l.asked = append(l.asked, q)
		var messages int
		asked, err := l.ask(q, empty, !l.dryRun, &messages)
		if err != nil {
			return l.refuse(c, object.ReasonNotEmpty, object.Toll{Messages: messages}, "%d messages wait in queue %q", messages, k.Name)
		}
		l.add(q, empty, asked)
		l.backlogs = append(l.backlogs, k)
	}
	return true
}

// refuseAll gives all changes of a request one refusal.
func (l *deletionLocks) refuseAll(changes []object.Change, cause object.Result) {
	l.kept, l.premises = nil, nil
	for _, c := range changes {
		cause.Key = c.Key
		l.refused[c.Key] = cause
	}
}

// mayDelete reports whether the condition of a deletion holds; otherwise it refuses the change.
func (l *deletionLocks) mayDelete(c object.Change) bool {
	h := l.hub
	switch c.Kind {
	case object.KindQueue:
		return l.queue(c)
	case object.KindVirtualHost:
		return l.host(c)
	case object.KindExchange: // the catalogue checks its own bindings
		v, err := h.VirtualHost(c.VirtualHost)
		return err != nil || c.Delete != object.DeleteIfUnused || !v.Exchanges.feedsEphemeral(c.Name) ||
			l.refuse(c, object.ReasonInUse, object.Toll{}, "exchange '%s' in vhost '%s' in use: an exclusive queue is bound to it", c.Name, c.VirtualHost)
	case object.KindUser:
		n := h.authority.Connections(c.Name) + int(h.node.Usage().Elsewhere(accountKey(c.Name)))
		l.losses[c.Key] = object.Toll{Connections: n}
		return n == 0 || c.Delete != object.DeleteIfUnused ||
			l.refuse(c, object.ReasonInUse, l.losses[c.Key], "user '%s' has %d connections", c.Name, n)
	case object.KindPolicy, object.KindOperatorPolicy:
		n := 0
		if c.Delete == object.DeleteIfUnused {
			n = h.editor().policyUses(c.Key)
		}
		return n == 0 || l.refuse(c, object.ReasonInUse, object.Toll{}, "%s applies to %d queues and exchanges", c.Key, n)
	}
	return true
}

// refuse records the result of a refused change; it returns false, so that a condition can end with it.
func (l *deletionLocks) refuse(c object.Change, reason object.Reason, t object.Toll, format string, args ...any) bool {
	l.refused[c.Key] = object.Result{Key: c.Key, Outcome: object.Refused, Reason: reason, Message: fmt.Sprintf(format, args...), Toll: t}
	return false
}

func (l *deletionLocks) queue(c object.Change) bool {
	_, q := l.hub.editor().queueOf(c.Key)
	if q == nil || c.Delete == object.DeleteAlways && c.ID != 0 { // only the broker's own deletions have an id, and need no toll
		return true
	}
	l.asked = append(l.asked, q)
	var messages int
	on := shard.Condition{Unused: c.Delete == object.DeleteIfUnused}
	if c.Delete == object.DeleteIfEmpty {
		on.Without = shard.Everything
	}
	if on.Without == shard.Everything && l.hub.node.AwaitsLevel(feature.Fates) {
		on.Without = shard.AllMessages // an older leader finds every queue without Everything
		if t := tollOf(q); t.Data.GroupStates > 0 {
			return l.refuse(c, object.ReasonNotEmpty, t, "queue %q holds the states of message groups", c.Name)
		}
	}
	asked, err := l.ask(q, on, !l.dryRun && c.Delete != object.DeleteAlways, &messages)
	t := tollOf(q) // after LockForDeletion, for which the queue's owner had to answer
	switch {
	case err == nil:
	case c.Delete == object.DeleteIfEmpty && messages == 0:
		t.Data.GroupStates = max(t.Data.GroupStates, 1) // this replica may be behind
		return l.refuse(c, object.ReasonNotEmpty, t, "%v: it holds the states of message groups", err)
	case c.Delete == object.DeleteIfEmpty:
		t.Messages = messages
		return l.refuse(c, object.ReasonNotEmpty, t, "%v: it holds %d messages", err, messages)
	default:
		return l.refuse(c, object.ReasonInUse, t, "%v: it has %d consumers", err, t.Consumers)
	}
	l.losses[c.Key] = t
	if c.Delete != object.DeleteAlways && !l.dryRun {
		l.add(q, on, asked)
	}
	return true
}

// ask is Queue.LockForDeletion. It notes when the leader of the queue's shard gives no answer, which only a
// condition needs.
func (l *deletionLocks) ask(q *Queue, c shard.Condition, lock bool, messages *int) (asked client.LockResult, err error) {
	if l.silence == nil {
		asked, err = q.LockForDeletion(c, lock, messages)
		if errcode.CodeOf(err) != errcode.Unavailable && !errors.Is(err, errcode.ErrClosed) {
			return asked, err
		}
		l.silence = err
	}
	if c == (shard.Condition{}) {
		return client.LockResult{}, nil
	}
	l.failure = l.silence
	return client.LockResult{}, l.failure
}

// add records a queue that is locked on a condition. A queue that another caller has locked is that caller's to unlock.
func (l *deletionLocks) add(q *Queue, c shard.Condition, asked client.LockResult) {
	l.premises = append(l.premises, premise{queue: q, condition: c})
	if asked.Mine {
		l.locked = append(l.locked, q)
	}
}

// host checks the condition for the deletion of a virtual host.
func (l *deletionLocks) host(c object.Change) bool {
	v, err := l.hub.VirtualHost(c.Name)
	if err != nil {
		return true
	}
	if c.Delete == object.DeleteIfEmpty {
		return l.empty(v, c)
	}
	t, _ := v.toll(context.Background(), l.owner) // only a condition needs every shard
	l.losses[c.Key] = t
	return c.Delete != object.DeleteIfUnused || t.Connections == 0 ||
		l.refuse(c, object.ReasonInUse, t, "vhost '%s' has %d connections", v.Name(), t.Connections)
}

// empty seals a virtual host and locks its queues, if it has neither messages nor other data.
func (l *deletionLocks) empty(v *VirtualHost, c object.Change) bool {
	if others := l.hub.store.Ephemerals(); others != nil && l.silence == nil {
		l.silence = others.CatchUp(context.Background()) // for the counts of the proxies
	}
	const check, lock = false, true
	if !l.emptyStores(v, c) || !l.emptyQueues(v, c, l.losses[c.Key], check) {
		return false
	}
	if l.hub.node.AwaitsLevel(feature.Fates) { // the seal of an older member lets documents and sessions pass
		return l.refuse(c, object.ReasonUnavailable, l.losses[c.Key], "cannot keep vhost '%s' empty until it is deleted: upgrade all members first", v.Name())
	}
	if l.dryRun {
		return true
	}
	v.state.Seals.Add(1)
	l.sealed = append(l.sealed, v)
	if !l.emptyQueues(v, c, l.losses[c.Key], lock) || !l.emptyStores(v, c) {
		return false
	}
	if l.hub.store.Ephemerals() != nil {
		l.premises = append(l.premises, premise{host: v})
	}
	return true
}

// emptyStores records the toll of a virtual host, and reports whether it has nothing outside its queues; otherwise it refuses the change.
func (l *deletionLocks) emptyStores(v *VirtualHost, c object.Change) bool {
	ctx := context.Background()
	isWriting := v.isWriting() // before the counts, which then have what was written
	var t object.Toll
	if l.silence == nil {
		l.silence = v.documents.CatchUp(ctx)
	}
	if l.silence == nil {
		t, l.silence = v.toll(ctx, l.owner)
	}
	if l.silence != nil {
		l.failure = l.silence
		return l.refuse(c, object.ReasonUnavailable, t, "%v", l.failure)
	}
	l.losses[c.Key] = t
	switch delayed := v.state.Delayed(); {
	case t.Data != object.Data{} && t.Messages > 0:
		return l.refuse(c, object.ReasonNotEmpty, t, "vhost '%s' not empty: it has %d messages, %s", v.Name(), t.Messages, t.Data)
	case t.Data != object.Data{}:
		return l.refuse(c, object.ReasonNotEmpty, t, "vhost '%s' not empty: it has %s", v.Name(), t.Data)
	case delayed > 0:
		return l.refuse(c, object.ReasonNotEmpty, t, "vhost '%s' not empty: %d messages wait for the time at which they are to be delivered", v.Name(), delayed)
	}
	return !isWriting || l.refuse(c, object.ReasonNotEmpty, t, "vhost '%s' not empty: a retained message, a document or a session is being stored", v.Name())
}

// emptyQueues reports whether no queue of a virtual host has messages; otherwise it refuses the change.
func (l *deletionLocks) emptyQueues(v *VirtualHost, c object.Change, t object.Toll, lock bool) bool {
	refuse := func(q *Queue, messages int) bool {
		if messages == 0 {
			t.Data.GroupStates = max(t.Data.GroupStates, 1) // this replica may be behind
			return l.refuse(c, object.ReasonNotEmpty, t, "vhost '%s' not empty: queue '%s' holds the states of message groups", v.Name(), q.Name())
		}
		t.Messages = max(t.Messages, messages)
		return l.refuse(c, object.ReasonNotEmpty, t, "vhost '%s' not empty: its queues hold %d messages, %d of them queue '%s'", v.Name(), t.Messages, messages, q.Name())
	}
	empty := shard.Condition{Without: shard.Everything}
	for _, q := range v.Queues.All() {
		if q.Unwrap().IsSubQueue() { // its parent answers for it
			continue
		}
		if q.Ephemeral() != nil { // a seal locks it
			if m := q.Unwrap().Metrics(); m.Messages() > 0 {
				return refuse(q, m.Messages())
			}
			if q = q.Companion(); q == nil {
				continue
			}
		}
		var messages int
		asked, err := l.ask(q, empty, lock, &messages)
		if err != nil {
			return refuse(q, messages)
		}
		if lock {
			l.add(q, empty, asked)
		}
	}
	return true
}

// unlockExcept unlocks the queues, unless they or their virtual host are gone.
func (l *deletionLocks) unlockExcept(gone map[object.Key]bool) {
	for _, v := range l.sealed {
		v.state.Seals.Add(-1)
	}
	for _, q := range l.locked {
		queue := object.Key{Kind: object.KindQueue, VirtualHost: q.VirtualHost(), Name: q.Name()}
		if !gone[queue] && !gone[object.Key{Kind: object.KindVirtualHost, Name: q.VirtualHost()}] {
			q.UnlockDeletion()
		}
	}
}

// answer returns the results of planned and refused changes in the order of the request, each with its toll.
func (l *deletionLocks) answer(changes []object.Change, planned []object.Result) []object.Result {
	out := planned[:0]
	if len(l.refused) > 0 { // otherwise each result keeps its place
		out = make([]object.Result, 0, len(changes))
	}
	for _, c := range changes {
		if r, ok := l.refused[c.Key]; ok && (c.Delete != "" || len(planned) == 0 || planned[0].Key != c.Key) {
			out = append(out, r)
			continue
		}
		r := planned[0]
		planned = planned[1:]
		switch t := l.losses[c.Key]; {
		case r.Outcome == object.Deleted:
			t.Bindings = r.Bindings
			r.Toll = t
		case r.Reason == object.ReasonInequivalent:
			if _, q := l.hub.editor().queueOf(r.Key); q != nil {
				t = tollOf(q)
				t.Bindings = r.Bindings
				r.Toll = t
			}
		}
		out = append(out, r)
	}
	return out
}

// policyUses returns to how many queues and exchanges a policy applies.
func (h editor) policyUses(policy object.Key) (n int) {
	v, err := h.VirtualHost(policy.VirtualHost)
	if err != nil {
		return 0
	}
	for _, q := range v.Queues.All() {
		info := v.Queues.info(q)
		if policy.Kind == object.KindPolicy && info.Policy == policy.Name || policy.Kind == object.KindOperatorPolicy && info.OperatorPolicy == policy.Name {
			n++
		}
	}
	if policy.Kind != object.KindPolicy {
		return n
	}
	for _, x := range v.router.Exchanges() {
		if v.policies.Exchange(x.Name, x.Spec.Arguments).Policy == policy.Name {
			n++
		}
	}
	return n
}

func (h editor) queueOf(k object.Key) (*VirtualHost, *Queue) {
	if k.Kind != object.KindQueue {
		return nil, nil
	}
	v, err := h.VirtualHost(k.VirtualHost)
	if err != nil {
		return nil, nil
	}
	return v, v.Queues.Lookup(k.Name)
}
