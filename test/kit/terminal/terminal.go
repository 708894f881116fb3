//go:build linux

// Package terminal runs the commands of a page of the manual as its reader would. The tests of the README and of the pages in docs/start
// call it.
package terminal

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/must"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// A Command is one command of a block of the language sh.
type Command struct {
	Text   string
	Prints string // the text of its comment `# prints "…"`
}

var (
	block  = regexp.MustCompile("(?s)```sh\n(.*?)```")
	prints = regexp.MustCompile(`# prints "(.*)"`)
)

// Commands returns the commands in Markdown text, in order.
func Commands(text string) []Command {
	var commands []Command
	for _, b := range block.FindAllStringSubmatch(text, -1) {
		for line := range strings.Lines(strings.ReplaceAll(strings.TrimSpace(b[1]), "\\\n", "")) {
			c := Command{Text: strings.TrimSpace(line)}
			if m := prints.FindStringSubmatch(line); m != nil {
				c.Prints = m[1]
			}
			commands = append(commands, c)
		}
	}
	return commands
}

// IsolateNetwork gives the processes that the calling goroutine starts a new network namespace, in which the broker's default ports are
// free. It skips the test without root.
func IsolateNetwork(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root, who may make a network namespace")
	}
	runtime.LockOSThread() // for ever, so that the thread ends with the test's goroutine
	process.Check(t, syscall.Unshare(syscall.CLONE_NEWNET))
	process.Check(t, exec.CommandContext(t.Context(), "ip", "link", "set", "lo", "up").Run())
}

// A User types commands into shells.
type User struct {
	Dir   string
	Env   []string
	Enter []string // a program with its arguments that starts each shell in a container; empty for this machine
}

// Run runs the commands in order, and checks their exit codes and their output. "turnstone serve" and "turnstone sub" get a terminal of
// their own, and the next command waits until they are ready. A broker is stopped by Ctrl-C before the next one starts, and at the end.
func (u User) Run(t *testing.T, commands []Command) {
	t.Helper()
	var broker *job
	var subscribers []*job
	for _, c := range commands {
		switch {
		case strings.HasPrefix(c.Text, "turnstone serve"):
			broker.interrupt(t)
			broker = u.start(t, c)
			broker.await(t, "msg=ready")
		case strings.HasPrefix(c.Text, "turnstone sub"):
			subscriber := u.start(t, c)
			subscriber.await(t, "subscribed to")
			subscribers = append(subscribers, subscriber)
		default:
			u.start(t, c).finish(t)
		}
	}
	for _, s := range subscribers {
		s.await(t, s.Prints)
		s.finish(t)
	}
	broker.interrupt(t)
}

// A job is a command that has started.
type job struct {
	Command
	shell  *exec.Cmd
	output string // the file
}

func (u User) start(t *testing.T, c Command) *job {
	t.Helper()
	t.Log(c.Text)
	output := must.Get(os.Create(filepath.Join(t.TempDir(), "output")))
	defer output.Close() //nolint:errcheck // the shell has its own descriptor

	args := append(slices.Clone(u.Enter), "bash", "-c", c.Text)
	shell := exec.CommandContext(t.Context(), args[0], args[1:]...) //nolint:gosec // a command of the manual
	shell.Dir, shell.Env = u.Dir, u.Env
	shell.Stdout, shell.Stderr = output, output
	process.Check(t, shell.Start())
	return &job{Command: c, shell: shell, output: output.Name()}
}

func (j *job) printed(t *testing.T) string { return string(testfile.Read(t, j.output)) }

func (j *job) await(t *testing.T, text string) {
	t.Helper()
	if !process.Patience.Holds(func() bool { return strings.Contains(j.printed(t), text) }) {
		t.Fatalf("%s does not print %q, but:\n%s", j.Text, text, j.printed(t))
	}
}

func (j *job) finish(t *testing.T) {
	t.Helper()
	if err := j.shell.Wait(); err != nil {
		t.Fatalf("%s: %v\n%s", j.Text, err, j.printed(t))
	}
	if printed := j.printed(t); !strings.Contains(printed, j.Prints) {
		t.Fatalf("%s printed:\n%s", j.Text, printed)
	}
}

// interrupt is Ctrl-C. It does nothing without a job.
func (j *job) interrupt(t *testing.T) {
	t.Helper()
	if j == nil {
		return
	}
	process.Check(t, j.shell.Process.Signal(os.Interrupt))
	j.finish(t)
}
