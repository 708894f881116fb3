package hub

import (
	"cmp"
	"context"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata/liveness"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata/metarpc"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// A hub with Options.Peers is a member of a cluster, if only of one. It serves clients under a lease (package liveness).

// prepareMember makes the parts that only a member has.
func (h *Hub) prepareMember() {
	peers := h.store.Replication()
	h.keeper = liveness.New(liveness.Options{
		Peers: peers, Metadata: h.metadata, Shards: h.store, Logger: h.logger, Running: h.running, Closing: h.closing,
	})
	h.relay = metarpc.New(metarpc.Options{Peers: peers, Metadata: h.metadata, Keeper: h.keeper, AwaitDropped: h.store.AwaitDropped, Closing: h.closing})
	h.origins.Store(client.FirstOrigin(peers.Member(), h.store.Starts()))
}

// startMember begins to keep a lease. The sole member of a cluster has one afterwards; others do not wait for their peers.
func (h *Hub) startMember() error {
	sole := !h.store.StartedWithPeers()
	if sole {
		if err := h.found(); err != nil {
			return err
		}
	}
	h.running.Go(func() { h.keeper.Run(h.store.Done()) }) // ends when the store stops
	h.running.Go(h.keeper.RunReaper)                      // ends when closing is closed
	h.running.Go(func() { h.usage.Run(h.closing) })       // ends when closing is closed
	if !sole {
		return nil
	}
	err := h.keeper.AwaitLease(nil)
	if err == nil {
		err = h.keeper.Reap() // no client finds the transient objects of the last process
	}
	if err != nil {
		h.logger.Warn("cannot serve clients yet", "error", err)
	}
	return nil
}

// found makes a node without peers the sole member of a cluster, unless it is that already.
func (h *Hub) found() error {
	ctx, level := context.Background(), feature.Readable
	roster := h.store.Roster(h.metadata.Roster())
	if len(roster.Members) != 1 { // with more members the level rises when all support it
		return nil
	}
	if err := h.metadata.RaiseFeatureLevel(ctx, level); err != nil {
		return err
	}
	if roster.Level < level {
		roster = roster.WantLevel(level)
		roster.Level = level
		if err := h.metadata.SetRoster(ctx, roster); err != nil {
			return err
		}
	}
	if !h.store.Founds() {
		return nil
	}
	return h.store.Replication().StoreIdentity()
}

// AwaitCatalogue returns when the node may judge logins. A node that has started with a catalogue may do so at once, also without a
// quorum. One that joins has no users, so that it would refuse every password and admit guest: it waits until all that its cluster has
// committed is in force. The roster is no sign of that, since it changes before the objects of the same snapshot are installed.
func (h *Hub) AwaitCatalogue(ctx context.Context) error {
	if h.joins && !h.metadata.CatchUpUntil(ctx.Done()) {
		return cmp.Or[error](ctx.Err(), errcode.ErrClosed)
	}
	return nil
}

// Outage returns for how long a member of a cluster has been unable to serve clients, and why; zero and nil while it serves.
func (h *Hub) Outage() (time.Duration, error) {
	if h.keeper == nil {
		return 0, nil
	}
	lasts, err := h.keeper.Outage()
	if stall, number := h.store.Stall(); stall > lasts {
		lasts, err = stall, errcode.Errorf(errcode.Unavailable, "shard %d does not respond: %s", number, h.whySilent(number))
	}
	if err != nil && h.store.Journal().SyncPending() >= time.Second {
		err = errSlowDisk
	}
	return lasts, err
}

// errSlowDisk is the cause of an outage during an fsync that has taken a second or more.
var errSlowDisk = errcode.Errorf(errcode.Unavailable, "this node's disk does not answer an fsync: check the volume")

// whySilent returns what the heartbeats of the members show about a shard that does not respond.
func (h *Hub) whySilent(shardNumber int) string {
	v := h.Members()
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
func (h *Hub) LeaseHolders() (members []uint64) {
	for _, l := range h.metadata.Leases() {
		if l.State == visibility.Held && h.keeper != nil {
			members = append(members, l.Member)
		}
	}
	return members
}

// LostLeases is liveness.Keeper.LostLeases. It is for members.
func (h *Hub) LostLeases() (own, others uint64) { return h.keeper.LostLeases() }
