package member

import (
	"context"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// HasLease reports whether the node is a member with a valid lease.
func (n *Node) HasLease() bool { return n.ValidLease() != 0 }

// Lapses reports whether AwaitLease would wait.
func (n *Node) Lapses() bool { return n.keeper != nil && !n.HasLease() }

// ValidLease returns the number of the lease that the node may use now; zero for none.
func (n *Node) ValidLease() uint64 {
	if n.keeper == nil {
		return 0
	}
	return n.keeper.Lease()
}

// AwaitLease precedes a look at the node's objects whose result a client gets. It returns at once on a standalone node.
func (n *Node) AwaitLease(ctx context.Context) error {
	if n.keeper == nil || n.HasLease() {
		return nil // Done would allocate a channel
	}
	return n.AwaitLeaseUntil(ctx.Done())
}

// AwaitVisible follows such a look: it waits until every node with a lease has this node's revision.
func (n *Node) AwaitVisible(ctx context.Context) error { return n.AwaitVisibleAt(ctx, 0) }

// AwaitVisibleAt is AwaitVisible for the revision of the object that was found; zero stands for the present one.
func (n *Node) AwaitVisibleAt(ctx context.Context, revision uint64) error {
	if n.keeper == nil {
		return nil
	}
	if revision == 0 {
		revision = n.metadata.Revision()
	}
	return n.keeper.AwaitVisible(ctx, revision)
}

// revisionTimeout is how long AwaitRevision waits.
const revisionTimeout = 3 * time.Second

// AwaitRevision reports whether the node has a revision of the metadata. A member of a cluster waits a moment for it, and fails with
// errcode.Unavailable if it cannot tell whether the revision exists.
func (n *Node) AwaitRevision(ctx context.Context, revision uint64) (bool, error) {
	if n.keeper == nil {
		return revision <= n.metadata.Revision(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, revisionTimeout)
	defer cancel()
	if n.metadata.AwaitRevision(ctx.Done(), revision) {
		return true, nil
	}
	_, err := n.keeper.Outage()
	return false, err
}

// AwaitWhileLeased waits until done is closed, but not while the node lacks a lease: then it may take long, and would delay a stop.
// It gives up after liveness.Timeout.
func (n *Node) AwaitWhileLeased(done <-chan struct{}) {
	if n.keeper == nil {
		<-done
		return
	}
	expired := n.timeout.Begin()
	for changed := n.keeper.Changed(); n.keeper.Lease() != 0; changed = n.keeper.Changed() {
		select {
		case <-changed:
		case <-done:
			return
		case <-expired:
			return
		}
	}
}

// AwaitWithdrawal is AwaitWhileLeased for the changes of ephemeral objects so far.
func (n *Node) AwaitWithdrawal(objects *ephemeral.Node) {
	done := make(chan struct{})
	if objects.Drain(func() { close(done) }); !syncs.Closed(done) {
		n.AwaitWhileLeased(done)
	}
}

// Outage returns for how long a member of a cluster has been unable to serve clients, and why; zero and nil while it serves.
func (n *Node) Outage() (time.Duration, error) {
	if n.keeper == nil {
		return 0, nil
	}
	lasts, err := n.keeper.Outage()
	if stall, number := n.store.Stall(); err == nil && stall > 0 { // without a lease no request leaves
		lasts, err = stall, errcode.Errorf(errcode.Unavailable, "shard %d does not respond: %s", number, n.whySilent(number))
	}
	if err != nil && n.store.Journal().SyncPending() >= n.store.Replication().Stretch(time.Second) {
		err = errSlowDisk
	}
	return lasts, err
}

// errSlowDisk is the cause of an outage during an fsync that has taken a second or more. A slowed node allows longer: it
// notices the end of an fsync late.
var errSlowDisk = errcode.Errorf(errcode.Unavailable, "this node's disk does not answer an fsync: check the volume")

// whySilent returns what the heartbeats of the members show about a shard that does not respond.
func (n *Node) whySilent(shardNumber int) string {
	v := n.Members()
	if !v.MajorityResponds() {
		return "this node hears no majority of the members; they are down, cut off or overloaded"
	}
	if number, replica := v.Leader(shardNumber + 1); replica != nil {
		leader, _ := v.Roster.Member(number)
		return "a majority of the members responds; see the log of its leader, member " + leader.Name
	}
	return "it has no leader, although a majority of the members responds; see their logs"
}

// LeaseHolders returns the numbers of the members whose lease has not ended, as far as this node knows.
func (n *Node) LeaseHolders() (members []uint64) {
	for _, l := range n.metadata.Leases() {
		if l.State == visibility.Held && n.keeper != nil {
			members = append(members, l.Member)
		}
	}
	return members
}

// LostLeases is liveness.Keeper.LostLeases. It is for members.
func (n *Node) LostLeases() (own, others uint64) { return n.keeper.LostLeases() }

// SetLeaving sets whether the node does without a lease, because it is being removed or its disk is slow. It has sent its clients away.
func (n *Node) SetLeaving(is bool) {
	if n.keeper != nil {
		n.keeper.SetLeaving(is)
	}
}

// Lease returns the number of the node's valid lease, after a wait if need be; zero on a standalone node.
func (n *Node) Lease(ctx context.Context) (number uint64, err error) {
	for n.keeper != nil && err == nil {
		if number = n.keeper.Lease(); number != 0 {
			break
		}
		err = n.AwaitLease(ctx)
	}
	return number, err
}

// AwaitLeaseUntil is AwaitLease with a channel.
func (n *Node) AwaitLeaseUntil(done <-chan struct{}) error {
	if n.keeper == nil {
		return nil
	}
	return n.keeper.AwaitLease(done)
}
