package brokers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/test/cluster/network"
	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

// The ports of each node. Clients reach them by the node's loopback device, on which the default user may log in.
const (
	AMQPPort       = 5672
	ServiceBusPort = 5300
	FleetPort      = 8443
	MQTTPort       = 1883
	adminPort      = 15672
	peerPort       = 25671
)

// User and Password log in the default user, and the administrator that the workload puts in its place.
const User, Password = "guest", "guest"

const diskBytes = 512 << 20

// configuration has small segments and a short log, so that seconds suffice for compactions and snapshots.
const configuration = `
dataDir: %q
listeners: ["peer://%s", "amqp://127.0.0.1:%d", "mqtt://127.0.0.1:%d", "http://127.0.0.1:%d"%s]
cluster: {name: %q, certificates: %q, maxLagBytes: 4194304}
storage: {segmentBytes: %d, shards: %d}
limits: {messageBytes: %d}
log: {format: json, level: debug}
`

// MessageBytes returns the limit for the size of a message, which is a quarter of a segment.
func (c *Cluster) MessageBytes() int {
	if c.options.LargeMessages {
		return 4 << 20
	}
	return 256 << 10
}

// A Node is a host with a disk, on which one broker runs at a time. Its exported fields may be used by any goroutine.
type Node struct {
	Name  string
	Host  *network.Host
	Admin *client.Client

	cluster *Cluster
	version Version
	disk    string // the mount point
	clock   time.Duration
	process *process // the latest; nil before the first
}

func newNode(c *Cluster, name string, host *network.Host) (*Node, error) {
	n := &Node{Name: name, Host: host, cluster: c, disk: c.path("disks/" + name)}
	if err := os.MkdirAll(n.disk, 0o700); err != nil {
		return nil, err
	}
	if err := host.Mount(n.disk, diskBytes); err != nil {
		return nil, err
	}
	// A kept connection would fail the first request to the next process.
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return host.Dial(ctx, adminPort) }}
	track := request.Tracker(func(what string) func() { return c.options.History.Ask(name, what) })
	var err error
	n.Admin, err = client.New(client.Options{
		URL: fmt.Sprintf("http://127.0.0.1:%d", adminPort), User: User, Password: Password,
		Wrap: func(http.RoundTripper) http.RoundTripper { return track.Transport(transport) },
	})
	return n, err
}

// configure writes the node's configuration.
func (n *Node) configure() error {
	c := n.cluster
	listener := fmt.Sprintf(`, "sb://127.0.0.1:%d", "iot://127.0.0.1:%d"`, ServiceBusPort, FleetPort)
	settings := "serviceBus: {emulatorKey: loopback}\n" + c.fleet + "  anonymous: always\n"
	text := fmt.Appendf(nil, configuration, n.dataDir(), n.peerAddress(), AMQPPort, MQTTPort, adminPort, listener, n.Name, c.path("certificates"),
		4*c.MessageBytes(), c.options.Shards, c.MessageBytes())
	return os.WriteFile(n.configPath(), append(text, settings...), 0o600)
}

func (n *Node) String() string      { return n.Name }
func (n *Node) peerAddress() string { return fmt.Sprintf("%s:%d", n.Host.Address, peerPort) }
func (n *Node) configPath() string  { return n.cluster.path(n.Name + ".yaml") }
func (n *Node) dataDir() string     { return filepath.Join(n.disk, "data") }

// A Version is a program that a node can run. The zero value is the present one.
type Version struct {
	Binary string // empty for that of the options
	Level  int    // the highest feature level that it reads, as an older version; zero for all
}

// Install sets the version of the node's later processes.
func (n *Node) Install(v Version) { n.version = v }

// A Launch describes an unusual start.
type Launch struct {
	Founder  bool // without --join
	Stranger bool // the node belongs to another cluster, so its digests are not compared
	MayFail  bool // it may end with an error
}

// Start starts the node unless it runs. Without data it waits to be added.
func (n *Node) Start() error {
	if n.process != nil && !n.process.Ended() {
		return nil
	}
	return n.Restart(Launch{})
}

// run runs a command of the program on the node's host.
func (n *Node) run(ctx context.Context, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, WaitTimeout)
	defer cancel()
	var output bytes.Buffer
	cmd := exec.CommandContext(ctx, n.cluster.options.Binary, args...)
	cmd.Stdout, cmd.Stderr = &output, &output
	err := n.Host.Start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		return fmt.Errorf("turnstone %s on %v: %w: %s", args[0], n, err, &output)
	}
	return nil
}

// ForceNewCluster makes the stopped node the only member of a new cluster.
func (n *Node) ForceNewCluster(ctx context.Context) error {
	n.cluster.digests.forget()
	n.cluster.Assume(n)
	return n.run(ctx, "force-new-cluster", "--data", n.dataDir(), "--accept-data-loss")
}

// Erase removes the data of a stopped node.
func (n *Node) Erase() error { return os.RemoveAll(n.Host.Path(n.dataDir())) }

// CopyDisk copies the data of a stopped or frozen node into a new directory.
func (n *Node) CopyDisk(to string) error { return os.CopyFS(to, os.DirFS(n.Host.Path(n.dataDir()))) }

// RestoreDisk replaces the data of a stopped node by a copy.
func (n *Node) RestoreDisk(from string) error {
	return errors.Join(n.Erase(), os.CopyFS(n.Host.Path(n.dataDir()), os.DirFS(from)))
}

// FillDisk shrinks the node's disk to the space in use.
func (n *Node) FillDisk(ctx context.Context) error {
	return Await(ctx, "fill a disk", func(context.Context) error { // the files may grow between the two calls
		var s unix.Statfs_t
		if err := unix.Statfs(n.Host.Path(n.disk), &s); err != nil {
			return err
		}
		return n.Host.Resize(n.disk, int64(s.Blocks-s.Bfree+1)*s.Bsize)
	})
}

// GrowDisk gives the node's disk its usual size.
func (n *Node) GrowDisk() error { return n.Host.Resize(n.disk, diskBytes) }
