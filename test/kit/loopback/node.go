package loopback

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
)

// A Node is a member of a cluster: a data directory, addresses that last across restarts, and at most one process.
// Live and Address are safe for concurrent use; the methods that start and end the process belong to one goroutine.
type Node struct {
	Name string

	options   Options
	args      []string
	addresses map[string]string // by scheme

	cmd   *exec.Cmd     // the latest process
	ended chan struct{} // closed when cmd has ended
	live  atomic.Bool
}

func newNode(o Options, name, host string) (*Node, error) {
	n := &Node{Name: name, options: o, addresses: make(map[string]string)}
	n.args = []string{"serve", "--data", filepath.Join(o.Dir, name)}
	schemes := slices.Concat(o.Schemes, []string{"http"})
	if !o.Standalone {
		schemes = append(schemes, "peer")
	}
	for _, scheme := range slices.Compact(slices.Sorted(slices.Values(schemes))) {
		l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if err != nil {
			return nil, fmt.Errorf("choose a port of node %s: %w", name, err)
		}
		defer l.Close() //nolint:errcheck // open until all ports are chosen, so that they differ
		n.addresses[scheme] = l.Addr().String()
		n.args = append(n.args, "--listen", scheme+"://"+l.Addr().String())
	}
	n.args = append(n.args, o.Args...)
	return n, nil
}

// Address returns where the node listens for a scheme.
func (n *Node) Address(scheme string) string { return n.addresses[scheme] }

// PID returns the id of the node's latest process.
func (n *Node) PID() int { return n.cmd.Process.Pid }

// Live reports whether the node has become ready, and has not ended or got a signal since.
func (n *Node) Live() bool { return n.live.Load() }

// Start starts a process on the node's data directory, and does not wait for it.
func (n *Node) Start() error {
	log, err := os.OpenFile(n.LogFile(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() //nolint:errcheck // the process has its own descriptor
	cmd, ended := exec.Command(n.options.Program, n.args...), make(chan struct{})
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start node %s: %w", n.Name, err)
	}
	n.cmd, n.ended = cmd, ended
	go func() { // ends with the process
		cmd.Wait() //nolint:errcheck // AwaitExit returns the exit code
		n.live.Store(false)
		close(ended)
	}()
	return nil
}

// AwaitReady waits until the node serves clients.
func (n *Node) AwaitReady(ctx context.Context) error {
	err := n.await(ctx, "readiness", func(ctx context.Context) error { return n.call(ctx, http.MethodGet, "/readyz", nil, nil) })
	n.live.Store(err == nil)
	return err
}

// Ended reports whether the node's latest process has ended.
func (n *Node) Ended() bool {
	select {
	case <-n.ended:
		return true
	default:
		return false
	}
}

// Signal sends a signal to the process. The node is not live again before the next AwaitReady.
func (n *Node) Signal(s syscall.Signal) error {
	n.live.Store(false)
	if err := n.cmd.Process.Signal(s); err != nil {
		return fmt.Errorf("signal node %s: %w", n.Name, err)
	}
	return nil
}

// AwaitExit waits until the process has ended, and returns its exit code.
func (n *Node) AwaitExit(ctx context.Context) (int, error) {
	select {
	case <-n.ended:
		return n.cmd.ProcessState.ExitCode(), nil
	case <-ctx.Done():
		return 0, fmt.Errorf("wait for the exit of node %s: %w", n.Name, ctx.Err())
	}
}

// Kill ends the process as a crash does, if there is one, and waits until it has ended.
func (n *Node) Kill() {
	if n.cmd == nil {
		return
	}
	if err := n.Signal(syscall.SIGKILL); err == nil || errors.Is(err, os.ErrProcessDone) {
		<-n.ended
	}
}

// LogFile returns the path of the file with the output of all processes of the node.
func (n *Node) LogFile() string { return filepath.Join(n.options.Dir, n.Name+".log") }

// maxTailLines bounds the lines that LogTail returns.
const maxTailLines = 60

// LogTail returns the end of the node's log without its debug lines, for the report of a failure.
func (n *Node) LogTail() string {
	text, err := os.ReadFile(n.LogFile())
	if err != nil {
		return fmt.Sprintf("log of node %s: %v", n.Name, err)
	}
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(string(text))), func(line string) bool {
		return strings.Contains(line, `"level":"DEBUG"`)
	})
	end := len(lines)
	// The first lines of a panic name its cause, and the stacks after them are long.
	if i := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "panic: ") }); i >= 0 {
		end = min(end, i+maxTailLines/2)
	}
	return fmt.Sprintf("log of node %s:\n%s", n.Name, strings.Join(lines[max(0, end-maxTailLines):end], ""))
}
