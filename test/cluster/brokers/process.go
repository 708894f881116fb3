package brokers

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

// An expectation says how a process may end. Any other end is a violation, and so is a panic.
type expectation int32

const (
	mustRun  expectation = iota
	mustStop             // with the exit code 0
	mayFail              // with any exit code
)

// A process is one run of the broker.
type process struct {
	*loopback.Process
	commands io.Writer // for package inject
	stranger bool
	expected atomic.Int32
	killed   atomic.Bool // SIGKILL is expected too
	panicked bool        // owned by the goroutine that reads the log
	slow     slowdown    // the same
}

func (p *process) expect(e expectation) { p.expected.Store(int32(e)) }

func (p *process) endedAsExpected(state *os.ProcessState) bool {
	status, expected := state.Sys().(syscall.WaitStatus), expectation(p.expected.Load())
	if status.Signaled() { // SIGTERM kills a process that has not installed its handler yet
		return p.killed.Load() && status.Signal() == syscall.SIGKILL || expected == mustStop && status.Signal() == syscall.SIGTERM
	}
	return expected == mayFail || expected == mustStop && status.ExitStatus() == 0
}

func (n *Node) command(l Launch) *exec.Cmd {
	c := n.cluster
	cmd := loopback.Serve(cmp.Or(n.version.Binary, c.options.Binary), "--config", n.configPath(), fmt.Sprint("--join=", !l.Founder))
	injected := []string{"disk " + n.dataDir(), fmt.Sprint("clock ", n.clock)}
	if n.version.Level != 0 {
		injected = append(injected, fmt.Sprint("level ", n.version.Level))
	}
	if c.options.InjectedBug != "" {
		injected = append(injected, "control "+c.options.InjectedBug)
	}
	cmd.Env = []string{"INJECT=" + strings.Join(injected, ";"), panics.Environment()}
	return cmd
}

// Restart kills the node's process, if it has one, and starts another.
func (n *Node) Restart(l Launch) error {
	n.Kill()
	if err := n.configure(); err != nil {
		return err
	}
	p, cmd := &process{stranger: l.Stranger}, n.command(l)
	if l.MayFail {
		p.expect(mayFail)
	}
	var err error
	if p.commands, err = cmd.StdinPipe(); err != nil {
		return err
	}
	p.Process, err = loopback.Run(cmd, loopback.Watch{
		Start: n.Host.Start, LogFile: n.cluster.path(n.Name + ".log"),
		OnLine: func(line []byte) { n.judgeLine(p, string(line)) },
		OnExit: func(state *os.ProcessState, last string) { n.judgeExit(p, state, last) },
	})
	if err != nil {
		return fmt.Errorf("start %v: %w", n, err)
	}
	n.process = p
	return nil
}

// judgeLine checks a line in the log of a process.
func (n *Node) judgeLine(p *process, line string) {
	h := n.cluster.options.History
	if !p.panicked && (strings.Contains(line, "panic") || strings.HasPrefix(line, "fatal error:")) {
		p.panicked = true
		h.Violate(history.Crashed, fmt.Sprintf("%v panicked at %v", n, h.Now()), fmt.Sprintf("%.2000s", line))
	}
	if strings.Contains(line, `"msg":"the broker is stuck`) {
		h.Violate(history.Stuck, fmt.Sprintf("%v at %v: %.200s", n, h.Now(), line), h.Waiting(n.Name, history.Never)...)
	}
	p.slow.follow(h, line)
	if p.stranger {
		return
	}
	if err := n.cluster.digests.checkLine(n.Name, line); err != nil {
		h.Violate(history.Diverged, err.Error())
	}
}

// judgeExit checks how a process has ended.
func (n *Node) judgeExit(p *process, state *os.ProcessState, lastLine string) {
	h := n.cluster.options.History
	defer p.slow.end(h)
	if !p.endedAsExpected(state) {
		h.Violate(history.Crashed, fmt.Sprintf("%v ended at %v: %v", n, h.Now(), state), fmt.Sprintf("%.2000s", lastLine))
		n.cluster.options.OnCrash()
	}
}

// Log returns the log of the node's latest process.
func (n *Node) Log() (string, error) { return n.process.Log() }

// signal and inject do nothing if the process has ended: judgeExit has judged that.
func (n *Node) signal(s syscall.Signal) { n.process.Signal(s) } //nolint:errcheck // see above
func (n *Node) inject(command ...any)   { fmt.Fprintln(n.process.commands, command...) }

// Kill ends the process by SIGKILL, if there is one.
func (n *Node) Kill() {
	if n.process == nil || n.process.Ended() {
		return
	}
	n.process.killed.Store(true)
	n.process.Kill()
}

// quit has the process write its goroutines to the log and end, if there is one.
func (n *Node) quit() {
	if n.process == nil || n.process.Ended() {
		return
	}
	n.process.expect(mayFail)
	n.process.killed.Store(true)
	n.process.Stop(syscall.SIGQUIT, dumpTimeout)
}

// Terminate sends SIGTERM.
func (n *Node) Terminate() {
	n.process.expect(mustStop)
	n.signal(syscall.SIGTERM)
}

// CutPower has the process discard a part of its writes that are not synced, and kill itself.
func (n *Node) CutPower(seed uint64) {
	n.process.killed.Store(true)
	n.inject("power-loss", seed)
}

// AwaitExit waits until the process has ended.
func (n *Node) AwaitExit() error {
	select {
	case <-n.process.Done():
		return nil
	case <-time.After(WaitTimeout):
		return fmt.Errorf("%v does not end within %v", n, WaitTimeout)
	}
}

// Freeze sends SIGSTOP.
func (n *Node) Freeze() { n.signal(syscall.SIGSTOP) }

// Thaw sends SIGCONT.
func (n *Node) Thaw() { n.signal(syscall.SIGCONT) }

// HangDisk blocks the writes and syncs of the process until ResumeDisk.
func (n *Node) HangDisk() { n.inject("hang") }

// ResumeDisk ends HangDisk.
func (n *Node) ResumeDisk() { n.inject("resume") }

// SlowDisk adds a time to each sync of the node's disk. Zero makes it fast again.
func (n *Node) SlowDisk(delay time.Duration) { n.inject("slow", delay) }

// ExpectFailure allows the process to end with an error.
func (n *Node) ExpectFailure() { n.process.expect(mayFail) }

// SetClock sets the offset of the node's wall clock, also for later processes.
func (n *Node) SetClock(offset time.Duration) {
	n.clock = offset
	n.inject("clock", offset)
}
