package hub

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// DeleteQueue removes a queue and returns how many messages it held. It is no error if there is none.
func (v *VirtualHost) DeleteQueue(ctx context.Context, access *auth.Access, name string, origin uint64, ifUnused, ifEmpty bool) (messages int, err error) {
	if err := access.Configure(name); err != nil {
		return 0, err
	}
	q, err := v.findQueue(ctx, name, origin)
	if errcode.CodeOf(err) == errcode.NotFound {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return v.lockAndDelete(ctx, q, ifUnused, ifEmpty)
}

// ExpireQueue deletes a queue whose client has not returned to this node in time. In a cluster it may have returned to another one: a
// queue with consumers then stays, and one with x-expires is left to its leader, which knows when it was last used.
func (v *VirtualHost) ExpireQueue(ctx context.Context, access *auth.Access, name string, origin uint64) error {
	member := v.hub.keeper != nil
	if q := v.LookupQueue(name); member && q != nil && q.Spec().Arguments["x-expires"] != nil {
		return nil
	}
	_, err := v.DeleteQueue(ctx, access, name, origin, member, false)
	return err
}

func (v *VirtualHost) lockAndDelete(ctx context.Context, q *client.Queue, ifUnused, ifEmpty bool) (messages int, err error) {
	c := shard.Condition{Unused: ifUnused}
	if ifEmpty {
		c.Without = shard.WaitingMessages
	}
	for {
		f, err := q.LockForDeletion(c, true, &messages)
		switch {
		case err != nil:
			return messages, err
		case f.Gone && v.hub.keeper != nil && q.Declared(): // the other deletion may not be in force everywhere
			return 0, v.hub.undeclareQueue(ctx, q, shard.Condition{})
		case f.Gone:
			return 0, nil
		case f.Mine:
			if err = v.deleteLockedQueue(ctx, q, c); err != nil {
				q.UnlockDeletion()
			}
			return messages, err
		}
		if err := v.hub.store.Await(f.Others); err != nil {
			return 0, err
		}
	}
}

// deleteLockedQueue removes a queue that is locked for deletion. After an error it still exists, and is still locked.
func (v *VirtualHost) deleteLockedQueue(ctx context.Context, q *client.Queue, c shard.Condition) error {
	if q.Durable() {
		if err := v.hub.undeclareQueue(ctx, q, c); err != nil {
			return err
		}
	}
	v.remove(q)
	return nil
}

// Remove deletes a transient queue; see client.Hooks.
func (v *VirtualHost) Remove(q *client.Queue) { v.removeTransient(q) }

// removeTransient deletes transient queues. In a cluster without a quorum it returns before they are gone.
func (v *VirtualHost) removeTransient(queues ...*client.Queue) {
	var shared []*client.Queue
	for _, q := range queues {
		if v.hub.keeper != nil && q.Declared() {
			shared = append(shared, q)
		} else {
			v.remove(q)
		}
	}
	if len(shared) > 0 {
		v.hub.awaitDiscard(v.hub.discard(shared...))
	}
}

// remove removes a queue from the virtual host: first its bindings, then its consumers, which are notified.
func (v *VirtualHost) remove(q *client.Queue) {
	v.mu.Lock()
	v.removeLocked(q)
	watchers := v.watchers[q]
	delete(v.watchers, q)
	v.mu.Unlock()
	v.router.Post(func(r *routerTable) {
		r.RemoveTarget(q)
		v.unboundIn(r)
	})
	q.End()
	for w := range watchers {
		w.removed()
	}
}

// watcher is a callback for the removal of a queue, for a client that does not consume from it.
type watcher struct{ removed func() }

// OnQueueRemoved has removed called once when the queue of a name is removed, unless stop is called before. There
// reports whether there is such a queue. Removed must not block, and must not call the hub.
func (v *VirtualHost) OnQueueRemoved(name string, removed func()) (stop func(), there bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	q := v.queues[name]
	if q == nil {
		return nil, false
	}
	w := v.watchLocked(q, removed)
	return func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		if delete(v.watchers[q], w); len(v.watchers[q]) == 0 {
			delete(v.watchers, q)
		}
	}, true
}

func (v *VirtualHost) watchLocked(q *client.Queue, removed func()) *watcher {
	w := &watcher{removed}
	if v.watchers[q] == nil {
		v.watchers[q] = make(map[*watcher]struct{})
	}
	v.watchers[q][w] = struct{}{}
	return w
}

// RemoveUnused removes an unused queue that is locked for deletion. If that cannot be stored, clients may use the
// queue until the next attempt.
func (v *VirtualHost) RemoveUnused(q *client.Queue) {
	// No other connection can begin to use an exclusive queue, so its removal needs no claim.
	err := v.deleteLockedQueue(context.Background(), q, shard.Condition{Unused: !q.Exclusive()})
	if err == nil || errors.Is(err, errcode.ErrClosed) {
		return
	}
	v.hub.logger.Warn("cannot remove unused queue, retrying", "vhost", v.Name(), "queue", q.Name(), "error", err)
	q.Unwrap().Removal().PostponeRemoval()
}

// RemoveExclusiveQueues removes the exclusive queues of a connection. The connection's endpoint calls it when the
// connection can declare no more, and before it confirms the end to the client.
func (v *VirtualHost) RemoveExclusiveQueues(origin uint64) {
	if v.hub.keeper != nil { // first: a queue that is installed later is then found abandoned
		v.mu.Lock()
		delete(v.owners, origin)
		v.mu.Unlock()
	}
	v.mu.RLock()
	mine := slices.Collect(maps.Keys(v.exclusive[origin]))
	v.mu.RUnlock()
	v.removeTransient(mine...)
}
