package replication_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

const (
	groups      = 3
	budgetBytes = 64 << 20
)

// stage is a cluster of three members with a roster that only the test changes. Nothing happens but by its methods.
type stage struct {
	*testing.T
	roster    membership.Roster
	nodes     []*node // member 1 first
	processes uint64
	queue     []letter
	delivered []letter
	cut       [2]string // the addresses at the ends of a broken link
}

type letter struct {
	address string
	replication.Message
}

// newStage returns a cluster in which each member leads one group.
func newStage(t *testing.T) *stage {
	t.Helper()
	s := &stage{T: t, roster: membership.Roster{Revision: 1, Next: 4, Level: feature.Oldest}}
	for member := uint64(1); member <= 3; member++ {
		address := fmt.Sprint("n", member)
		s.roster.Members = append(s.roster.Members, membership.Member{Number: member, Name: address, Address: address})
		s.roster.Wanted = append(s.roster.Wanted, membership.VoterSlot{Name: address, Address: address, Member: member})
		n := &node{s: s, address: address, member: member, cluster: "c", supports: feature.Oldest}
		n.start(vfstest.NewCrash())
		s.nodes = append(s.nodes, n)
	}
	s.await("the leaderships are balanced", func() bool { return !slices.ContainsFunc(s.nodes, func(n *node) bool { return len(n.led()) != 1 }) })
	return s
}

func (s *stage) Roster() membership.Roster         { return s.roster }
func (s *stage) ProposeRoster(r membership.Roster) { s.Errorf("a roster is proposed: %+v", r) }

// settle lets everything happen that needs no time.
func (s *stage) settle() {
	for busy := true; busy; {
		queue := s.queue
		s.queue, s.delivered, busy = nil, append(s.delivered, queue...), len(queue) > 0
		for _, n := range s.nodes {
			for _, l := range queue {
				if l.address == n.address {
					n.Receive(l.Message)
				}
			}
			busy = n.work() || busy
		}
	}
}

func (s *stage) tick(count int) {
	for range count {
		for _, n := range s.nodes {
			n.Tick()
		}
		s.settle()
	}
}

// await lets time pass until a condition holds, and returns the number of ticks.
func (s *stage) await(what string, holds func() bool) (ticks int) {
	s.Helper()
	for ; !holds(); s.tick(1) {
		if ticks++; ticks > 200 {
			s.Fatalf("waited in vain until %s", what)
		}
	}
	return ticks
}

// node is a member with its disk and its present process.
type node struct {
	*replication.Node
	s        *stage
	address  string
	member   uint64
	cluster  string
	supports feature.Level
	clock    int64
	hung     bool // its journal commits nothing

	process  uint64
	disk     *vfstest.Crash
	journal  *journal.Journal
	budget   *budget.Budget
	groups   []*raftgroup.Group
	inbox    []func() // of the groups' owners
	expelled error
}

func journalOptions(disk vfs.FS) journal.Options {
	return journal.Options{FS: disk, Dir: "log", SegmentBytes: 1 << 16, Manual: true}
}

// start replaces the node's process by one on a disk.
func (n *node) start(disk *vfstest.Crash) {
	n.s.processes++
	n.process, n.disk, n.groups, n.inbox = n.s.processes, disk, nil, nil
	n.journal = must.Get(journal.Open(journalOptions(disk)))
	id, _, err := replication.ReadIdentity(n.journal)
	if err != nil {
		n.s.Fatal(err)
	}
	id.Cluster, id.Member = n.cluster, n.member
	n.budget = budget.New(func() int64 { return budgetBytes })
	store := must.Get(raftgroup.Open(raftgroup.Options{FS: disk, Dir: "log", Journal: n.journal, Seed: n.process, Budget: n.budget}))
	send := func(address string, m replication.Message) {
		if n.s.cut != [2]string{n.address, address} && n.s.cut != [2]string{address, n.address} {
			n.s.queue = append(n.s.queue, letter{address, m})
		}
	}
	n.Node = replication.New(replication.Options{
		Endpoint: replication.Endpoint{Address: n.address, Process: n.process, Supports: n.supports, Send: send},
		Identity: id, Journal: n.journal, Store: store, Now: func() int64 { return n.clock }, OnExpelled: func(err error) { n.expelled = err },
	})
	var owners []replication.Owner
	for range groups {
		owners = append(owners, n.startGroup(store))
	}
	n.Attach(n.s, owners, nil)
}

func (n *node) startGroup(store *raftgroup.Store) replication.Owner {
	var g *raftgroup.Group
	owner := func(f func(*raftgroup.Group)) { n.inbox = append(n.inbox, func() { f(g); g.Advance() }) }
	g = must.Get(store.Group(raftgroup.GroupOptions{
		ID: uint32(len(n.groups)), Machine: stateless{}, Replica: n.member, Voters: []uint64{1, 2, 3}, Send: n.Send,
		Notify: func(w *raftgroup.Write) { owner(func(g *raftgroup.Group) { g.HandleWritten(w) }) },
	}))
	if err := errors.Join(g.Recover(), g.Start()); err != nil {
		n.s.Fatal(err)
	}
	n.groups = append(n.groups, g)
	return owner
}

// work serves the groups and makes one commit. It reports whether anything happened.
func (n *node) work() bool {
	inbox := n.inbox
	n.inbox = nil
	for _, call := range inbox {
		call()
	}
	return !n.hung && n.journal.CommitOnce() || len(inbox) > 0
}

// led returns the groups that the node leads.
func (n *node) led() []*raftgroup.Group {
	return slices.DeleteFunc(slices.Clone(n.groups), func(g *raftgroup.Group) bool { return !g.IsLeader() })
}

// propose adds an entry to each group that the node leads.
func (n *node) propose() {
	for _, g := range n.led() {
		if err := g.Propose(raftgroup.Proposal{Data: []byte("entry"), Tag: n}); err != nil {
			n.s.Fatal(err)
		}
		g.Advance()
	}
	n.s.settle()
}

// stateless is a machine that ignores its entries.
type stateless struct{}

func (stateless) Apply(raftgroup.Entry, any)                                  {}
func (stateless) Dropped(any, error)                                          {}
func (stateless) Restore(*raftgroup.Group, *raftgroup.CheckpointReader) error { return nil }
func (stateless) Capture() func(*raftgroup.CheckpointWriter) error            { return nil }
