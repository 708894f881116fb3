// Package process builds the broker and runs it for tests from outside, which know its command line and its ports. Tests of a
// protocol put clients beside it.
package process

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

// WaitTimeout bounds each wait of a test.
const WaitTimeout = 20 * time.Second

// Patience polls for a state that the broker does not announce.
var Patience = poll.Within(WaitTimeout)

var binary string

// Main builds the broker and runs the tests of a package: for TestMain.
func Main(m *testing.M) int {
	dir, err := os.MkdirTemp("", "turnstone-conformance-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a temporary directory
	if binary, err = loopback.Build(context.Background(), dir, ""); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

// Command returns a command of the broker's program.
func Command(args ...string) *exec.Cmd { return exec.Command(binary, args...) }

// logArgs make a broker log the digests of its shards.
var logArgs = []string{"--log-format", "json", "--log-level", "debug"}

// Process is a broker that runs: a single node, or with -conformance.cluster a Cluster.
type Process struct {
	*testing.T
	broker broker
}

// A broker is a single node or a Cluster. Its methods end the test if they fail.
type broker interface {
	Address(scheme string) string
	PID() int
	begin()
	kill()
	stop(context.Context) (exitCode int)
}

// Start runs a broker on a new data directory, with listeners of some schemes on ports of its choice, until the test ends.
// With -conformance.cluster the test becomes a parallel one, because it mostly waits for its cluster to form.
func Start(t *testing.T, schemes []string, args ...string) *Process {
	t.Helper()
	if *clustered {
		t.Parallel()
		return &Process{t, StartCluster(t, schemes, args...)}
	}
	return StartAlone(t, schemes, args...)
}

// StartAlone is Start for a broker that is always a single node, such as the peer of the broker under test.
func StartAlone(t *testing.T, schemes []string, args ...string) *Process {
	t.Helper()
	return &Process{t, startSingle(t, schemes, args)}
}

// OnOneNode confines the test to one random node of a cluster: later connections, Restart and Stop concern this node alone.
func (p *Process) OnOneNode(reason string) {
	if c, ok := p.broker.(*Cluster); ok {
		c.pin(reason)
	}
}

// Nodes returns the number of the broker's nodes.
func (p *Process) Nodes() int {
	if c, ok := p.broker.(*Cluster); ok {
		return len(c.Nodes)
	}
	return 1
}

// NodeAddresses returns where each node listens for a scheme.
func (p *Process) NodeAddresses(scheme string) (addresses []string) {
	c, ok := p.broker.(*Cluster)
	if !ok {
		return []string{p.Address(scheme)}
	}
	for _, n := range c.Nodes {
		addresses = append(addresses, n.Address(scheme))
	}
	return addresses
}

// PID returns the id of a process that serves clients.
func (p *Process) PID() int { return p.broker.PID() }

// Begin starts the broker after Stop, and waits until it is ready.
func (p *Process) Begin() {
	p.Helper()
	p.broker.begin()
}

// Restart kills all nodes of the broker as a crash does, and starts them again on the same data.
func (p *Process) Restart() {
	p.Helper()
	p.broker.kill()
	p.broker.begin()
}

// Stop asks the broker to end and returns its exit code; Begin starts it again on the same data.
func (p *Process) Stop() int {
	p.Helper()
	return p.broker.stop(p.Soon())
}

// Address returns where the broker listens for a scheme.
func (p *Process) Address(scheme string) string {
	p.Helper()
	return p.broker.Address(scheme)
}

// Soon returns a context that ends when a test has waited for too long.
func (p *Process) Soon() context.Context {
	ctx, cancel := context.WithTimeout(p.Context(), WaitTimeout)
	p.Cleanup(cancel)
	return ctx
}

// Must returns a value that cannot fail to be there.
func Must[V any](v V, err error) V {
	if err != nil {
		panic(err)
	}
	return v
}

// Check ends the test with an error.
func Check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Receive waits for a value.
func Receive[V any](t testing.TB, description string, from <-chan V) V {
	t.Helper()
	select {
	case v, ok := <-from:
		if !ok {
			t.Fatalf("%s: the channel was closed", description)
		}
		return v
	case <-time.After(WaitTimeout):
		t.Fatalf("%s did not come within %v", description, WaitTimeout)
	}
	panic("unreachable")
}
