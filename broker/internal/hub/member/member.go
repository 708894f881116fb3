// Package member is a node's place in its cluster: its lease, its view of the other members, and the way of its changes to the leader
// of the metadata. A standalone node has a Node too, which answers as a node without peers, so that callers need not ask which kind
// they have. The hub starts and stops it; the server and the HTTP APIs reach it through Hub.Node.
package member

import (
	"cmp"
	"context"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/scatter"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/lifecycle"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata/liveness"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata/metarpc"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/quota"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/transaction"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/watchdog"
)

// A Node is this node as a member. Its methods are safe for concurrent use.
type Node struct {
	store    *lifecycle.Store
	metadata *metadata.Store
	closing  <-chan struct{}
	joins    bool // it has started without the catalogue of its cluster; see AwaitCatalogue

	// These are nil on a standalone node.
	keeper  *liveness.Keeper
	relay   *metarpc.Relay
	usage   *quota.Tracker
	scatter *scatter.Node
	rounds  *scatter.Node  // see AwaitPolicyRounds
	timeout *syncs.Timeout // of AwaitWhileLeased
}

// Options of New.
type Options struct {
	Store         *lifecycle.Store
	Metadata      *metadata.Store
	Authority     *auth.Authority
	AwaitReview   func() // see liveness.Options
	AwaitPolicies func() // see liveness.Options
	// HasPolicyRound reports whether queues of a virtual host have yet to follow its installed policies. It must not wait.
	HasPolicyRound func(host string) bool
	Version        string          // of the program, which the other members show
	Closing        <-chan struct{} // closed when the hub begins to stop
}

// New returns the node of a store, before its recovery.
func New(o Options) *Node {
	n, peers := &Node{store: o.Store, metadata: o.Metadata, closing: o.Closing}, o.Store.Replication()
	if peers == nil {
		return n
	}
	n.keeper = liveness.New(liveness.Options{
		Peers: peers, Metadata: n.metadata, Shards: n.store, Logger: n.store.Logger(), Running: n.store.Running(), Closing: n.closing,
		AwaitReview: o.AwaitReview, AwaitPolicies: o.AwaitPolicies,
	})
	n.timeout = syncs.NewTimeout(liveness.Timeout)
	n.relay = metarpc.New(metarpc.Options{Peers: peers, Metadata: n.metadata, Keeper: n.keeper, AwaitDropped: n.store.AwaitDropped, Closing: n.closing})
	n.usage = quota.New(quota.Options{
		Version: o.Version, Authority: o.Authority, Peers: n.livePeers, Leases: n.metadata.Leases, Lease: n.keeper.Lease,
		Send: func(member uint64, report []byte) { peers.SendPeerMessage(member, replication.Usage, report) },
	})
	peers.Handle(replication.Usage, func(from replication.Process, report []byte) { n.usage.Handle(visibility.Process(from), report) })
	n.scatter = scatter.New(scatter.Options{
		Peers: n.peersWithClients, Awaited: n.livePeers,
		Send: func(member uint64, data []byte) { peers.SendPeerMessage(member, replication.Management, data) },
	})
	peers.Handle(replication.Management, func(from replication.Process, data []byte) { n.scatter.Handle(from.Member, data) })
	n.rounds = n.newRounds(peers, o.HasPolicyRound)
	return n
}

// Relay returns the node's way to the leader of the metadata; nil on a standalone node.
func (n *Node) Relay() *metarpc.Relay { return n.relay }

// Catalogues reports whether a client's queue or exchange is an object of the catalogue. In a cluster the transient ones are too.
func (n *Node) Catalogues(durable bool) bool { return n.store.Logs(durable) }

// Connect connects the groups, which have started, with their peers.
func (n *Node) Connect() error {
	owners := []replication.Owner{n.metadata.Post}
	for _, s := range n.store.Shards() {
		owners = append(owners, s.PostToGroup)
	}
	return n.store.Connect(n.metadata, owners, n.store.Slots())
}

// RaiseLevel brings the metadata and all shards of a node without other members to the current feature level. If it is interrupted, the
// next start continues. With other members the level rises by the roster; see membership.View.NextRoster.
func (n *Node) RaiseLevel() error {
	if n.store.StartedWithPeers() || !n.Alone() {
		return nil
	}
	err := n.metadata.RaiseFeatureLevel(context.Background(), feature.Readable)
	if err == nil {
		err = n.store.RaiseLevel()
	}
	if err != nil {
		return fmt.Errorf("raise the data directory to feature level %d: %w", feature.Readable, err)
	}
	return nil
}

// Start begins to keep a lease. The sole member of a cluster has a lease afterwards; other members do not wait for their peers.
// A standalone node deletes the transient objects that a cluster has left in its catalogue instead.
func (n *Node) Start() error {
	if n.keeper == nil {
		return n.metadata.DeleteEnded(func(*catalog.Lifetime, visibility.Leases) bool { return true })
	}
	sole := !n.store.StartedWithPeers()
	if sole {
		if err := n.found(); err != nil {
			return err
		}
	}
	n.store.Running().Go(func() { n.keeper.Run(n.store.Done()) })           // ends when the store stops
	n.store.Running().Go(func() { transaction.RunResolver(n.store.Store) }) // ends when the store stops
	n.store.Running().Go(n.keeper.RunReaper)                                // ends when closing is closed
	n.store.Running().Go(func() { n.usage.Run(n.closing) })                 // ends when closing is closed
	if !sole {
		return nil
	}
	err := n.keeper.AwaitLease(nil)
	if err == nil {
		err = n.keeper.Reap() // no client finds the transient objects of the last process
	}
	if err != nil {
		n.store.Logger().Warn("cannot serve clients yet", "error", err)
	}
	return nil
}

// found makes a node without peers the sole member of a cluster, unless it is that already.
func (n *Node) found() error {
	ctx, level := context.Background(), feature.Readable
	roster := n.store.Roster(n.metadata.Roster())
	if len(roster.Members) != 1 { // with more members the level rises when all support it
		return nil
	}
	if roster.Revision == 0 || roster.Level < level {
		roster = roster.WantLevel(level)
		roster.Level = level
		if err := n.metadata.SetRoster(ctx, roster); err != nil {
			return err
		}
	}
	if !n.store.Founds() {
		return nil
	}
	return n.store.Replication().StoreIdentity()
}

// AwaitCatalogue returns when the node has a catalogue. A node that has started with one has it at once, also without a
// quorum. One that joins has no users, so that it would refuse every password and admit guest: it waits until all that its cluster has
// committed is in force. The roster is no sign of that, since it changes before the objects of the same snapshot are installed.
func (n *Node) AwaitCatalogue(ctx context.Context) error {
	if n.joins && !n.AwaitMetadata(ctx) {
		return cmp.Or[error](ctx.Err(), errcode.ErrClosed)
	}
	return nil
}

// AwaitMetadata waits until all metadata that the cluster has committed is in force. It returns false if ctx ends, or the node stops, before.
func (n *Node) AwaitMetadata(ctx context.Context) bool { return n.metadata.CatchUpUntil(ctx.Done()) }

// Recovered follows the recovery of the metadata.
func (n *Node) Recovered() {
	_, listed := n.metadata.Roster().Member(n.Member())
	n.joins = !listed && !n.store.Founds()
}

// Leave sends the node's last requests and gives its lease back, as the hub stops.
func (n *Node) Leave() {
	if n.keeper != nil {
		n.store.EndForwarding()
		n.keeper.Release()
		n.relay.Close()
	}
}

// Components returns the loops that only a member has, for the watchdog.
func (n *Node) Components() []watchdog.Component {
	if n.keeper == nil {
		return nil
	}
	named := func(name string) func() string { return func() string { return name } }
	return []watchdog.Component{
		{Name: named("replication"), Probe: n.store.Replication().Probe, Mark: "broker/internal/cluster/replication."},
		{Name: named("the forwarding of requests"), Probe: n.store.ProbeForwarding, Mark: "broker/internal/engine/shard/shardrpc."},
		{Name: named("the renewal of the lease"), Probe: func() { n.keeper.Probe(n.store.Done()) }, Mark: "liveness.(*Keeper).Run"},
	}
}
