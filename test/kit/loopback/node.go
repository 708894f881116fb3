package loopback

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
)

// A Node is a member of a cluster: a data directory, addresses that last across restarts, and at most one process.
// Live and Address are safe for concurrent use; the methods that start and end the process belong to one goroutine.
type Node struct {
	*Process // the latest
	Name     string

	options   Options
	args      []string
	addresses map[string]string // by scheme
	commands  io.Writer         // the standard input of the process
	live      atomic.Bool
}

func newNode(o Options, name, host string) (*Node, error) {
	schemes := slices.Concat(o.Schemes, []string{"http"})
	if !o.Standalone {
		schemes = append(schemes, "peer")
	}
	schemes = slices.Compact(slices.Sorted(slices.Values(schemes)))
	addresses, err := FreeAddresses(host, schemes...)
	if err != nil {
		return nil, err
	}
	n := &Node{Name: name, options: o, addresses: addresses, args: []string{"--data", filepath.Join(o.Dir, name)}}
	for _, scheme := range schemes {
		n.args = append(n.args, "--listen", scheme+"://"+addresses[scheme])
	}
	n.args = append(n.args, o.Args...)
	return n, nil
}

// Address returns where the node listens for a scheme.
func (n *Node) Address(scheme string) string { return n.addresses[scheme] }

// Live reports whether the node has become ready, and has not ended or got a signal since.
func (n *Node) Live() bool { return n.live.Load() }

// Start starts a process on the node's data directory, and does not wait for it.
func (n *Node) Start() (err error) {
	cmd := Serve(n.options.Program, n.args...)
	if n.options.Inject {
		cmd.Env = append(os.Environ(), "INJECT=disk "+filepath.Join(n.options.Dir, n.Name))
		if n.commands, err = cmd.StdinPipe(); err != nil {
			return err
		}
	}
	p, err := Run(cmd, Watch{LogFile: n.LogFile(), OnExit: func(*os.ProcessState, string) { n.live.Store(false) }})
	if err == nil {
		n.Process = p
	}
	return err
}

// Inject sends a command of package inject to the process. It needs Options.Inject.
func (n *Node) Inject(command string) error {
	_, err := fmt.Fprintln(n.commands, command)
	return err
}

// AwaitReady waits until the node serves clients.
func (n *Node) AwaitReady(ctx context.Context) error {
	err := n.Await(ctx, "the readiness of node "+n.Name, func(ctx context.Context) error { return n.call(ctx, http.MethodGet, "/readyz", nil, nil) })
	n.live.Store(err == nil)
	return err
}

// Signal sends a signal to the process. The node is not live again before the next AwaitReady.
func (n *Node) Signal(s syscall.Signal) error {
	n.live.Store(false)
	if err := n.Process.Signal(s); err != nil {
		return fmt.Errorf("signal node %s: %w", n.Name, err)
	}
	return nil
}

// Kill ends the process as a crash does, if there is one, and waits until it has ended.
func (n *Node) Kill() {
	n.live.Store(false)
	n.Process.Kill()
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
