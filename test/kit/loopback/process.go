package loopback

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
)

const awaitTimeout = time.Minute

// Serve returns the command that runs a broker with the arguments of turnstone serve. Pass it to Run.
func Serve(program string, args ...string) *exec.Cmd {
	return exec.Command(program, append([]string{"serve"}, args...)...)
}

// A Watch has the options with which Run starts and observes a process. All fields are optional.
type Watch struct {
	Start    func(*exec.Cmd) error // replaces Cmd.Start, for example to enter a network namespace
	LogFile  string                // the process's output is appended to this file
	Interval time.Duration         // between the attempts of Await; 50 ms if zero
	// OnLine gets each line of the standard error stream, without the line break. Without OnLine the process writes to LogFile
	// directly, and never waits for the test.
	OnLine func(line []byte)
	OnExit func(state *os.ProcessState, lastLine string) // is called after the last line, and before Done is closed
}

// A Process is one run of a broker, or of a server beside it. Its methods are safe for concurrent use.
type Process struct {
	cmd       *exec.Cmd
	watch     Watch
	logStart  int64             // the offset of the process's first line in the log file
	addresses map[string]string // set before ready is closed
	ready     chan struct{}
	done      chan struct{}
	last      atomic.Value // a string
}

// Run starts a process, and does not wait for it. The caller must end the process.
func Run(cmd *exec.Cmd, w Watch) (*Process, error) {
	p := &Process{cmd: cmd, watch: w, ready: make(chan struct{}), done: make(chan struct{})}
	log, err := os.OpenFile(cmp.Or(w.LogFile, os.DevNull), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	var output io.Reader
	p.logStart, err = log.Seek(0, io.SeekEnd)
	if w.OnLine == nil {
		cmd.Stdout, cmd.Stderr = log, log
	} else if err == nil {
		output, err = cmd.StderrPipe()
	}
	if w.Start == nil {
		w.Start = (*exec.Cmd).Start
	}
	if err == nil {
		err = w.Start(cmd)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start %s: %w", cmd.Path, err), log.Close())
	}
	go func() { // ends with the process
		defer close(p.done)
		defer log.Close() //nolint:errcheck // no verdict depends on the end of the file
		if output != nil {
			p.follow(output, log)
		}
		cmd.Wait() //nolint:errcheck // ProcessState has the result
		if w.OnExit != nil {
			w.OnExit(cmd.ProcessState, p.LastLine())
		}
	}()
	return p, nil
}

// follow reads the output to its end.
func (p *Process) follow(output io.Reader, log io.Writer) {
	lines := bufio.NewScanner(output)
	for lines.Buffer(nil, math.MaxInt); lines.Scan(); {
		line := lines.Bytes()
		fmt.Fprintf(log, "%s\n", line)
		p.last.Store(string(line))
		p.watch.OnLine(line)
		var fields map[string]any
		if p.addresses != nil || json.Unmarshal(line, &fields) != nil || fields["msg"] != "ready" {
			continue
		}
		p.addresses = make(map[string]string)
		for scheme, address := range fields {
			p.addresses[scheme] = fmt.Sprint(address)
		}
		close(p.ready)
	}
}

// ErrEnded is the error of a wait that the end of the process has cut short.
var ErrEnded = errors.New("the process has ended")

// AwaitAddresses waits for the line "ready" of a broker that logs in JSON, and returns where it listens for each scheme. It needs Watch.OnLine.
func (p *Process) AwaitAddresses(timeout time.Duration) (map[string]string, error) {
	select {
	case <-p.ready:
		return p.addresses, nil
	case <-p.done:
		return nil, fmt.Errorf("%w with %v; its last line: %s", ErrEnded, p.State(), p.LastLine())
	case <-time.After(timeout):
		return nil, fmt.Errorf("the broker is not ready after %v; its last line: %s", timeout, p.LastLine())
	}
}

// Await repeats an attempt until it succeeds, the process ends or a minute is over.
func (p *Process) Await(ctx context.Context, what string, attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, awaitTimeout)
	defer cancel()
	err := poll.Within(awaitTimeout).Every(cmp.Or(p.watch.Interval, 50*time.Millisecond)).Retry(ctx, func() error {
		ended := p.Ended() // the last attempt begins after the end
		err := attempt(ctx)
		if err != nil && ended {
			return poll.Final(fmt.Errorf("%w with %v: %w", ErrEnded, p.State(), err))
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("wait for %s: %w", what, err)
	}
	return nil
}

// PID returns the id of the process.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Done returns a channel that is closed when the process has ended and its log is complete.
func (p *Process) Done() <-chan struct{} { return p.done }

// Ended reports whether the process has ended.
func (p *Process) Ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// State waits until the process has ended, and returns how it ended.
func (p *Process) State() *os.ProcessState {
	<-p.done
	return p.cmd.ProcessState
}

// LastLine returns the latest line that Watch.OnLine got.
func (p *Process) LastLine() string {
	line, _ := p.last.Load().(string)
	return line
}

// Log returns what has been written to Watch.LogFile since the process started.
func (p *Process) Log() (string, error) {
	log, err := os.ReadFile(p.watch.LogFile)
	if err != nil {
		return "", err
	}
	return string(log[p.logStart:]), nil
}

// Signal sends a signal. The error is os.ErrProcessDone if the process has ended.
func (p *Process) Signal(s syscall.Signal) error { return p.cmd.Process.Signal(s) }

// AwaitExit waits until the process has ended, and returns its exit code.
func (p *Process) AwaitExit(ctx context.Context) (int, error) {
	select {
	case <-p.done:
		return p.State().ExitCode(), nil
	case <-ctx.Done():
		return 0, fmt.Errorf("wait for the exit of process %d: %w", p.PID(), ctx.Err())
	}
}

// Stop sends a signal, and waits until the process has ended. After a timeout it kills the process, and reports false.
func (p *Process) Stop(s syscall.Signal, timeout time.Duration) (inTime bool) {
	p.Signal(s) //nolint:errcheck // it may have ended
	select {
	case <-p.done:
		return true
	case <-time.After(timeout):
		p.Kill()
		return false
	}
}

// Kill ends the process as a crash does, and waits until it has ended. It does nothing for a nil Process.
func (p *Process) Kill() {
	if p != nil {
		p.Signal(syscall.SIGKILL) //nolint:errcheck // it may have ended
		<-p.done
	}
}

// FreeAddresses returns an address of a host for each name. The addresses differ, and were unused a moment ago.
func FreeAddresses(host string, names ...string) (map[string]string, error) {
	addresses := make(map[string]string)
	for _, name := range names {
		l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if err != nil {
			return nil, fmt.Errorf("choose a port for %s: %w", name, err)
		}
		defer l.Close() //nolint:errcheck // open until all ports are chosen, so that they differ
		addresses[name] = l.Addr().String()
	}
	return addresses, nil
}

// Probe returns an error unless a server accepts TCP connections at an address.
func Probe(address string) error {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}
