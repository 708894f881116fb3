// Package replication connects the raft groups of one node with those of its peers. It decides whose messages the groups may get,
// gives them their ticks, and takes the steps that package membership plans. It knows no entry's meaning, and has no goroutine,
// socket or timer: its caller passes in ticks and messages, so the simulator runs the same code.
//
// Every tick, a node sends a Heartbeat to each peer. The first one of a process is its handshake: a node takes no other message from a
// process before it has accepted a heartbeat of it. See check for the reasons to refuse one.
package replication

import (
	"cmp"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// Endpoint is one process as its peers see it.
type Endpoint struct {
	Address  string
	Process  uint64        // random; another one for each start, and for each JoiningNode
	Supports feature.Level // the highest that the program reads
	// Send passes a message to the node at an address. It must not block or call the sender, and may lose the message.
	Send func(address string, m Message)
}

// Options of New.
type Options struct {
	Endpoint
	Identity Identity
	Journal  *journal.Journal
	Store    *raftgroup.Store
	Now      func() int64 // milliseconds since 1970
	Logger   *slog.Logger
	// OnExpelled is called once when the node must stop, and can return only as a new member: with a *Refusal, or with an
	// error that is raftgroup.ErrDamaged. It must not block or call the node.
	OnExpelled func(error)
	// OnFatal is called in its place when the process must end, and can start again with its data.
	OnFatal func(error)
	// DiskPace is journal.Journal.Pace. Without it, the disk counts neither as busy nor as slow.
	DiskPace func() (commits uint64, latency time.Duration)
	// SteadyTicks is for how long a learner must keep up before it becomes a voter; two seconds.
	SteadyTicks int
}

const defaultSteadyTicks = 20

// An Owner runs a function on the goroutine that owns a group, without waiting for it, and calls Advance afterwards.
type Owner func(func(*raftgroup.Group))

// Catalogue is the state of group 0 as far as it concerns the members.
type Catalogue interface {
	// Roster returns the roster as of the applied entries. Any goroutine may call it.
	Roster() membership.Roster
	// ProposeRoster proposes one without waiting. It takes effect if it Follows the roster at that point of the log.
	ProposeRoster(membership.Roster)
}

// A Node is one member of a cluster. Its methods are safe for concurrent use.
type Node struct {
	o        Options
	startEnd journal.Position // of the journal, as this process found it

	groups   atomic.Pointer[[]*group] // nil before Attach
	routes   atomic.Pointer[map[uint64]route]
	view     atomic.Pointer[membership.View] // as of the last tick; never changed
	handlers [MaxService + 1]atomic.Pointer[Handler]
	pace     pace
	unsent   *budget.Account // the peer messages that wait in the connections
	verified atomic.Bool
	draining atomic.Bool
	unleased atomic.Bool // see SetLeased
	stuck    atomic.Bool // see SetStuck
	saving   atomic.Bool // the identity is on its way to the journal

	mu           sync.Mutex
	catalogue    Catalogue
	identity     Identity
	unsaved      change
	progress     progress
	disk         disk
	peers        []*peer // by member number
	joiningNodes []joiningNode
	ticks        uint64
	proposed     uint64 // the tick of the last ProposeRoster
	balanced     uint64 // the tick of the last transfer for balance
	leased       uint64 // the last tick at which the node had a lease
	warned       Reason
	ended        bool
}

// route is the address and the accepted process of a member.
type route struct {
	address string
	process uint64
	ahead   *atomic.Int64 // see ClockAhead
	appends budget.Stage  // the new entries that wait in the connection
}

// appendsFraction is the part of the budget that route.appends may have.
const appendsFraction = 4

// New returns a node. Nothing may have been appended to its journal yet.
func New(o Options) *Node {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.SteadyTicks = cmp.Or(o.SteadyTicks, defaultSteadyTicks)
	n := &Node{o: o, startEnd: o.Journal.End(), identity: o.Identity, unsaved: changedProcess}
	n.unsent = o.Store.Budget().NewTransit(1)
	n.identity.Start++
	n.progress.end = n.startEnd
	n.routes.Store(new(map[uint64]route))
	n.view.Store(new(membership.View))
	return n
}

// Attach gives the node its groups by their ids, after they have started, and the slot tables that it passes on to new members. Until then
// it ignores ticks and messages.
func (n *Node) Attach(c Catalogue, owners []Owner, slots *slot.Layout) {
	groups := make([]*group, len(owners))
	for i, do := range owners {
		groups[i] = &group{do: do}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.catalogue, n.identity.Groups, n.identity.Slots = c, len(groups), slots
	n.groups.Store(&groups)
}

// Member returns the node's number.
func (n *Node) Member() uint64 { return n.o.Identity.Member }

// Verified reports whether a peer has accepted this process, or it has led a group. Until then nothing should be appended
// to the journal: it could hide from the next start's peers that the journal has lost its end.
func (n *Node) Verified() bool { return n.verified.Load() }

// Drain sets whether the node hands over its leaderships, and takes none for balance.
func (n *Node) Drain(on bool) { n.draining.Store(on) }

// SetLeased sets whether the node has a lease. One that has lost it hands over its leaderships: some node with a lease may not reach it.
func (n *Node) SetLeased(has bool) { n.unleased.Store(!has) }

// SetStuck sets whether a component of the node makes no progress. Such a node tells the others, and hands over its leaderships.
func (n *Node) SetStuck(is bool) { n.stuck.Store(is) }

// View returns the cluster as of the last tick. It takes no lock.
func (n *Node) View() membership.View { return *n.view.Load() }

// Probe passes through the lock that ticks and heartbeats need.
func (n *Node) Probe() {
	n.mu.Lock()
	defer n.mu.Unlock()
}

// Send is raftgroup.GroupOptions.Send.
func (n *Node) Send(m raftgroup.Message) {
	r, ok := (*n.routes.Load())[m.To]
	if !ok {
		return
	}
	var memory *budget.Account
	switch bytes := m.Bytes(); {
	case bytes == 0:
	case m.Cold:
		memory = n.o.Store.ColdMemory()
	default:
		memory = r.appends.For(bytes)
		if !memory.HasRoom() { // the peer lags behind, and gets the entries from the journal later
			return
		}
	}
	n.o.Send(r.address, Message{Process: n.o.Process, To: r.process, Group: m, Memory: memory})
}

// Receive handles a message of another node. It does not block.
func (n *Node) Receive(m Message) {
	groups := n.groups.Load()
	switch {
	case groups == nil:
	case m.Heartbeat != nil:
		n.handleHeartbeat(m.Process, m.Heartbeat)
	case m.Refusal != nil:
		n.handleRefusal(m.Refusal)
	case m.To != n.o.Process: // the sender has not accepted this process, which may lack what an earlier one acknowledged
	case m.PeerMessage != nil:
		n.handlePeerMessage(m.Process, m.PeerMessage)
	default:
		if r, ok := (*n.routes.Load())[m.Group.From]; ok && r.process == m.Process && int(m.Group.Group) < len(*groups) {
			step := m.Group
			if n.o.Store.Admit(&step) {
				(*groups)[step.Group].step(step)
			}
		}
	}
}

// Lost tells the node that the process at an address has ended: its connection was closed, and a new one was refused. The groups
// that it led then elect a leader at once.
func (n *Node) Lost(address string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.peers {
		if p.address == address {
			p.silent, p.lost = max(p.silent, silentTicks), true
			n.forgetLeader(p.member)
		}
	}
}

func (n *Node) forgetLeader(member uint64) {
	for _, g := range *n.groups.Load() {
		g.do(func(g *raftgroup.Group) { g.ForgetLeader(member) })
	}
}

// Tick must be called every TickInterval.
func (n *Node) Tick() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.catalogue == nil || n.ended {
		return
	}
	n.ticks++
	roster := n.catalogue.Roster()
	n.agePeers(roster)
	n.measureDisk()
	own := n.report(roster)
	v := n.viewWith(roster, own)
	n.view.Store(v)
	n.judgeDisk(v)
	n.o.Store.SetShortage(v.Shortage())
	n.o.Store.SetFull(fullMembers(v))
	if !v.AllCaughtUp() { // any node may lead when the member returns, and then reads its entries from the journal
		n.o.Journal.ExpectReads()
	}
	n.sendHeartbeats(roster, own)
	n.saveIdentity(roster)
	n.act(v, own)
	n.handleFailures(v, own)
	for _, g := range *n.groups.Load() {
		g.tick()
	}
}

func fullMembers(v *membership.View) (members []uint64) {
	for _, r := range v.Reports {
		if r.Full {
			members = append(members, r.Member)
		}
	}
	return members
}

// end takes the node out of its cluster, and reports why.
func (n *Node) end(report func(error), why error) {
	if n.ended {
		return
	}
	n.ended = true
	n.routes.Store(new(map[uint64]route))
	if n.o.Logger.Error("the node has left its cluster", "error", why); report != nil {
		report(why)
	}
}
