package process

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"syscall"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

// single is a broker of one process, without a peer listener.
type single struct {
	*loopback.Process
	t         *testing.T
	args      []string
	addresses map[string]string // by scheme
	digests   digests.Directory
}

func startSingle(t *testing.T, schemes, args []string) *single {
	t.Helper()
	panics.Watch(t)
	s := &single{t: t, args: slices.Concat([]string{"--data", t.TempDir()}, logArgs)}
	for _, scheme := range schemes {
		s.args = append(s.args, "--listen", scheme+"://127.0.0.1:0")
	}
	s.args = append(s.args, args...)
	t.Cleanup(func() { s.Kill() })
	s.begin()
	return s
}

func (s *single) begin() {
	s.t.Helper()
	var err error
	s.Process, err = loopback.Run(loopback.Serve(binary, s.args...), loopback.Watch{OnLine: s.read})
	Check(s.t, err)
	s.addresses, err = s.AwaitAddresses(WaitTimeout)
	Check(s.t, err)
}

// read checks a line of the log, and shows it unless it is for debugging.
func (s *single) read(line []byte) {
	if err := s.digests.CheckLine(line); err != nil {
		s.t.Error(err)
	}
	if !bytes.Contains(line, []byte(`"level":"DEBUG"`)) {
		fmt.Fprintf(s.t.Output(), "%s\n", line)
	}
}

func (s *single) kill() {
	s.t.Helper()
	Check(s.t, s.Signal(syscall.SIGKILL)) // fails if the broker has ended by itself
	<-s.Done()
}

func (s *single) stop(ctx context.Context) int {
	s.t.Helper()
	Check(s.t, s.Signal(syscall.SIGTERM))
	code, err := s.AwaitExit(ctx)
	Check(s.t, err)
	return code
}

func (s *single) Address(scheme string) string {
	s.t.Helper()
	a, ok := s.addresses[scheme]
	if !ok {
		s.t.Fatalf("the line ready has no address of %s: %v", scheme, s.addresses)
	}
	return a
}
