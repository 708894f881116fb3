package client

import (
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/direct"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
)

// subscribers has the sessions of a cluster by the ids of their queues, for the deliveries of QoS 0 from other nodes.
type subscribers struct {
	carrier    *direct.Carrier
	ephemerals *ephemeral.Node // has the clean sessions, whose ids differ from those in the logs

	mu      sync.RWMutex
	byQueue map[uint64]state.Subscriber // guarded by mu
}

// connect begins to exchange deliveries of QoS 0 with the other members.
func (t *subscribers) connect(n *replication.Node, ephemerals *ephemeral.Node, dropped *counters.Counter) {
	t.ephemerals, t.byQueue = ephemerals, make(map[uint64]state.Subscriber)
	t.carrier = direct.New(direct.Options{Peers: n, Deliver: t.deliver, Dropped: dropped})
	n.Handle(replication.Direct, t.carrier.Receive)
}

// follow lists a durable session with its Subscriber, or removes the session if it has ended.
func (t *subscribers) follow(s *state.Session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.Ended() {
		delete(t.byQueue, s.Queue().ID)
	} else if s.Durable() {
		t.byQueue[s.Queue().ID] = s.Subscriber
	}
}

func (t *subscribers) deliver(queueID uint64, ds []queue.Delivery) bool {
	t.mu.RLock()
	s := t.byQueue[queueID]
	t.mu.RUnlock()
	if s == nil {
		s, _ = t.ephemerals.Object(queueID).(state.Subscriber)
	}
	if s != nil {
		s.DeliverNow(ds)
	}
	return s != nil
}

// Carrier returns the carrier of the deliveries of QoS 0 to other members; nil on a standalone node.
func (st *Store) Carrier() *direct.Carrier {
	if st.cluster == nil {
		return nil
	}
	return st.cluster.subscribers.carrier
}

// RemoteHolder returns the member that serves the client of a session's queue, if that is another node; zero otherwise.
func (q *Queue) RemoteHolder() uint64 {
	if home := q.Ephemeral().Home(); home != nil {
		return home.Member()
	}
	if member := q.Session().Server.Load(); q.Durable() && member != 0 && member != q.Shard().store.cluster.node.Member() {
		return member
	}
	return 0
}

// IsHolderAway reports whether the node that serves the client of a logged session is away.
func (q *Queue) IsHolderAway() bool {
	member := q.Session().Server.Load()
	return member != 0 && q.Durable() && q.Shard().Replica.Members.Away(member)
}

// Address returns the number by which a session's holder finds the session.
func (q *Queue) Address() uint64 {
	if ref := q.Ephemeral(); ref != nil {
		return ref.ID
	}
	return q.Identity()
}
