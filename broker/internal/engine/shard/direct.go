package shard

import (
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/direct"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// subscribers has the sessions of a cluster by the ids of their queues, for the deliveries of QoS 0 from other nodes. A single
// node has none, and its methods accept nil.
type subscribers struct {
	carrier *direct.Carrier

	mu      sync.RWMutex
	byQueue map[uint64]Subscriber // guarded by mu
}

// connectDirect begins to exchange deliveries of QoS 0 with the other members.
func (st *Store) connectDirect(n *replication.Node) {
	t := &subscribers{byQueue: make(map[uint64]Subscriber)}
	t.carrier = direct.New(direct.Options{Peers: n, Deliver: t.deliver, Dropped: &st.Stats().Dropped})
	st.subscribers = t
	n.Handle(replication.Direct, t.carrier.Receive)
}

// close returns when no delivery of another node is under way.
func (t *subscribers) close() {
	if t != nil {
		t.carrier.Close()
	}
}

// add adds a session that has got its Subscriber, unless it has ended meanwhile.
func (t *subscribers) add(s *Session) {
	if t == nil || !s.durable {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !s.Ended() {
		t.byQueue[s.queue.id] = s.subscriber
	}
}

// remove removes a session that has ended.
func (t *subscribers) remove(s *Session) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byQueue, s.queue.id)
}

func (t *subscribers) deliver(queueID uint64, ds []queue.Delivery) bool {
	t.mu.RLock()
	s := t.byQueue[queueID]
	t.mu.RUnlock()
	if s != nil {
		s.DeliverNow(ds)
	}
	return s != nil
}

// Carrier returns the carrier of the deliveries of QoS 0 to other members; nil on a single node.
func (st *Store) Carrier() *direct.Carrier {
	if st.subscribers == nil {
		return nil
	}
	return st.subscribers.carrier
}

// RemoteHolder returns the member that serves the client of a session's queue, if that is another node; zero otherwise.
func (q *Queue) RemoteHolder() uint64 {
	if member := q.session.Holder(); member != 0 && member != q.host.store.Replication().Member() {
		return member
	}
	return 0
}
