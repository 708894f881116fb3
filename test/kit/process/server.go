package process

import (
	"context"
	"fmt"
	"os/exec"
	"testing"

	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

// Serve runs a server of another product until the test ends, and waits until it listens. The
// server's error stream goes to the test's output.
func Serve(t *testing.T, cmd *exec.Cmd, addresses ...string) *loopback.Process {
	t.Helper()
	p, err := loopback.Run(cmd, loopback.Watch{OnLine: func(line []byte) { fmt.Fprintf(t.Output(), "%s\n", line) }})
	Check(t, err)
	t.Cleanup(p.Kill)
	for _, address := range addresses {
		Check(t, p.Await(t.Context(), cmd.Path, func(context.Context) error { return loopback.Probe(address) }))
	}
	return p
}

// FreeAddresses returns an unused address on 127.0.0.1 for each name.
func FreeAddresses(t *testing.T, names ...string) map[string]string {
	t.Helper()
	addresses, err := loopback.FreeAddresses("127.0.0.1", names...)
	Check(t, err)
	return addresses
}
