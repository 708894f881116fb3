package client

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/tally"
)

// newEphemerals returns the member's side of package ephemeral.
func (st *Store) newEphemerals(n *replication.Node) *ephemeral.Node {
	node := ephemeral.New(ephemeral.Options{
		Peers: n, AwaitRevision: st.Options.AwaitRevision, Progress: st.progress, RaiseEventVersion: st.Options.Events.RaiseVersion, Pass: st.pass,
		FeatureLevel: st.FeatureLevel,
		Malformed: func(member uint64, err error) {
			st.Logger().Error("cannot read a record of a peer", "member", member, "error", err)
		},
	})
	n.Handle(replication.Changes, node.ReceiveChanges)
	n.Handle(replication.Parcels, node.ReceiveParcels)
	return node
}

// progress is ephemeral.Options.Progress. A write notes its entry before it ends, so they are read in the other order.
func (st *Store) progress() ephemeral.Progress {
	w := &st.cluster.retained
	p := ephemeral.Progress{EventVersion: st.Options.Events.Version(), Staging: w.staged.Load() > 0}
	p.Retained = *w.newest.Load()
	return p
}

// ObserveEphemerals sets the observer of a member of a cluster, before the shards start.
func (st *Store) ObserveEphemerals(o ephemeral.Observer) {
	if st.cluster != nil {
		st.cluster.ephemerals.Observe(o)
	}
}

// Ephemerals returns the node's side of the cluster's ephemeral objects. It returns nil on a standalone node.
func (st *Store) Ephemerals() *ephemeral.Node {
	if st.cluster == nil {
		return nil
	}
	return st.cluster.ephemerals
}

// followEphemerals opens and closes the streams to other nodes. It does not block.
func (st *Store) followEphemerals() {
	st.cluster.ephemerals.Follow(st.Options.Leases, st)
}

// countTicks is after how many ticks the proxies get the counts that have changed.
const countTicks = 5

func (st *Store) tickEphemerals(ticks int) {
	st.followEphemerals()
	if st.cluster.ephemerals.Tick(); ticks%countTicks == 0 {
		st.cluster.ephemerals.SendCounts()
	}
}

// AwaitEphemerals waits until a member with a new lease has the ephemeral objects of all others.
func (st *Store) AwaitEphemerals(ctx context.Context, l visibility.Lease) error {
	st.followEphemerals()
	return st.cluster.ephemerals.AwaitObjects(ctx, l, st.Done())
}

// Disconnect ends the exchange of messages that bypass the logs, as the node stops.
func (st *Store) Disconnect() {
	if st.cluster != nil {
		st.cluster.subscribers.carrier.Close()
		st.cluster.ephemerals.Close()
	}
}

// IsProxy reports whether the queue stands for an ephemeral object of another node.
func (q *Queue) IsProxy() bool { return q.Ephemeral().IsProxy() }

// Counts returns the counts of an ephemeral object's queue for its proxies. It leaves out a companion's messages.
func (q *Queue) Counts() ephemeral.Counts { return ephemeral.Counts(q.Unwrap().Metrics()) }

// SetCounts gives a proxy the counts of its home.
func (q *Queue) SetCounts(c *ephemeral.Counts) { q.SetMetrics(tally.QueueMetrics(*c)) }

// An accompanied is the Subscriber of a clean session that may have a second queue in a shard, for its shared subscriptions.
type accompanied interface{ CompanionQueue() *Queue }

// Companion returns the queue for the shared subscriptions of a clean session; nil if there is none.
func (q *Queue) Companion() *Queue {
	if s, ok := q.Subscriber().(accompanied); ok && q.Ephemeral() != nil {
		return s.CompanionQueue()
	}
	return nil
}

// Metrics reads the queue's counts without waiting for its owner. A clean session's include the messages of its shared subscriptions.
func (q *Queue) Metrics() tally.QueueMetrics {
	m := q.Unwrap().Metrics()
	if second := q.Companion(); second != nil {
		o := second.Unwrap().Metrics()
		m.Ready, m.Unacked = m.Ready+o.Ready, m.Unacked+o.Unacked
		m.Bytes, m.UnackedBytes = m.Bytes+o.Bytes, m.UnackedBytes+o.UnackedBytes
		m.Published, m.Delivered, m.Settled = m.Published+o.Published, m.Delivered+o.Delivered, m.Settled+o.Settled
		m.Fates.Add(o.Fates)
	}
	return m
}
