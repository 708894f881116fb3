package node

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Peers make a node one of a cluster, or able to become one.
type Peers struct {
	Name, Address string
	Transport     Transport
	// Join means that the cluster exists: a node without data waits in Open until it is invited, or Cancel is closed.
	// Otherwise it makes a cluster of its own.
	Join bool
	// Cluster is the id of the only cluster that may invite the node; empty for any.
	Cluster string
	// Rejoin has the node wait although it has data, which it sets aside when it is invited.
	Rejoin bool
	Cancel <-chan struct{}
	// MaxLagBytes is raftgroup.Options.MaxLagBytes.
	MaxLagBytes int64
	// OnWait is called when Open begins to wait for an invitation, with Rejoin as it is then; nil is allowed.
	OnWait func(rejoins bool)
	// OnExpelled is called when the node must be closed, and opened again with Rejoin. It must not block.
	OnExpelled func(error)
}

// A Transport carries messages between nodes. It may lose, repeat and reorder them.
type Transport interface {
	// Listen passes messages to receive until stop has returned, and calls lost when it knows that the process at an address has ended.
	Listen(receive func(replication.Message), lost func(address string)) (stop func())
	// Send must neither block nor call the functions of Listen.
	Send(address string, m replication.Message)
}

func (p *Peers) endpoint() replication.Endpoint {
	return replication.Endpoint{Address: p.Address, Process: rand.Uint64(), Supports: feature.Readable, Send: p.Transport.Send}
}

// IsDamage reports whether a start has failed because the data directory lacks data that it once had.
func IsDamage(err error) bool {
	return errors.Is(err, raftgroup.ErrDamaged) || errors.As(err, new(*journal.DamageError))
}

// openJournal opens the journal and reads whose it is. A node that must join its cluster first waits for that.
func openJournal(o journal.Options, incarnation string, p *Peers) (*journal.Journal, replication.Identity, error) {
	first := replication.Identity{Cluster: incarnation, Member: membership.First}
	if p != nil && p.Rejoin {
		return join(o, p)
	}
	if p != nil && p.Join { // an empty journal that was made here would be set aside like old data
		if exists, err := journal.Exists(cmp.Or[vfs.FS](o.FS, vfs.OS), o.Dir); err == nil && !exists {
			return join(o, p)
		}
	}
	j, err := journal.Open(o)
	if err != nil {
		return nil, first, err
	}
	id, known, err := replication.ReadIdentity(j)
	_, hasData := j.State(journal.Checkpoint, 0)
	switch {
	case err != nil:
	case known:
		return j, id, nil
	case p == nil || !p.Join:
		return j, first, nil
	case hasData:
		err = fmt.Errorf("%s has the data of a single node, which cannot join a cluster: move it away", o.Dir)
	}
	if err := errors.Join(err, j.Close()); err != nil {
		return nil, first, err
	}
	return join(o, p)
}

// join waits for an invitation, and makes the journal of the new member.
func join(o journal.Options, p *Peers) (*journal.Journal, replication.Identity, error) {
	if p.OnWait != nil {
		p.OnWait(p.Rejoin)
	}
	joiningNode, invited := replication.JoiningNode{Endpoint: p.endpoint(), Cluster: p.Cluster}, make(chan replication.Identity, 1)
	stop := p.Transport.Listen(func(m replication.Message) {
		if id, ok := joiningNode.Receive(m); ok {
			syncs.Offer(invited, id) // it may be repeated
		}
	}, func(string) {})
	defer stop()
	select {
	case id := <-invited:
		j, err := replication.Join(o, id)
		return j, id, err
	case <-p.Cancel:
		return nil, replication.Identity{}, errcode.ErrClosed
	}
}

// GroupOptions returns the options of the group with a state machine.
func (n *Node) GroupOptions(id uint32, m raftgroup.Machine) raftgroup.GroupOptions {
	o := raftgroup.GroupOptions{ID: id, Machine: m, Replica: n.identity.Member}
	if int(id) >= n.identity.Groups { // otherwise the group began on another node, or the journal has it
		o.Voters = []uint64{n.identity.Member}
	}
	if n.replica != nil {
		o.Send = n.replica.Send
	}
	return o
}

// Founds reports whether the node has never been one of several members: its groups begin with it.
func (n *Node) Founds() bool { return n.identity.Groups == 0 }

// HasPeers reports whether the data directory with a stored roster is one of several members, or has yet to get its roster.
func (n *Node) HasPeers(stored membership.Roster) bool {
	return len(stored.Members) > 1 || !n.Founds() && stored.Revision == 0
}

// Replication returns the node's connection to its peers; nil without Options.Peers.
func (n *Node) Replication() *replication.Node { return n.replica }

// Roster returns the roster of a node with peers: the stored one, or the first.
func (n *Node) Roster(stored membership.Roster) membership.Roster {
	if stored.Revision == 0 && n.Founds() {
		return membership.Found(n.peers.Name, n.peers.Address)
	}
	return stored
}

// Connect begins to exchange messages with peers, when all groups have started. Owners are those of the groups by their ids.
func (n *Node) Connect(c replication.Catalogue, owners []replication.Owner, slots *slot.Layout) error {
	n.owners = owners
	if n.replica == nil {
		if n.HasPeers(c.Roster()) {
			return fmt.Errorf("the data directory is member %d of a cluster, and the node is configured without peers: start it with its peer listener; "+
				"if the other members are lost for good, or this is a restored backup, run turnstone force-new-cluster", n.identity.Member)
		}
		return nil
	}
	n.replica.Attach(c, owners, slots)
	stopListening, stop := n.peers.Transport.Listen(n.replica.Receive, n.replica.Lost), make(chan struct{})
	var ticking crash.Group
	ticking.Go(func() { n.tick(stop) }) // ends with disconnect
	n.disconnect = func() {
		close(stop)
		ticking.Wait()
		stopListening()
	}
	return nil
}

func (n *Node) tick(stop <-chan struct{}) {
	ticker := n.replica.NewTicker()
	defer ticker.Stop()
	for {
		select {
		case due := <-ticker.C:
			n.replica.Tick()
			runtime.Gosched() // the goroutines that wait for a processor run first
			n.replica.NoteDelay(time.Since(due))
			ticker.Follow()
		case <-stop:
			return
		}
	}
}

// stopTimeout is how long a stop waits for peers to commit the node's last entries.
const stopTimeout = 3 * time.Second

// awaitGroups waits for the goroutines of Running. Groups that have no quorum in time abandon their uncommitted entries.
func (n *Node) awaitGroups() {
	late := crash.AfterFunc(stopTimeout, func() {
		for _, do := range n.owners {
			do(func(g *raftgroup.Group) {
				if g.HasPeers() {
					g.Stop()
				}
			})
		}
	})
	n.running.Wait()
	late.Stop()
	if n.disconnect != nil {
		n.disconnect()
	}
}

// MayCompact reports whether the node may write checkpoints and release segments; see replication.Node.Verified.
func (n *Node) MayCompact() bool { return n.replica == nil || n.replica.Verified() }

// Incarnation returns the id of the node's cluster, which is that of the data directory that founded it.
func (n *Node) Incarnation() string { return n.identity.Cluster }

// Starts returns how many earlier processes have written to the data directory as a member.
func (n *Node) Starts() uint64 { return n.identity.Start }
