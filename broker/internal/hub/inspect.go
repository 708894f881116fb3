package hub

import (
	"maps"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// QueueInfo is the state of a queue for administrators.
type QueueInfo struct {
	VirtualHost, Name               string
	Spec                            object.QueueSpec
	Policy, OperatorPolicy          string // that apply to the queue; empty for none
	Leader                          string // see member.Node.LeaderOf
	Led                             bool   // by this node
	Exclusive                       bool
	Logged                          bool // its messages outlive the process
	Session                         bool // it is the queue of an MQTT session
	Ready, Unacked, Consumers       int
	Scheduled, Deferred, Retrying   int
	SubQueueMessages                int
	DeadLetters                     int // pending ones, since no queue takes them
	Bytes, UnackedBytes, StateBytes int64
	Published, Delivered, Settled   uint64
	Fates                           fate.Counts
}

// SubQueueMessages returns how many messages the sub-queue of a queue has, in any state. It does not wait.
func SubQueueMessages(parent *Queue) int {
	sub := usedSubQueue(parent)
	if sub == nil {
		return 0
	}
	m := sub.Metrics()
	return m.Ready + m.Unacked + m.Total()
}

// Inspect returns the queues of a virtual host, or of all when the name is empty, sorted by virtual host and name.
// It does not wait for the queues' owners.
func (h *Hub) Inspect(host string) (all []QueueInfo) {
	for _, v := range h.VirtualHosts() {
		if host != "" && host != v.Name() {
			continue
		}
		for _, q := range v.Queues.All() {
			all = append(all, v.Queues.info(q))
		}
	}
	return all
}

// eachVirtualHost yields the virtual hosts in any order. None comes or goes meanwhile.
func (h *Hub) eachVirtualHost(yield func(*VirtualHost) bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	maps.Values(h.hosts)(yield)
}

// QueueTotals are sums over all queues.
type QueueTotals struct {
	Sessions                          int // queues of MQTT sessions
	Queues, Ready, Unacked, Consumers int
	DeadLetters                       int // pending ones, since no queue takes them
	SetAside                          int // messages in sub-queues
	Bytes, UnackedBytes               int64
}

// Totals returns the sums over all queues, without a list of them.
func (h *Hub) Totals() QueueTotals { return h.sum(func(*Queue) bool { return true }) }

// LedTotals is Totals for the queues that this node leads: the totals of all nodes add up to the cluster's.
func (h *Hub) LedTotals() QueueTotals { return h.sum(h.node.Leads) }

func (h *Hub) sum(counts func(*Queue) bool) (t QueueTotals) {
	for v := range h.eachVirtualHost {
		v.Queues.mu.RLock()
		for _, q := range v.Queues.byName {
			if counts(q) {
				t.add(q)
				if sub := usedSubQueue(q); sub != nil {
					t.add(sub)
					t.SetAside += SubQueueMessages(q)
				}
			}
		}
		v.Queues.mu.RUnlock()
		for _, q := range v.sessions.Queues() {
			if counts(q) {
				t.add(q)
				t.Sessions++
			}
		}
	}
	return t
}

func (t *QueueTotals) add(q *Queue) {
	m := q.Metrics()
	t.Queues++
	t.Ready += m.Ready
	t.Unacked += m.Unacked
	t.Consumers += m.Consumers
	t.DeadLetters += m.DeadLetters
	t.Bytes += m.Bytes
	t.UnackedBytes += m.UnackedBytes
}

// SessionCount returns how many MQTT sessions there are.
func (h *Hub) SessionCount() (n int) {
	for v := range h.eachVirtualHost {
		n += v.sessions.Count()
	}
	return n
}

// RetainedCount returns how many retained messages there are.
func (h *Hub) RetainedCount() (n int) {
	for v := range h.eachVirtualHost {
		n += v.state.Retained().Len()
	}
	return n
}

// Unused reports whether the virtual host has no queues, not even for sessions, and no retained or delayed messages.
func (v *VirtualHost) Unused() bool {
	return len(v.Queues.All()) == 0 && v.state.RetainedCount() <= 0 && v.state.Delayed() == 0
}

// SuspendedSubscriptions returns how many subscriptions of MQTT sessions are suspended, since their users lack the permission.
func (h *Hub) SuspendedSubscriptions() int {
	_, _, suspended := h.countSubscriptions()
	return suspended
}

// SubscriptionCount returns how many subscriptions MQTT sessions have, and how many of them are shared.
func (h *Hub) SubscriptionCount() (all, shared int) {
	all, shared, _ = h.countSubscriptions()
	return all, shared
}

func (h *Hub) countSubscriptions() (all, shared, suspended int) {
	for v := range h.eachVirtualHost {
		a, s, n := v.sessions.SubscriptionCount()
		all, shared, suspended = all+a, shared+s, suspended+n
	}
	return all, shared, suspended
}

// DelayedCount returns how many delayed messages there are.
func (h *Hub) DelayedCount() (n int64) {
	for v := range h.eachVirtualHost {
		n += int64(v.state.Delayed())
	}
	return n
}
