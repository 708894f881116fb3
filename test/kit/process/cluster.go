package process

import (
	"bytes"
	"context"
	"flag"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

var (
	clustered = flag.Bool("conformance.cluster", false, "test a cluster of three, with each connection to a random node")
	nodeSeed  = flag.Uint64("conformance.seed", seed.First(), "seed of the choice of nodes")
)

// Clustered reports whether tests get a Cluster.
func Clustered() bool { return *clustered }

// clusterSize is the number of nodes of a Cluster.
const clusterSize = 3

// A Cluster is a cluster of three nodes behind a load balancer.
type Cluster struct {
	*loopback.Cluster
	t         *testing.T
	random    *rand.Rand
	addresses map[string]string // of the balancer, by scheme
	stopped   bool              // the test has stopped the nodes that serve it
	pinned    *loopback.Node    // gets all connections; nil if the balancer chooses
}

// StartCluster runs a cluster with listeners of some schemes and http, until the test ends. Every node leads groups.
func StartCluster(t *testing.T, schemes []string, args ...string) *Cluster {
	t.Helper()
	panics.Watch(t)
	o := loopback.Options{Program: binary, Dir: t.TempDir(), Size: clusterSize, Schemes: schemes, Args: slices.Concat(logArgs, withFewShards(t, args))}
	if i := slices.Index(args, "--user"); i >= 0 {
		o.User, o.Password, _ = strings.Cut(args[i+1], ":")
	}
	nodes, err := loopback.Start(t.Context(), o)
	Check(t, err)
	c := &Cluster{Cluster: nodes, t: t, random: randomOf(t), addresses: make(map[string]string)}
	t.Cleanup(c.close)
	Check(t, c.AwaitBalanced(t.Context()))
	b := newBalancer(t, c.Nodes, rand.New(rand.NewPCG(c.random.Uint64(), 0)))
	for _, scheme := range slices.Concat(schemes, []string{"http"}) {
		c.addresses[scheme] = b.listen(scheme)
	}
	return c
}

// fewShards gives each node two groups to lead. The time that a cluster takes to form grows with their number.
const fewShards = "storage:\n  shards: 5\n"

// withFewShards appends fewShards to the configuration file that args name. It adds a file if they name none.
func withFewShards(t *testing.T, args []string) []string {
	if !slices.Contains(args, "--config") {
		args = slices.Concat(args, []string{"--config", filepath.Join(t.TempDir(), "turnstone.yaml")})
	}
	file := Must(os.OpenFile(args[slices.Index(args, "--config")+1], os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600))
	Must(file.WriteString(fewShards))
	Check(t, file.Close())
	return args
}

// randomOf returns a generator that depends on the seed and the test's name alone.
func randomOf(t *testing.T) *rand.Rand {
	t.Logf("-conformance.seed=%d", *nodeSeed)
	name := fnv.New64()
	name.Write([]byte(t.Name()))
	return rand.New(rand.NewPCG(*nodeSeed, name.Sum64()))
}

// close ends the cluster. It fails the test if a node has ended by itself, or if replicas have logged different digests.
func (c *Cluster) close() {
	for _, n := range c.Nodes {
		if n.Ended() && (!c.stopped || !slices.Contains(c.serving(), n)) {
			c.t.Errorf("node %s has ended before the test", n.Name)
		}
	}
	c.Close()
	var all digests.Directory
	for _, n := range c.Nodes {
		for line := range bytes.Lines(Must(os.ReadFile(n.LogFile()))) {
			if err := all.CheckLine(line); err != nil {
				c.t.Errorf("node %s: %v", n.Name, err)
			}
		}
	}
	if c.t.Failed() {
		for _, n := range c.Nodes {
			c.t.Log(n.LogTail())
		}
	}
}

// Address returns where clients connect for a scheme.
func (c *Cluster) Address(scheme string) string {
	if c.pinned != nil {
		return c.pinned.Address(scheme)
	}
	return c.addresses[scheme]
}

// pin directs all later connections to one random node.
func (c *Cluster) pin(reason string) {
	c.pinned = c.Nodes[c.random.IntN(len(c.Nodes))]
	c.t.Logf("all clients use node %s: %s", c.pinned.Name, reason)
}

// serving returns the nodes that get connections.
func (c *Cluster) serving() []*loopback.Node {
	if c.pinned != nil {
		return []*loopback.Node{c.pinned}
	}
	return c.Nodes
}

// PID returns the id of a process that serves clients.
func (c *Cluster) PID() int { return c.serving()[0].PID() }

func (c *Cluster) begin() {
	c.t.Helper()
	c.stopped = false
	for _, n := range c.serving() {
		Check(c.t, n.Start())
	}
	Check(c.t, c.AwaitSettled(c.t.Context()))
}

func (c *Cluster) kill() {
	for _, n := range c.serving() {
		n.Kill()
	}
}

func (c *Cluster) stop(ctx context.Context) int {
	c.t.Helper()
	c.stopped = true
	for _, n := range c.serving() {
		Check(c.t, n.Signal(syscall.SIGTERM))
	}
	for _, n := range c.serving() {
		code, err := n.AwaitExit(ctx)
		Check(c.t, err)
		if code != 0 {
			return code
		}
	}
	return 0
}
