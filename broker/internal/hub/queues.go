package hub

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Queues are the queues of a virtual host by their names, as clients declare, find and delete them. The queues of MQTT sessions have no
// name here.
type Queues struct {
	hub    *Hub
	host   *VirtualHost
	probed int // where in listed the next probe begins; only probe uses it

	mu        sync.RWMutex
	reserved  map[object.Key]struct{} // names that a change of the catalogue is creating; see names.go
	byName    map[string]*Queue
	listed    queueList                        // the same queues
	exclusive map[uint64]map[*Queue]struct{}   // the exclusive ones among them, by their connection
	watchers  map[*Queue]map[*watcher]struct{} // see OnRemoved; only queues that have any
	outranked map[string][]*Queue              // proxies whose name another queue has; see proxy.go
	authors   sync.Map                         // has the author of each *Queue that forwards and has one; see forwarder.go
	replies   int                              // number of queues for direct replies
}

func (qs *Queues) init(v *VirtualHost) {
	qs.hub, qs.host, qs.byName = v.hub, v, make(map[string]*Queue)
	qs.outranked = make(map[string][]*Queue)
	qs.exclusive, qs.watchers = make(map[uint64]map[*Queue]struct{}), make(map[*Queue]map[*watcher]struct{})
}

// Lookup returns a queue, also an exclusive one; nil if there is none.
func (qs *Queues) Lookup(name string) *Queue {
	qs.mu.RLock()
	defer qs.mu.RUnlock()
	return qs.byName[name]
}

// has reports whether a queue was not removed.
func (qs *Queues) has(q *Queue) bool { return qs.Lookup(q.Name()) == q }

// Append appends the queues in any order, without the queues of MQTT sessions.
func (qs *Queues) Append(dst []*Queue) []*Queue {
	qs.mu.RLock()
	defer qs.mu.RUnlock()
	return append(dst, qs.listed.all...)
}

// All returns the queues, sorted by name, including the queues of MQTT sessions and the sub-queues that are in use.
func (qs *Queues) All() []*Queue {
	out := qs.AppendWithSubQueues(nil)
	out = append(out, qs.host.sessions.Queues()...)
	slices.SortFunc(out, func(a, b *Queue) int { return strings.Compare(a.Name(), b.Name()) })
	return out
}

// addLocked gives a queue its name in the virtual host; mu is held.
func (qs *Queues) addLocked(q *Queue) {
	qs.byName[q.Name()] = q
	if isReplyQueue(q.Name()) {
		qs.replies++
	}
	if origin := q.ExclusiveTo(); origin != 0 && !q.IsProxy() {
		if qs.exclusive[origin] == nil {
			qs.exclusive[origin] = make(map[*Queue]struct{})
		}
		qs.exclusive[origin][q] = struct{}{}
	}
	qs.listed.add(q)
	qs.host.objects.Add(queueSize(q))
}

// removeLocked is the reverse of addLocked. It does nothing for a queue that does not have its name.
func (qs *Queues) removeLocked(q *Queue) {
	if qs.byName[q.Name()] != q {
		return
	}
	delete(qs.byName, q.Name())
	if isReplyQueue(q.Name()) {
		qs.replies--
	}
	if delete(qs.exclusive[q.ExclusiveTo()], q); len(qs.exclusive[q.ExclusiveTo()]) == 0 {
		delete(qs.exclusive, q.ExclusiveTo())
	}
	qs.listed.remove(q)
	qs.authors.Delete(q)
	qs.host.objects.Add(-queueSize(q))
	qs.hub.Stats().Churn.QueuesDeleted.Add(1)
}

// Get returns a queue that a connection may use, for a caller that goes on to use it and so learns whether it exists. Only a
// refusal may wait. It checks no permission: Find does, for requests about a queue's existence.
func (qs *Queues) Get(name string, origin uint64) (*Queue, error) {
	if q := qs.LookupAny(name); q != nil && q.MayUse(origin) {
		return q, nil
	}
	return qs.find(context.Background(), name, origin)
}

// Find returns a queue that the connection may use. A user without any permission on that name is refused, whether the
// queue exists or not. Publishers to the default exchange may learn of every queue, since mandatory messages reveal them.
func (qs *Queues) Find(access *auth.Access, name string, origin uint64) (*Queue, error) {
	if err := maySeeQueue(access, name); err != nil {
		return nil, err
	}
	return qs.find(context.Background(), name, origin)
}

func maySeeQueue(access *auth.Access, name string) error {
	if err := access.See(auth.OnQueue, name); err != nil && access.Write(auth.OnExchange, "") != nil {
		return err
	}
	return nil
}

// find returns a queue that a connection may use. In a cluster no node contradicts the result afterwards.
func (qs *Queues) find(ctx context.Context, name string, origin uint64) (*Queue, error) {
	q, err := qs.search(ctx, name, origin)
	if q == nil && err == nil {
		err = qs.host.notFound("queue", name)
	}
	return q, err
}

// search is find, but returns nil instead of an error if there is no such queue.
func (qs *Queues) search(ctx context.Context, name string, origin uint64) (*Queue, error) {
	if err := qs.hub.node.AwaitLease(ctx); err != nil {
		return nil, err
	}
	q, err := qs.lookUpDecided(ctx, name, origin)
	if err != nil {
		return nil, err
	}
	created := uint64(0)
	if q != nil {
		created = record.ParentID(q.Identity())
	}
	if err := qs.hub.node.AwaitVisibleAt(ctx, created); err != nil {
		return nil, err
	}
	if q != nil && !q.MayUse(origin) {
		return nil, locked(name, qs.host.Name())
	}
	return q, nil
}

// lookUpDecided is Lookup, but waits while the name has another connection's exclusive queue that may still lose it.
func (qs *Queues) lookUpDecided(ctx context.Context, name string, origin uint64) (*Queue, error) {
	for {
		q := qs.LookupAny(name)
		if q == nil || q.Ephemeral() == nil || q.MayUse(origin) {
			return q, nil
		}
		if err := q.Ephemeral().AwaitDecision(ctx); err != nil || qs.has(q) {
			return q, err
		}
	}
}

func locked(queue, vhost string) error {
	return errcode.Errorf(errcode.Locked, "cannot obtain exclusive access to locked queue '%s' in vhost '%s'. It could be originally declared on another connection "+
		"or the exclusive property value does not match that of the original declaration.", queue, vhost)
}
