package peer

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/turnstone-mq/turnstone/test/kit/fleet"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

// ClusterSize is the number of nodes of a cluster, and of the replicas of its queues.
const ClusterSize = 3

// A ClusterPeer is a cluster that can be started.
type ClusterPeer struct {
	Name     string
	Protocol string // "amqp" or "nats"
	Fleet    bool   // nodes of Turnstone have an iot listener with the dialect aws-iot
	// start adds nodes to the cluster, and functions to its cleanups, also when it fails.
	start func(ctx context.Context, c *Cluster) error
}

// A Node is one process of a cluster, with its descendants.
type Node interface {
	Address(protocol string) string
	PID() int
}

// A Cluster is a running one.
type Cluster struct {
	ClusterPeer
	Nodes     []Node
	Turnstone *loopback.Cluster // nil unless Nodes are the members of a cluster of Turnstone
	cleanups  []func() error
}

// ClusterPeers returns those that are known, for a binary of Turnstone and the tools of Peers. The peer "single" is one node of Turnstone without
// replication.
func ClusterPeers(turnstone string, tools map[string]string) []ClusterPeer {
	return []ClusterPeer{
		TurnstoneCluster("turnstone", turnstone),
		{Name: "single", Protocol: "amqp", start: func(ctx context.Context, c *Cluster) error {
			_, err := c.add(ctx, Turnstone("single", turnstone))
			return err
		}},
		{Name: "nats", Protocol: "nats", start: func(ctx context.Context, c *Cluster) error { return c.startNATS(ctx, tools["nats"]) }},
		{Name: "rabbitmq", Protocol: "amqp", start: func(ctx context.Context, c *Cluster) error {
			return c.startRabbitMQ(ctx, rabbitMQ(tools["rabbitmq"]))
		}},
	}
}

// TurnstoneCluster returns a build of the broker as a cluster, which starts with balanced leaderships.
func TurnstoneCluster(name, program string) ClusterPeer {
	return TurnstoneNodes(name, program, ClusterSize)
}

// TurnstoneNodes is TurnstoneCluster with a number of nodes. A single node has no peer listener.
func TurnstoneNodes(name, program string, size int) ClusterPeer {
	return ClusterPeer{Name: name, Protocol: "amqp", start: func(ctx context.Context, c *Cluster) error {
		dir, err := os.MkdirTemp("", "bench-"+name+"-")
		if err != nil {
			return err
		}
		c.cleanups = append(c.cleanups, func() error { return os.RemoveAll(dir) })
		o := loopback.Options{Program: program, Dir: dir, Size: size, Standalone: size == 1, Schemes: []string{"amqp", "mqtt"}}
		if c.Fleet {
			if err := addFleet(&o); err != nil {
				return err
			}
		}
		if c.Turnstone, err = loopback.Start(ctx, o); err != nil {
			return err
		}
		c.cleanups = append(c.cleanups, func() error { c.Turnstone.Close(); return nil })
		for _, n := range c.Turnstone.Nodes {
			c.Nodes = append(c.Nodes, n)
		}
		if size == 1 {
			return nil
		}
		return c.Turnstone.AwaitBalanced(ctx)
	}}
}

// addFleet configures a fleet. It makes guest a real user, since the user of an access key ends the default access.
func addFleet(o *loopback.Options) error {
	text, err := fleet.Configure(o.Dir)
	if err != nil {
		return err
	}
	file := filepath.Join(o.Dir, "turnstone.yaml")
	o.Schemes, o.Args = append(o.Schemes, "iot"), []string{"--config", file, "--user", "guest:guest"}
	return os.WriteFile(file, []byte(text), 0o600)
}

// Start starts the cluster and waits until every node accepts connections.
func (p ClusterPeer) Start(ctx context.Context) (*Cluster, error) {
	c := &Cluster{ClusterPeer: p}
	if err := p.start(ctx, c); err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	return c, nil
}

// add starts one more node.
func (c *Cluster) add(ctx context.Context, p Peer) (*Broker, error) {
	b, err := p.Start(ctx)
	if err != nil {
		return nil, err
	}
	c.Nodes = append(c.Nodes, b)
	c.cleanups = append(c.cleanups, func() error { return b.stop(syscall.SIGKILL) }) // a graceful stop would move leaderships
	return b, nil
}

// startNATS starts servers whose names are their indexes, and which acknowledge after an fsync.
func (c *Cluster) startNATS(ctx context.Context, program string) error {
	routes, err := freeAddresses(ClusterSize)
	if err != nil {
		return err
	}
	for i, route := range routes {
		command := func(dir string, ports map[string]int) *exec.Cmd {
			file := filepath.Join(dir, "nats.conf")
			text := fmt.Sprintf("server_name: \"%d\"\nlisten: 127.0.0.1:%d\njetstream { store_dir: %q, sync_interval: always }\n"+
				"cluster { name: bench, listen: %s, routes: [nats://%s] }\n", i, ports["nats"], dir, route, strings.Join(routes, ", nats://"))
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				return exec.Command("false")
			}
			return exec.Command(program, "-c", file)
		}
		if _, err := c.add(ctx, Peer{Name: "nats", Protocols: []string{"nats"}, command: command}); err != nil {
			return err
		}
	}
	return nil
}

// Usages returns the CPU time and memory of each node.
func (c *Cluster) Usages() ([]Usage, error) {
	usages := make([]Usage, len(c.Nodes))
	for i, n := range c.Nodes {
		var alive bool
		if usages[i], alive = treeUsage(n.PID()); !alive {
			return nil, fmt.Errorf("node %d of %s has ended", i+1, c.Name)
		}
	}
	return usages, nil
}

// Usage returns the resource usage of all nodes together. Its peak is the highest peak of a node.
func (c *Cluster) Usage() (sum Usage, err error) {
	usages, err := c.Usages()
	if err != nil {
		return sum, err
	}
	for _, u := range usages {
		peak := max(sum.Peak, u.Peak)
		sum.add(u)
		sum.Peak = peak
	}
	sum.Written, err = writtenTo(os.TempDir())
	return sum, err
}

// ResetPeak begins a new measurement of the highest memory.
func (c *Cluster) ResetPeak() (err error) {
	for _, n := range c.Nodes {
		err = errors.Join(err, resetPeak(n.PID()))
	}
	return err
}

// Profile is Broker.Profile for all nodes together.
func (c *Cluster) Profile(file string) (stop func() error, err error) {
	var pids []string
	for _, n := range c.Nodes {
		pids = append(pids, strconv.Itoa(n.PID()))
	}
	return profile(file, pids...)
}

// Stop kills the nodes and removes their directories.
func (c *Cluster) Stop() (err error) {
	for _, cleanup := range slices.Backward(c.cleanups) {
		err = errors.Join(err, cleanup())
	}
	return err
}

// freeAddresses returns addresses on loopback at which nothing listens.
func freeAddresses(n int) (all []string, err error) {
	for range n {
		port, err := freePort()
		if err != nil {
			return nil, err
		}
		all = append(all, "127.0.0.1:"+strconv.Itoa(port))
	}
	return all, nil
}
