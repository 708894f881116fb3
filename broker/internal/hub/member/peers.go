package member

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata/liveness"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/quota"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// WantMembers sets which nodes should be the members, by name and address. It returns when the wish is durable; Members shows
// the progress.
func (n *Node) WantMembers(ctx context.Context, voterSlots []membership.VoterSlot) error {
	if n.relay == nil {
		return errcode.Errorf(errcode.Precondition, "the node has no address for peers")
	}
	ctx, cancel := context.WithTimeout(ctx, liveness.Timeout)
	defer cancel()
	return n.relay.WantMembers(ctx, voterSlots)
}

// HandOver sets whether the node hands its leaderships to other members, and takes none.
func (n *Node) HandOver(on bool) {
	if r := n.store.Replication(); r != nil {
		r.Drain(on)
	}
}

// SetStuck tells the other members whether a component of this node makes no progress. They then take its leaderships.
func (n *Node) SetStuck(is bool) {
	if r := n.store.Replication(); r != nil {
		r.SetStuck(is)
	}
}

// Usage returns the counts of the other members; nil on a standalone node.
func (n *Node) Usage() *quota.Tracker { return n.usage }

// livePeers returns the other members that respond or hold a lease.
func (n *Node) livePeers() []uint64 {
	members := n.LeaseHolders()
	for _, r := range n.Members().Reports {
		members = append(members, r.Member)
	}
	slices.Sort(members)
	return slices.DeleteFunc(slices.Compact(members), func(m uint64) bool { return m == n.Member() })
}

// peersWithClients returns livePeers and the other members that are away, which keep their clients.
func (n *Node) peersWithClients() []uint64 {
	members := n.livePeers()
	for _, l := range n.metadata.Leases() {
		if l.Lasts() && l.Member != n.Member() && !slices.Contains(members, l.Member) {
			members = append(members, l.Member)
		}
	}
	return members
}

// AskPeers sends a request to the ServePeers of the other members that may have clients, and returns their responses. The error
// names a member that has not responded. AskPeers does not wait for a member that is away.
func (n *Node) AskPeers(ctx context.Context, request []byte) ([][]byte, error) {
	return n.ask(ctx, request, func(uint64) bool { return true })
}

// AskLivePeers is AskPeers for a request that does not concern clients. A member that is away causes no error.
func (n *Node) AskLivePeers(ctx context.Context, request []byte) ([][]byte, error) {
	return n.ask(ctx, request, func(member uint64) bool { return slices.Contains(n.livePeers(), member) })
}

func (n *Node) ask(ctx context.Context, request []byte, isNeeded func(member uint64) bool) ([][]byte, error) {
	if n.scatter == nil {
		return nil, nil
	}
	responses, silent := n.scatter.Ask(ctx, request)
	if i := slices.IndexFunc(silent, isNeeded); i >= 0 {
		m, _ := n.Members().Roster.Member(silent[i])
		return responses, fmt.Errorf("member %q has not responded", m.Name)
	}
	return responses, nil
}

// ServePeers responds to AskPeers until ctx ends. On a standalone node it returns at once.
func (n *Node) ServePeers(ctx context.Context, respond func(request []byte) []byte) {
	if n.scatter != nil {
		n.scatter.Serve(ctx, respond)
	}
}

// CheckReplicas returns an error of code errcode.Unavailable unless the node has a usable replica of every group, so that an Image
// can be restored. It needs no quorum.
func (n *Node) CheckReplicas() error {
	if n.Member() == 0 {
		return nil
	}
	v, copied := n.Members(), 0
	if own := slices.IndexFunc(v.Reports, func(r *membership.Report) bool { return r.Member == n.Member() }); own >= 0 {
		for _, r := range v.Reports[own].Replicas {
			if !r.Failed && slices.Contains(r.Members.Voters, n.Member()) { // only a replica that had caught up becomes a voter
				copied++
			}
		}
	}
	if copied < v.Groups {
		return errcode.Errorf(errcode.Unavailable, "this node is joining or leaving its cluster, and has the data of %d of %d groups: wait, or use another member", copied, v.Groups)
	}
	return nil
}

// catchUpTimeout is how long CatchUp waits.
const catchUpTimeout = 10 * time.Second

// CatchUp waits until the node has all that any member has confirmed before the call. That needs a quorum, unless the node is alone.
func (n *Node) CatchUp(ctx context.Context) error {
	if n.Alone() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if err := n.store.CatchUpAll(ctx); err != nil {
		return err
	}
	for ctx.Err() == nil { // after the shards, so that the catalogue has the queues of all their messages
		read := make(chan error, 1)
		n.metadata.Post(func(g *raftgroup.Group) { g.CatchUp(func(_ uint64, err error) { read <- err }) })
		select {
		case err := <-read:
			if err == nil {
				return nil
			}
		case <-ctx.Done():
		}
		syncs.Sleep(raftgroup.TickInterval, ctx.Done())
	}
	return errcode.Errorf(errcode.Unavailable, "this node's copy of the metadata is behind, or has no leader: check the members of the cluster")
}
