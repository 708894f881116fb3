// Package loopback builds, starts, awaits and stops the broker's processes for all suites, as a user would: with the command line and the
// admin API. Build compiles the program, and Run starts one Process. Start forms a Cluster of such processes on this machine's loopback
// interface. The package kills, freezes and restarts processes, but leaves the network alone.
package loopback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"syscall"
)

// Options describe a cluster.
type Options struct {
	Program string   // the broker's binary
	Dir     string   // an empty directory for certificates, data and logs; the caller removes it
	Size    int      // number of members
	Schemes []string // listeners for clients; each node also has http and peer
	Args    []string // further arguments of turnstone serve
	// Standalone leaves out the peer listener, so that the only node is no member of a cluster. Size must be 1.
	Standalone bool
	// Inject lets the nodes and their disks take the commands of Node.Inject. Program must have the tag faults.
	Inject bool
	// User and Password are those of an administrator; guest if empty.
	User, Password string
}

// A Cluster is a set of broker processes that are members of one cluster.
type Cluster struct {
	Nodes   []*Node // named a, b, c and so on; the first is the founder
	options Options
}

// Start starts a cluster, and waits until its membership is settled and every node is ready.
func Start(ctx context.Context, o Options) (*Cluster, error) {
	o.User, o.Password = cmp.Or(o.User, "guest"), cmp.Or(o.Password, "guest")
	c := &Cluster{options: o}
	if err := c.form(ctx); err != nil {
		c.Close()
		for _, n := range c.Nodes {
			err = errors.Join(err, errors.New(n.LogTail()))
		}
		return nil, fmt.Errorf("start a cluster of %d: %w", o.Size, err)
	}
	return c, nil
}

func (c *Cluster) form(ctx context.Context) error {
	certificates := filepath.Join(c.options.Dir, "certificates")
	if out, err := exec.CommandContext(ctx, c.options.Program, "peer-certs", certificates).CombinedOutput(); err != nil {
		return fmt.Errorf("turnstone peer-certs: %w: %s", err, out)
	}
	// Each node has an address of its own, so that no other socket takes its ports while it is down.
	network := fmt.Sprintf("127.%d.%d", 1+rand.IntN(254), rand.IntN(256))
	for i := range c.options.Size {
		n, err := newNode(c.options, string(rune('a'+i)), fmt.Sprintf("%s.%d", network, i+1))
		if err != nil {
			return err
		}
		if !c.options.Standalone {
			n.args = append(n.args, "--name", n.Name, "--peer-certs", certificates)
		}
		if i > 0 {
			n.args = append(n.args, "--join")
		}
		c.Nodes = append(c.Nodes, n)
		if err := n.Start(); err != nil {
			return err
		}
	}
	if err := c.Nodes[0].AwaitReady(ctx); err != nil || c.options.Standalone {
		return err
	}
	if err := c.setMembers(ctx); err != nil {
		return err
	}
	return c.AwaitSettled(ctx)
}

// Restart stops all nodes in an orderly way, starts them again, and waits until they are ready and their leaderships balanced.
func (c *Cluster) Restart(ctx context.Context) error {
	for _, step := range []func(*Node) error{
		func(n *Node) error { return n.Signal(syscall.SIGTERM) },
		func(n *Node) error { _, err := n.AwaitExit(ctx); return err },
		(*Node).Start,
		func(n *Node) error { return n.AwaitReady(ctx) },
	} {
		for _, n := range c.Nodes {
			if err := step(n); err != nil {
				return err
			}
		}
	}
	if c.options.Standalone {
		return nil
	}
	return c.AwaitBalanced(ctx)
}

// Close kills the processes and waits until they have ended.
func (c *Cluster) Close() {
	for _, n := range c.Nodes {
		n.Kill()
	}
}
