// Package brokers runs a cluster of turnstone processes, each on a host of package network, and gives them faults. It records
// in a history which nodes are disturbed, and reports processes that crash and replicas that differ. It needs a binary with the
// build tag faults.
package brokers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
	"github.com/turnstone-mq/turnstone/test/cluster/network"
	"github.com/turnstone-mq/turnstone/test/kit/fleet"
)

// WaitTimeout bounds each wait for a cluster without faults. It is far more than a slow machine needs.
const WaitTimeout = 90 * time.Second

const (
	// hosts is one more than the largest cluster has, so that a member can be replaced.
	hosts        = 6
	pollInterval = 100 * time.Millisecond
	// dumpTimeout is how long each way to get the goroutines of a node may take.
	dumpTimeout = 5 * time.Second
)

// Options of New.
type Options struct {
	Binary        string
	Dir           string // for logs, certificates, configurations and the mount points of disks
	Shards        int
	LargeMessages bool   // see MessageBytes
	InjectedBug   string // the promise that the brokers break; empty for none
	History       *history.History
	OnCrash       func() // called by any goroutine when a process has ended unexpectedly
}

// A Cluster is a set of nodes, of which some are members. Members may be called by any goroutine, the other methods by one.
type Cluster struct {
	Network *network.Network
	Nodes   []*Node

	options   Options
	fleet     string // see fleet.Configure
	digests   shardDigests
	disturbed map[string]func(history.Time) // ends the disturbance of a node
	failed    map[*Node]bool                // since the last recovery

	mu      sync.Mutex
	members []*Node // written under mu
}

// New returns a cluster whose nodes have empty disks and do not run yet.
func New(ctx context.Context, o Options) (*Cluster, error) {
	n, err := network.New(hosts)
	if err != nil {
		return nil, err
	}
	c := &Cluster{Network: n, options: o, disturbed: map[string]func(history.Time){}, failed: map[*Node]bool{}}
	if err := c.prepare(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *Cluster) prepare(ctx context.Context) (err error) {
	if c.fleet, err = fleet.Configure(c.options.Dir); err != nil {
		return err
	}
	for i, host := range c.Network.Hosts() {
		n, err := newNode(c, string(rune('a'+i)), host)
		if err != nil {
			return err
		}
		c.Nodes = append(c.Nodes, n)
	}
	return c.Nodes[0].run(ctx, "peer-certs", c.path("certificates"))
}

func (c *Cluster) path(name string) string { return filepath.Join(c.options.Dir, name) }

// Close kills the processes and removes their hosts and disks.
func (c *Cluster) Close() {
	for _, n := range c.Nodes {
		n.Kill()
		n.Admin.Close()
	}
	c.Network.Close()
}

// Members returns the nodes that should be members now.
func (c *Cluster) Members() []*Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.members)
}

// Spares returns the other nodes.
func (c *Cluster) Spares() []*Node { return Without(c.Nodes, c.members...) }

// Without returns a list of nodes without some.
func Without(all []*Node, some ...*Node) []*Node {
	return slices.DeleteFunc(slices.Clone(all), func(n *Node) bool { return slices.Contains(some, n) })
}

// Assume sets the members without telling the cluster.
func (c *Cluster) Assume(members ...*Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = slices.Clone(members)
}

// Found starts a cluster of the first nodes, and waits until it is healthy.
func (c *Cluster) Found(ctx context.Context, size int) error {
	c.Assume(c.Nodes[0])
	if err := c.Nodes[0].Restart(Launch{Founder: true}); err != nil {
		return err
	}
	if err := c.Nodes[0].AwaitReady(ctx); err != nil {
		return err
	}
	if err := c.Want(ctx, c.Nodes[:size]); err != nil {
		return err
	}
	return c.Recover(ctx)
}

// Want starts the new ones of some nodes on empty disks, and asks a member that stays for the change.
func (c *Cluster) Want(ctx context.Context, nodes []*Node) error {
	joining, leaving := Without(nodes, c.members...), Without(c.members, nodes...)
	c.Excuse(slices.Concat(joining, leaving)...)
	for _, n := range joining {
		n.Kill()
		if err := errors.Join(n.Erase(), n.Start()); err != nil {
			return err
		}
	}
	var wanted []client.WantedMember
	for _, n := range nodes {
		wanted = append(wanted, client.WantedMember{Name: n.Name, Address: n.peerAddress()})
	}
	staying := Without(c.members, leaving...)
	c.Assume(nodes...)
	return Await(ctx, fmt.Sprintf("set the members to %v", nodes), func(ctx context.Context) error {
		_, err := staying[0].Admin.SetMembers(ctx, wanted)
		return err
	})
}

// Excuse records that the clients of some nodes are promised no service until the cluster has recovered.
func (c *Cluster) Excuse(nodes ...*Node) {
	for _, n := range nodes {
		c.disturb(n.Name)
	}
}

// Fail is Excuse for nodes that are about to fail. If the others are no majority, their clients are excused too.
func (c *Cluster) Fail(nodes ...*Node) {
	c.Excuse(nodes...)
	for _, n := range nodes {
		c.failed[n] = true
	}
	if 2*len(c.failed) >= len(c.members) {
		c.disturb(history.AllNodes)
	}
}

func (c *Cluster) disturb(node string) {
	if h := c.options.History; c.disturbed[node] == nil {
		c.disturbed[node] = h.Disturb(node, h.Now())
	}
}

// Recover waits until the members are healthy and agree on who they are. Then it kills the former members and ends the disturbances.
func (c *Cluster) Recover(ctx context.Context) error {
	if err := Await(ctx, "recover", c.checkHealth); err != nil {
		return err
	}
	for _, n := range c.Spares() {
		n.Kill()
	}
	for _, end := range c.disturbed {
		end(c.options.History.Now())
	}
	clear(c.disturbed)
	clear(c.failed)
	return nil
}

func (c *Cluster) checkHealth(ctx context.Context) error {
	for _, n := range c.members {
		if err := n.CheckReady(ctx); err != nil {
			return err
		}
		view, err := n.Admin.Members(ctx)
		if err != nil {
			return fmt.Errorf("members according to %v: %w", n, err)
		}
		unwell := func(m client.Member) bool {
			isKnown := slices.ContainsFunc(c.members, func(n *Node) bool { return n.Name == m.Name })
			return !m.Responds || !m.Lease || m.DiskFull || m.SlowDisk || !isKnown
		}
		if !view.Settled || len(view.Members) != len(c.members) || slices.ContainsFunc(view.Members, unwell) {
			return fmt.Errorf("members according to %v: %+v", n, view)
		}
	}
	return nil
}

// Await repeats a check until it succeeds, for WaitTimeout at most.
func Await(ctx context.Context, goal string, check func(context.Context) error) error {
	const attemptTimeout = 30 * time.Second // longer than the history lets a request wait, so that a repetition hides no hang
	err := poll.Within(WaitTimeout).Every(pollInterval).Retry(ctx, func() error {
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		return check(attempt)
	})
	if err != nil {
		return fmt.Errorf("cannot %s: %w", goal, err)
	}
	return nil
}

// SaveState copies the disks and the goroutines of the members into the cluster's directory, and kills their processes.
// A member that does not answer writes its goroutines to its log.
func (c *Cluster) SaveState(ctx context.Context) error {
	var errs []error
	for _, n := range c.members {
		attempt, cancel := context.WithTimeout(ctx, dumpTimeout)
		if stacks, err := n.Admin.Goroutines(attempt); err == nil {
			errs = append(errs, os.WriteFile(c.path(n.Name+".goroutines"), stacks, 0o600))
		} else {
			n.quit()
		}
		cancel()
	}
	for _, n := range c.members {
		n.Kill()
		if err := n.CopyDisk(c.path(n.Name + ".data")); !errors.Is(err, os.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// AwaitReady waits until a node serves clients.
func (n *Node) AwaitReady(ctx context.Context) error {
	return Await(ctx, "start "+n.Name, n.CheckReady)
}

// CheckReady returns why a node does not serve clients, or nil.
func (n *Node) CheckReady(ctx context.Context) error {
	health, err := n.Admin.Ready(ctx)
	if err == nil && !health.OK {
		err = errors.New(strings.Join(health.Problems, "; "))
	}
	if err != nil {
		return fmt.Errorf("%v is not ready: %w", n, err)
	}
	return nil
}
