package management

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/quota"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A Cluster manages the members of a broker's cluster, and asks them for their part of a request.
type Cluster struct {
	options *Options
	hub     *hub.Hub
	reports reports
	links   peerRuns[client.Link]
	rules   peerRuns[client.Rule]
}

var errSingleNode = errcode.Errorf(errcode.Precondition, "this node is not a member of a cluster: start it with a peer listener (--listen peer://HOST:PORT)")

// wishTimeout is how long a change of the members may wait for a quorum.
const wishTimeout = 15 * time.Second

// Members returns the members of the cluster. It needs no quorum.
func (cl *Cluster) Members(c *Caller) (client.Members, error) {
	if err := cl.enter(c, Monitoring); err != nil {
		return client.Members{}, err
	}
	return cl.members(cl.hub.Node().Members()), nil
}

// QuorumCritical reports whether the other members have no quorum without this node. A single node has no others.
func (cl *Cluster) QuorumCritical() bool {
	v := cl.hub.Node().Members()
	return v.Needs(cl.hub.Node().Member())
}

func (cl *Cluster) enter(c *Caller, t Tag) error {
	if err := c.Require(t); err != nil {
		return err
	}
	if cl.hub.Node().Member() == 0 {
		return errSingleNode
	}
	return nil
}

func (cl *Cluster) members(v membership.View) client.Members {
	own, _ := v.Roster.Member(cl.hub.Node().Member())
	out := client.Members{Cluster: cl.hub.Incarnation(), Node: own.Name, Settled: v.Settled(), Members: []client.Member{}}
	holders := cl.hub.Node().LeaseHolders() // without a quorum the log cannot record that a lease has ended
	if _, err := cl.hub.Node().Outage(); err != nil {
		holders = slices.DeleteFunc(holders, func(m uint64) bool { return m == own.Number })
	}
	clients := cl.hub.Node().Usage().ByPeer(quota.Key{Kind: quota.Clients})
	clients[own.Number] = cl.hub.Node().Usage().Here(quota.Key{Kind: quota.Clients})
	for _, p := range v.Progress() {
		m := client.Member{
			Name: p.Name, Address: p.Address, Number: p.Member, State: string(p.State), Responds: p.Responds,
			Lease: p.Responds && slices.Contains(holders, p.Member), Leads: append([]int{}, p.Leads...), LagBytes: p.LagBytes, Obstacle: cl.obstacle(&v, p),
			DiskFull: p.Full, SlowDisk: p.SlowDisk, Stuck: p.Stuck,
		}
		if p.Responds {
			m.Version, m.Clients = cl.hub.Node().Usage().Version(p.Member), int64(clients[p.Member])
			if p.Member == cl.hub.Node().Member() {
				m.Version = cl.options.Version
			}
		}
		out.Members = append(out.Members, m)
	}
	return out
}

// obstacle returns why a node is not a voter that responds and makes progress; it is empty for such a voter, and for a node that leaves.
func (cl *Cluster) obstacle(v *membership.View, p membership.Progress) string {
	switch {
	case p.Stuck:
		return "it is stuck: see its log, and restart it"
	case p.SlowDisk:
		return "its disk is much slower than the others, so it leads nothing and serves no clients: check its volume"
	case p.State == membership.Voter && v.Stalls(p.Member):
		return "it waits for its disk or for a processor: see its log"
	case p.State == membership.Leaving, p.State == membership.Voter && p.Responds:
		return ""
	case !p.Responds:
		return cl.absence(v, p.VoterSlot)
	case v.Roster.Voters() == nil:
		return "the copy begins when all new nodes have responded"
	case p.CaughtUp < v.Groups:
		return fmt.Sprintf("has caught up in %d of %d groups", p.CaughtUp, v.Groups)
	}
	return "has caught up, and becomes a voter together with the other new members"
}

// absence returns why no member responds for a voter slot.
func (cl *Cluster) absence(v *membership.View, voterSlot membership.VoterSlot) string {
	if i := slices.IndexFunc(v.JoiningNodes, func(a membership.JoiningNode) bool { return a.Address == voterSlot.Address }); i >= 0 {
		switch {
		case v.JoiningNodes[i].Supports < v.Roster.LeastSupport():
			return "its version is too old for this cluster: upgrade it"
		case !v.QuorumWithout(voterSlot.Member):
			return "it has no data, and can join when the other members have a quorum"
		}
		return "is joining"
	}
	if err := cl.options.Reach(voterSlot.Address); err != nil {
		return err.Error()
	}
	return "does not respond"
}

// SetMembers sets which nodes should be the members, and returns the members when this node has begun to act on that.
func (cl *Cluster) SetMembers(ctx context.Context, c *Caller, wanted client.WantedMembers) (client.Members, error) {
	if err := cl.enter(c, Administrator); err != nil {
		return client.Members{}, err
	}
	voterSlots, err := voterSlotsOf(wanted.Members)
	if err != nil {
		return client.Members{}, errcode.Errorf(errcode.Invalid, "cannot change the members: %v", err)
	}
	before := cl.hub.Node().Members()
	if err := before.CheckWish(voterSlots); err != nil {
		return client.Members{}, errcode.Errorf(errcode.Precondition, "cannot change the members: %v", err)
	}
	ctx, cancel := context.WithTimeout(ctx, wishTimeout)
	defer cancel()
	if err := cl.hub.Node().WantMembers(ctx, voterSlots); err != nil {
		if ctx.Err() != nil {
			err = errUnconfirmed
		}
		return client.Members{}, err
	}
	cl.options.logAction(c, "wanted members were changed", "members", wanted.Members)
	return cl.awaitWish(ctx, before.Roster.Revision, wanted.Members)
}

var errUnconfirmed = errcode.Errorf(errcode.Unavailable, "the cluster has not confirmed the change of the members, which may still take effect: turnstone members shows which members respond")

// awaitWish returns the members once they show a wish that was stored after a revision of the roster. The view is as old as the last tick,
// so until then it could call the former members settled.
func (cl *Cluster) awaitWish(ctx context.Context, after uint64, wanted []client.WantedMember) (client.Members, error) {
	for {
		v := cl.hub.Node().Members()
		if m := cl.members(v); v.Roster.Revision > after && slices.Equal(m.Wanted(), wanted) {
			return m, nil
		}
		if !syncs.Sleep(raftgroup.TickInterval/4, ctx.Done()) {
			return client.Members{}, errcode.Errorf(errcode.Unavailable, "the change of the members was stored, but this node does not show it: list the members")
		}
	}
}

func voterSlotsOf(wanted []client.WantedMember) ([]membership.VoterSlot, error) {
	var voterSlots []membership.VoterSlot
	for _, m := range wanted {
		if err := config.CheckMemberName(m.Name); err != nil {
			return nil, err
		}
		if err := config.CheckPeerAddress(m.Address); err != nil {
			return nil, fmt.Errorf("member %q: %w", m.Name, err)
		}
		voterSlots = append(voterSlots, membership.VoterSlot{Name: m.Name, Address: m.Address})
	}
	return voterSlots, membership.CheckVoterSlots(voterSlots)
}

// ForceNewCluster has a member without a quorum start again as the only member of a new cluster, and returns the former members.
func (cl *Cluster) ForceNewCluster(_ context.Context, c *Caller, r client.ForceRequest) (client.Members, error) {
	if err := cl.enter(c, Administrator); err != nil {
		return client.Members{}, err
	}
	v := cl.hub.Node().Members()
	switch {
	case !r.AcceptDataLoss:
		return client.Members{}, errcode.Errorf(errcode.Invalid, "data that only other members have would be lost: start a majority of them if you can, or set acceptDataLoss")
	case v.MajorityResponds():
		return client.Members{}, errcode.Errorf(errcode.Precondition, "a majority of the voters responds: no new cluster is needed")
	}
	cl.options.logAction(c, "a new cluster is forced")
	defer cl.options.ForceNewCluster()
	return cl.members(v), nil
}
