// Package scenario runs client programs against Turnstone or against the broker that it stands in for, so that both must pass the
// same scenarios. The suites of OpenWire and STOMP call it.
//
// A program finds the brokers' addresses in the variables OPENWIRE, STOMP, STOMPWS and AMQP. PEER is set if the broker is not
// Turnstone, and SHORT if slow scenarios are left out. The program's first line has the names of its scenarios or flows.
package scenario

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

const (
	maxRunning      = 8               // scenarios of one program
	scenarioTimeout = 2 * time.Minute // programs have shorter deadlines, except where a library blocks
)

// JavaFlags make a short-lived JVM use less processor time.
var JavaFlags = []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"}

// Main runs the tests of a package, and builds Turnstone if they start it: for TestMain.
func Main(m *testing.M) int {
	flag.Parse()
	if *peer || *running != "" {
		return m.Run()
	}
	return process.Main(m)
}

// Needs skips a test unless some files exist.
func Needs(t *testing.T, files ...string) {
	t.Helper()
	for _, file := range files {
		if _, err := os.Stat(file); err != nil {
			t.Skipf("%s is not installed: hack/test installs it", file)
		}
	}
}

// spawn starts a command in a process group of its own, which ends with the test or when kill is called.
func spawn(t *testing.T, cmd *exec.Cmd) (kill func()) {
	t.Helper()
	cmd.SysProcAttr, cmd.WaitDelay = &syscall.SysProcAttr{Setpgid: true}, time.Second
	process.Check(t, cmd.Start())
	kill = sync.OnceFunc(func() {
		syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) //nolint:errcheck // it may have ended
		cmd.Wait()                                      //nolint:errcheck // it was killed
	})
	t.Cleanup(kill)
	return kill
}

// A program is a client that runs until its input is closed.
type program struct {
	names []string
	input io.Writer
	ended chan struct{} // closed at the end of the output
}

// start runs a program until the test ends. It passes each line but the first to onLine, split after the first word.
func (b *Broker) start(t *testing.T, command []string, onLine func(name, rest string)) *program {
	t.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env, cmd.Stderr = b.environment(), t.Output()
	input, lines := process.Must(cmd.StdinPipe()), bufio.NewScanner(process.Must(cmd.StdoutPipe()))
	kill := spawn(t, cmd)
	p := &program{input: input, ended: make(chan struct{})}
	stuck := time.AfterFunc(scenarioTimeout, kill)
	if started := lines.Scan(); !stuck.Stop() || !started {
		t.Fatalf("%v does not start", command)
	}
	p.names = strings.Fields(lines.Text())
	go func() { // ends with the program
		defer close(p.ended)
		for lines.Scan() {
			name, rest, _ := strings.Cut(lines.Text(), " ")
			onLine(name, rest)
		}
	}()
	t.Cleanup(func() {
		input.Close() // the program ends its own children, such as a browser
		defer time.AfterFunc(process.WaitTimeout, kill).Stop()
		<-p.ended
	})
	return p
}

// Run runs each scenario of a program as a subtest, several at a time. The program starts a scenario when it reads a line with its
// name. It then prints "NAME ok", or the name and the failure with tabs for line breaks.
func (b *Broker) Run(t *testing.T, command ...string) {
	t.Helper()
	var results sync.Map // by name, a channel with room for the one result
	p := b.start(t, command, func(name, result string) {
		if c, ok := results.LoadAndDelete(name); ok {
			c.(chan string) <- result
		}
	})
	run := func(t *testing.T, name string) {
		result := make(chan string, 1)
		results.Store(name, result)
		_, err := fmt.Fprintln(p.input, name)
		process.Check(t, err)
		select {
		case r := <-result:
			if r != "ok" {
				t.Error(strings.ReplaceAll(r, "\t", "\n"))
			}
		case <-p.ended:
			t.Error("the program has ended")
		case <-time.After(scenarioTimeout):
			t.Errorf("no result within %v", scenarioTimeout)
		}
	}
	var subtests sync.WaitGroup
	slots := make(chan struct{}, maxRunning)
	for _, name := range p.names {
		slots <- struct{}{}
		subtests.Go(func() { // ends with the subtest
			defer func() { <-slots }()
			t.Run(name, func(t *testing.T) { run(t, name) })
		})
	}
	subtests.Wait()
}
