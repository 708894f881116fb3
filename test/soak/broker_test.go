package soak

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

// startTimeout is how long a broker may take to recover its data and to listen.
const startTimeout = 15 * time.Second

// ending is how a life of the broker ends.
type ending string

const (
	killed    ending = "kill"
	stopped   ending = "term"
	powerLoss ending = "power" // unsynced writes may be lost; see serveOnCrashDisk
)

// broker is the program under test with its data directory. One goroutine starts and ends it.
type broker struct {
	program string // path
	dir     string // has the data, the configuration, the log, and a copy of the data as the last start found it
	life    *life  // nil while no process runs
	lives   int
	faults  *faults
	digests digests.Directory
}

// life is one process of the broker, from its start to its end, as clients see it.
type life struct {
	number    int
	ending    ending
	cmd       *exec.Cmd
	addresses map[string]string // by scheme
	admin     *client.Client
	requests  requests
	track     request.Tracker // every call of a client that waits for the broker goes through it
	// over is set before the process gets its signal: an error of a client before that is a fault of the broker.
	over  atomic.Bool
	since atomic.Pointer[time.Time] // when over was set
	ended chan struct{}             // closed when the process has ended
	last  atomic.Value              // the last line of the log, a string

	crashed bool // it ended by itself; set before ended is closed
}

// configure writes the configuration file.
func (b *broker) configure(shards int) error {
	cert, key, err := certificate(b.dir)
	if err != nil {
		return err
	}
	config := map[string]any{
		"dataDir":    b.data(),
		"listeners":  []string{"mqtt://127.0.0.1:0", "mqtts://127.0.0.1:0", "ws://127.0.0.1:0", "wss://127.0.0.1:0", "amqp://127.0.0.1:0", "amqps://127.0.0.1:0", "sb://127.0.0.1:0", "iot://127.0.0.1:0", "http://127.0.0.1:0"},
		"tls":        map[string]any{"certFile": cert, "keyFile": key},
		"auth":       map[string]any{"anonymous": "always"}, // also when there are users
		"log":        map[string]any{"format": "json", "level": "debug"},
		"storage":    map[string]any{"segmentBytes": 1 << 20, "shards": shards},
		"limits":     map[string]any{"messageBytes": 256 << 10},
		"mqtt":       map[string]any{"sysIntervalSeconds": -1},
		"serviceBus": map[string]any{"emulatorKey": "loopback"},
		"fleets":     []any{map[string]any{"virtualHost": "/", "dialect": "aws-iot"}},
	}
	text, err := json.MarshalIndent(config, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(b.file("broker.yaml"), text, 0o600)
}

func (b *broker) file(name string) string { return filepath.Join(b.dir, name) }
func (b *broker) data() string            { return b.file("data") }

// errEnded is the error of a process that ended by itself, which is among the faults already.
var errEnded = errors.New("the process has ended")

// start starts a process and waits until it is ready. It returns an error when the data cannot be recovered in time.
func (b *broker) start(how ending) error {
	if err := b.keepCopy(); err != nil {
		return err
	}
	l, ready, err := b.launch(how)
	if err != nil {
		return err
	}
	began := time.Now()
	select {
	case l.addresses = <-ready:
	case <-l.ended:
		return errEnded
	case <-time.After(startTimeout):
		return fmt.Errorf("the broker is not ready after %v; its last line: %s", startTimeout, l.last.Load())
	}
	if took := time.Since(began); took > startTimeout/3 {
		b.faults.note("start %d took %v", l.number, took.Round(time.Millisecond))
	}
	l.admin, err = client.New(client.Options{URL: "http://" + l.addresses["http"], User: "guest", Password: "guest", Wrap: l.track.Transport})
	return err
}

// startAndKill starts a process and kills it after so long, ready or not.
func (b *broker) startAndKill(after time.Duration) error {
	l, _, err := b.launch(killed)
	if err != nil {
		return err
	}
	select {
	case <-l.ended:
		return errEnded
	case <-time.After(after):
	}
	return b.end()
}

// launch starts a process that is to end in some way.
func (b *broker) launch(how ending) (l *life, ready <-chan map[string]string, err error) {
	log, err := os.OpenFile(b.file("log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, nil, err
	}
	b.lives++
	l = &life{number: b.lives, ending: how, ended: make(chan struct{})}
	l.last.Store("")
	l.track = func(name string) func() { return l.requests.begin(name, func() { b.unanswered(l) }) }
	l.cmd = exec.Command(b.program, "serve", "--config", b.file("broker.yaml"))
	if how == powerLoss {
		l.cmd = exec.Command(os.Args[0], "-soak.power-config="+b.file("broker.yaml"), fmt.Sprint("-soak.power-seed=", b.lives))
	}
	out, err := l.cmd.StderrPipe()
	if err != nil {
		return nil, nil, err
	}
	if err := l.cmd.Start(); err != nil {
		return nil, nil, err
	}
	b.life = l
	addresses := make(chan map[string]string, 1)
	go func() { // ends with the process
		defer close(l.ended)
		defer log.Close() //nolint:errcheck // an incomplete log is no fault of the broker
		fmt.Fprintf(log, "{\"life\":%d,\"ending\":%q}\n", l.number, how)
		lines := bufio.NewScanner(out)
		for lines.Buffer(nil, 16<<20); lines.Scan(); {
			log.Write(append(lines.Bytes(), '\n')) //nolint:errcheck // the same
			b.read(l, lines.Bytes(), addresses)
		}
		l.cmd.Wait() //nolint:errcheck // end looks at it
		if l.crashed = !l.over.Swap(true); l.crashed {
			b.faults.add(nil, "life %d ends by itself with %v: %s", l.number, l.cmd.ProcessState, l.last.Load())
		}
	}()
	return l, addresses, nil
}

// read looks at a line of the log.
func (b *broker) read(l *life, text []byte, ready chan<- map[string]string) {
	l.last.Store(string(text))
	var line struct{ Level, Msg, Component string }
	if err := json.Unmarshal(text, &line); err != nil {
		if bytes.HasPrefix(text, []byte("panic:")) || bytes.HasPrefix(text, []byte("fatal error:")) || bytes.Contains(text, []byte("DATA RACE")) {
			b.faults.add(nil, "life %d: %s; the log has the rest", l.number, text)
		}
		return
	}
	switch {
	case line.Msg == "ready":
		var all map[string]any
		json.Unmarshal(text, &all) //nolint:errcheck // it was read above
		addresses := make(map[string]string)
		for k, v := range all {
			if s, ok := v.(string); ok {
				addresses[k] = s
			}
		}
		ready <- addresses
	case strings.HasPrefix(line.Msg, "the broker is stuck"): // also while it stops
		b.faults.add(nil, "life %d reports that %s is stuck; the log has the stacks. Requests that wait:%s", l.number, line.Component, l.requests.list())
	case line.Level == "DEBUG":
		if err := b.digests.CheckLine(text); err != nil {
			b.faults.add(nil, "life %d: %v", l.number, err)
		}
	case line.Level == "ERROR" && !l.over.Load():
		b.faults.add(nil, "life %d logs an error: %s", l.number, text)
	}
}

// end ends the process as was planned, and waits for that.
func (b *broker) end() error {
	l := b.life
	if l == nil {
		return nil
	}
	b.life = nil
	now := time.Now()
	l.since.CompareAndSwap(nil, &now)
	if l.over.Swap(true) { // it ended by itself, or is being abandoned
		<-l.ended
		return nil
	}
	signals := map[ending]os.Signal{killed: syscall.SIGKILL, stopped: syscall.SIGTERM, powerLoss: syscall.SIGUSR1}
	if err := l.cmd.Process.Signal(signals[l.ending]); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case <-l.ended:
	case <-time.After(startTimeout):
		l.cmd.Process.Kill() //nolint:errcheck // there is an error already
		<-l.ended
		return fmt.Errorf("life %d does not end within %v of %s", l.number, startTimeout, l.ending)
	}
	if code := l.cmd.ProcessState.ExitCode(); l.ending != killed && code != 0 {
		return fmt.Errorf("life %d ends with code %d after %s: %s", l.number, code, l.ending, l.last.Load())
	}
	return nil
}

// keepCopy copies the data as the next start finds it, in place of the copy before.
func (b *broker) keepCopy() error {
	if err := os.RemoveAll(b.file("before")); err != nil {
		return err
	}
	if _, err := os.Stat(b.data()); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return os.CopyFS(b.file("before"), os.DirFS(b.data()))
}

// soon is a context for one call that has to be answered.
func soon() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), clientTimeout)
}
