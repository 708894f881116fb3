package hub

import (
	"context"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/arguments"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// MaxGroupState is the size of the largest state of a group.
const MaxGroupState = shard.MaxGroupState

// Lapses reports whether the node is a member of a cluster that has no valid lease just now, so that looking up an object would wait.
func (h *Hub) Lapses() bool { return h.node.Lapses() }

// addWorkSettings adds the settings of a work queue from its arguments. Those that need the log have no effect on a transient queue.
func (qs *Queues) addWorkSettings(s *shard.Settings, q *Queue, a object.Arguments) {
	if q.Durable() {
		s.Schedules, _, _ = a.Bool(object.Scheduling)
		s.DuplicateWindow, _, _ = a.Int(object.DuplicateWindow)
		s.Buries, _, _ = a.Bool(object.DeadLetterQueue)
		s.NoDeadLetter = s.NoDeadLetter && !s.Buries
	}
	if s.Work = arguments.WorkOptions(a); s.Work != nil {
		s.Work.Forwards, s.Work.RetryAt = s.Work.Forwards && q.Durable(), qs.hub.formats.RetryAt
		s.CountReturns = s.CountReturns || s.Work.RetriesFailed || s.Work.RetriesReturned
	}
}

// heeds reports whether a queue has a setting of work queues, or forwards its messages to queues that may have it.
func (qs *Queues) heeds(q *Queue, setting string) bool {
	has := func(a object.Arguments) bool {
		_, forwards := a[object.ForwardExchange]
		return forwards || catalog.IsSet(a, setting)
	}
	return q.Durable() && !q.IsSession() && (has(q.Spec().Arguments) || has(qs.PoliciesOf(q).Arguments))
}

// subQueueSettings returns the settings of a queue's sub-queue. Its messages have locks like the parent's, and stay until they are consumed.
func (qs *Queues) subQueueSettings(parent *Queue) shard.Settings {
	of := qs.settings(parent)
	w := &queue.WorkOptions{IsSubQueue: true}
	if of.Work != nil {
		w.LockMillis = of.Work.LockMillis
	}
	return shard.Settings{
		Options: queue.Options{NoDeadLetter: true, Work: w}, Durability: of.Durability, Timeout: of.Timeout,
		WorkSettings: shard.WorkSettings{PersistsAll: true},
	}
}

// SubQueue returns the sub-queue of a queue, which may be nil. It returns nil unless the queue has the setting, or has ever set a
// message aside. It may wait for a shard.
func (qs *Queues) SubQueue(parent *Queue) *Queue {
	if parent == nil || !parent.Durable() {
		return nil
	}
	if has, _, _ := qs.PoliciesOf(parent).Arguments.Bool(object.DeadLetterQueue); has || parent.Unwrap().ExistingSubQueue() != nil {
		return parent.SubQueue()
	}
	return nil
}

// replicaInterval is how often AwaitSetAside looks at this node's replica.
const replicaInterval = 10 * time.Millisecond

// AwaitSetAside reports whether the sub-queue of a durable queue has messages, and then waits until this node lists it.
func (qs *Queues) AwaitSetAside(ctx context.Context, parent *Queue) (bool, error) {
	for {
		tally, err := parent.Work().Count()
		switch {
		case err != nil || tally.Buried == 0:
			return false, err
		case usedSubQueue(parent) != nil:
			return true, nil
		case !syncs.Sleep(replicaInterval, ctx.Done()):
			return false, ctx.Err()
		}
	}
}

// usedSubQueue returns the sub-queue of a queue if that has messages or consumers; otherwise nil.
func usedSubQueue(parent *Queue) *Queue {
	sub := client.QueueOf(parent.Unwrap().ExistingSubQueue())
	if sub == nil || sub.Stats() == (QueueStats{}) && sub.Metrics().Total() == 0 {
		return nil
	}
	return sub
}

// AppendWithSubQueues is Append with the sub-queues that have messages or consumers.
func (qs *Queues) AppendWithSubQueues(dst []*Queue) []*Queue {
	first := len(dst)
	dst = qs.Append(dst)
	for _, q := range dst[first:] {
		if sub := usedSubQueue(q); sub != nil {
			dst = append(dst, sub)
		}
	}
	return dst
}

// LookupAny is Lookup that also finds sub-queues. It may wait for a shard.
func (qs *Queues) LookupAny(name string) *Queue {
	if q := qs.Lookup(name); q != nil {
		return q
	}
	if of, is := strings.CutSuffix(name, object.DeadLetterSuffix); is {
		return qs.SubQueue(qs.Lookup(of))
	}
	return nil
}

// followFeatureLevel gives the queues the settings that have waited for a feature level.
func (h *Hub) followFeatureLevel() {
	for _, v := range h.VirtualHosts() {
		for _, q := range v.Queues.Append(nil) {
			q.Unwrap().Reconfigure()
		}
	}
}
