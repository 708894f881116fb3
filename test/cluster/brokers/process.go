package brokers

import (
	"bufio"
	"cmp"
	"errors"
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
	cmd      *exec.Cmd
	commands io.Writer // for package inject
	stranger bool
	expected atomic.Int32
	killed   atomic.Bool   // SIGKILL is expected too
	ended    chan struct{} // closed when the log is complete
	logStart int64         // the offset of its first line in the node's log
}

func (p *process) expect(e expectation) { p.expected.Store(int32(e)) }

func (p *process) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

func (p *process) endedAsExpected() bool {
	status, expected := p.cmd.ProcessState.Sys().(syscall.WaitStatus), expectation(p.expected.Load())
	if status.Signaled() { // SIGTERM kills a process that has not installed its handler yet
		return p.killed.Load() && status.Signal() == syscall.SIGKILL || expected == mustStop && status.Signal() == syscall.SIGTERM
	}
	return expected == mayFail || expected == mustStop && status.ExitStatus() == 0
}

func (n *Node) command(l Launch) *exec.Cmd {
	c := n.cluster
	cmd := exec.Command(cmp.Or(n.version.Binary, c.options.Binary), "serve", "--config", n.configPath(), fmt.Sprint("--join=", !l.Founder))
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

func (n *Node) logPath() string { return n.cluster.path(n.Name + ".log") }

// Restart kills the node's process, if it has one, and starts another.
func (n *Node) Restart(l Launch) error {
	n.Kill()
	if err := n.configure(); err != nil {
		return err
	}
	log, err := os.OpenFile(n.logPath(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	p := &process{cmd: n.command(l), stranger: l.Stranger, ended: make(chan struct{})}
	if l.MayFail {
		p.expect(mayFail)
	}
	output, err := p.start(n, log)
	if err != nil {
		return errors.Join(fmt.Errorf("start %v: %w", n, err), log.Close())
	}
	n.process = p
	go n.watch(p, output, log) // ends with the process, for which Kill waits
	return nil
}

func (p *process) start(n *Node, log *os.File) (output io.Reader, err error) {
	if p.logStart, err = log.Seek(0, io.SeekEnd); err != nil {
		return nil, err
	}
	if p.commands, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if output, err = p.cmd.StderrPipe(); err != nil {
		return nil, err
	}
	return output, n.Host.Start(p.cmd)
}

// watch copies and checks the log of a process, and judges its end.
func (n *Node) watch(p *process, output io.Reader, log *os.File) {
	defer close(p.ended)
	defer log.Close() //nolint:errcheck // no verdict depends on the file
	const shown = 2000
	h, last, panicked := n.cluster.options.History, "", false
	var slow slowdown
	defer slow.end(h)
	for lines := bufio.NewReader(output); ; {
		line, err := lines.ReadString('\n')
		if err != nil {
			break
		}
		fmt.Fprint(log, line)
		last = strings.TrimSpace(line[:min(len(line), shown)])
		if !panicked && (strings.Contains(line, "panic") || strings.HasPrefix(line, "fatal error:")) {
			panicked = true
			h.Violate(history.Crashed, fmt.Sprintf("%v panicked at %v", n, h.Now()), last)
		}
		if strings.Contains(line, `"msg":"the broker is stuck`) {
			h.Violate(history.Stuck, fmt.Sprintf("%v at %v: %.200s", n, h.Now(), line), h.Waiting(n.Name, history.Never)...)
		}
		if slow.follow(h, line); p.stranger {
			continue
		}
		if err := n.cluster.digests.checkLine(n.Name, line); err != nil {
			h.Violate(history.Diverged, err.Error())
		}
	}
	p.cmd.Wait() //nolint:errcheck // the state has the exit code
	if !p.endedAsExpected() {
		h.Violate(history.Crashed, fmt.Sprintf("%v ended at %v: %v", n, h.Now(), p.cmd.ProcessState), last)
		n.cluster.options.OnCrash()
	}
}

// Log returns the log of the node's latest process.
func (n *Node) Log() (string, error) {
	log, err := os.ReadFile(n.logPath())
	if err != nil {
		return "", err
	}
	return string(log[n.process.logStart:]), nil
}

// signal and inject do nothing if the process has ended: watch has judged that.
func (n *Node) signal(s syscall.Signal) { n.process.cmd.Process.Signal(s) } //nolint:errcheck // see above
func (n *Node) inject(command ...any)   { fmt.Fprintln(n.process.commands, command...) }

// Kill ends the process by SIGKILL, if there is one.
func (n *Node) Kill() {
	if n.process == nil || n.process.hasEnded() {
		return
	}
	n.process.killed.Store(true)
	n.signal(syscall.SIGKILL)
	<-n.process.ended
}

// quit has the process write its goroutines to the log and end, if there is one.
func (n *Node) quit() {
	if n.process == nil || n.process.hasEnded() {
		return
	}
	n.process.expect(mayFail)
	n.signal(syscall.SIGQUIT)
	select {
	case <-n.process.ended:
	case <-time.After(dumpTimeout):
	}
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
	case <-n.process.ended:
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
