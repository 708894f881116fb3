package process

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"syscall"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// single is a broker of one process, without a peer listener.
type single struct {
	t       *testing.T
	cmd     *exec.Cmd
	args    []string
	ready   map[string]any // the attributes of the log line "ready"
	ended   chan struct{}
	digests digests.Directory
}

func startSingle(t *testing.T, schemes, args []string) *single {
	t.Helper()
	panics.Watch(t)
	s := &single{t: t, args: slices.Concat([]string{"serve", "--data", t.TempDir()}, logArgs)}
	for _, scheme := range schemes {
		s.args = append(s.args, "--listen", scheme+"://127.0.0.1:0")
	}
	s.args = append(s.args, args...)
	s.begin()
	t.Cleanup(func() {
		s.cmd.Process.Kill() //nolint:errcheck // it may have ended
		<-s.ended
	})
	return s
}

func (s *single) begin() {
	s.t.Helper()
	s.cmd = Command(s.args...)
	log, err := s.cmd.StderrPipe()
	Check(s.t, err)
	Check(s.t, s.cmd.Start())
	ready := make(chan map[string]any, 1)
	s.ended = make(chan struct{})
	cmd, ended := s.cmd, s.ended
	go func() { // ends with the process
		for lines := bufio.NewScanner(log); lines.Scan(); {
			if err := s.digests.CheckLine(lines.Bytes()); err != nil {
				s.t.Error(err)
			}
			var line map[string]any
			if json.Unmarshal(lines.Bytes(), &line) == nil && line["msg"] == "ready" {
				ready <- line
			}
			if line["level"] != "DEBUG" {
				fmt.Fprintln(s.t.Output(), lines.Text())
			}
		}
		cmd.Wait() //nolint:errcheck // how it ended is the test's business
		close(ended)
	}()
	s.ready = Receive(s.t, "the line ready", ready)
}

func (s *single) pid() int { return s.cmd.Process.Pid }

func (s *single) kill() {
	s.t.Helper()
	Check(s.t, s.cmd.Process.Kill())
	<-s.ended
}

func (s *single) stop(ctx context.Context) int {
	s.t.Helper()
	Check(s.t, s.cmd.Process.Signal(syscall.SIGTERM))
	select {
	case <-s.ended:
	case <-ctx.Done():
		s.t.Fatalf("the broker does not stop: %v", ctx.Err())
	}
	return s.cmd.ProcessState.ExitCode()
}

func (s *single) Address(scheme string) string {
	s.t.Helper()
	a, ok := s.ready[scheme].(string)
	if !ok {
		s.t.Fatalf("the line ready has no address of %s: %v", scheme, s.ready)
	}
	return a
}
