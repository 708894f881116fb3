package hub

import (
	"context"
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Delete removes a queue and returns how many messages it held. It is no error if there is none.
func (qs *Queues) Delete(ctx context.Context, access *auth.Access, name string, origin uint64, ifUnused, ifEmpty bool) (messages int, err error) {
	if err := access.Configure(auth.OnQueue, name); err != nil {
		return 0, err
	}
	return qs.DeleteImplicit(ctx, access, name, origin, ifUnused, ifEmpty)
}

// DeleteImplicit is Delete for a queue of QueueDeclaration.Implicit. It checks no permission.
func (qs *Queues) DeleteImplicit(ctx context.Context, access *auth.Access, name string, origin uint64, ifUnused, ifEmpty bool) (messages int, err error) {
	q, err := qs.find(ctx, name, origin)
	if errcode.CodeOf(err) == errcode.NotFound {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return qs.lockAndDelete(ctx, queueRecorder(access, q), q, ifUnused, ifEmpty)
}

// Purge removes the ready messages of a queue for a client, and returns their number.
func (qs *Queues) Purge(access *auth.Access, name string, origin uint64) (messages int, err error) {
	if err := access.Read(auth.OnQueue, name); err != nil {
		return 0, err
	}
	q, err := qs.Get(name, origin)
	if err != nil {
		return 0, err
	}
	messages, err = q.Purge()
	if record := queueRecorder(access, q); record != nil {
		recordAttempt(record, err, "queue purged", "queue", name, "messages", messages)
	}
	return messages, err
}

// Expire deletes a queue whose client has not returned to this node in time.
func (qs *Queues) Expire(ctx context.Context, access *auth.Access, name string, origin uint64) error {
	return qs.hub.transport.expire(ctx, qs, access, name, origin)
}

func (qs *Queues) lockAndDelete(ctx context.Context, record auth.Recorder, q *Queue, ifUnused, ifEmpty bool) (messages int, err error) {
	c := shard.Condition{Unused: ifUnused}
	if ifEmpty {
		c.Without = shard.AllMessages
	}
	for {
		f, err := q.LockForDeletion(c, true, &messages)
		switch {
		case err != nil:
			return messages, err
		case f.Gone && q.Declared(): // the other deletion may not be in force everywhere
			return 0, qs.hub.editor().undeclareQueue(ctx, q, shard.Condition{})
		case f.Gone:
			return 0, nil
		case f.Mine:
			if err = qs.deleteLocked(ctx, q, c); err != nil {
				q.UnlockDeletion()
			}
			if record != nil {
				recordAttempt(record, err, "queue deleted", "queue", q.Name(), "messages", messages)
			}
			return messages, err
		}
		if err := qs.hub.store.Await(f.Others); err != nil {
			return 0, err
		}
	}
}

// deleteLocked removes a queue that is locked for deletion. After an error it still exists, and is still locked.
func (qs *Queues) deleteLocked(ctx context.Context, q *Queue, c shard.Condition) error {
	if q.Durable() {
		if err := qs.hub.editor().undeclareQueue(ctx, q, c); err != nil {
			return err
		}
	}
	qs.withdraw(q)
	qs.remove(q)
	return nil
}

// removeTransient deletes transient queues. In a cluster without a quorum it returns before they are gone.
func (qs *Queues) removeTransient(queues ...*Queue) {
	qs.withdraw(queues...)
	var shared []*Queue
	for _, q := range queues {
		if q.Declared() {
			shared = append(shared, q)
		} else {
			qs.remove(q)
		}
	}
	if len(shared) > 0 {
		qs.hub.node.AwaitWhileLeased(qs.hub.editor().discard(shared...))
	}
}

// remove removes a queue from the virtual host: first its bindings, then its consumers, which are notified.
func (qs *Queues) remove(q *Queue) { qs.removeBy(q, (*Queue).End) }

// removeBy is remove with a function that ends the queue.
func (qs *Queues) removeBy(q *Queue, end func(*Queue)) {
	qs.mu.Lock()
	if qs.removeLocked(q); len(qs.outranked) > 0 {
		qs.succeedLocked(q)
	}
	watchers := qs.watchers[q]
	delete(qs.watchers, q)
	qs.mu.Unlock()
	q.Ephemeral().End()
	qs.host.router.Post(func(r *routerTable) {
		r.RemoveTarget(q)
		qs.host.Exchanges.unboundIn(r)
	})
	end(q)
	for w := range watchers {
		w.removed()
	}
}

// watcher is a callback for the removal of a queue, for a client that does not consume from it.
type watcher struct{ removed func() }

// OnRemoved has removed called once when the queue of a name is removed, unless stop is called before. There
// reports whether there is such a queue. Removed must not block, and must not call the hub.
func (qs *Queues) OnRemoved(name string, removed func()) (stop func(), there bool) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.byName[name]
	if q == nil {
		return nil, false
	}
	w := qs.watchLocked(q, removed)
	return func() {
		qs.mu.Lock()
		defer qs.mu.Unlock()
		if delete(qs.watchers[q], w); len(qs.watchers[q]) == 0 {
			delete(qs.watchers, q)
		}
	}, true
}

func (qs *Queues) watchLocked(q *Queue, removed func()) *watcher {
	w := &watcher{removed}
	if qs.watchers[q] == nil {
		qs.watchers[q] = make(map[*watcher]struct{})
	}
	qs.watchers[q][w] = struct{}{}
	return w
}

// HasExclusive reports whether a connection has exclusive queues.
func (qs *Queues) HasExclusive(origin uint64) bool {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	return len(qs.exclusive[origin]) > 0
}

// RemoveExclusive removes the exclusive queues of a connection. The connection's endpoint calls it when the
// connection can declare no more, and before it confirms the end to the client.
func (qs *Queues) RemoveExclusive(origin uint64) {
	qs.mu.Lock()
	mine := slices.Collect(maps.Keys(qs.exclusive[origin]))
	qs.mu.Unlock()
	qs.removeTransient(mine...)
}
