package soak

import (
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
	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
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
	*loopback.Process
	number    int
	ending    ending
	addresses map[string]string // by scheme
	admin     *client.Client
	requests  requests
	track     request.Tracker // every call of a client that waits for the broker goes through it
	// over is set before the process gets its signal: an error of a client before that is a fault of the broker.
	over  atomic.Bool
	since atomic.Pointer[time.Time] // when over was set

	crashed bool // it ended by itself; set before Done is closed
}

// configure writes the configuration file.
func (b *broker) configure(shards int) error {
	c, cert, key := certs.SelfSigned("localhost", "127.0.0.1"), b.file("cert.pem"), b.file("key.pem")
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
	return errors.Join(os.WriteFile(cert, certs.PEM(c), 0o600), os.WriteFile(key, certs.KeyPEM(c), 0o600), os.WriteFile(b.file("broker.yaml"), text, 0o600))
}

func (b *broker) file(name string) string { return filepath.Join(b.dir, name) }
func (b *broker) data() string            { return b.file("data") }

// start starts a process and waits until it is ready. It returns an error when the data cannot be recovered in time.
// The error is loopback.ErrEnded if the process ended by itself, which is among the faults already.
func (b *broker) start(how ending) error {
	if err := b.keepCopy(); err != nil {
		return err
	}
	l, err := b.launch(how)
	if err != nil {
		return err
	}
	began := time.Now()
	if l.addresses, err = l.AwaitAddresses(startTimeout); err != nil {
		return err
	}
	if took := time.Since(began); took > startTimeout/3 {
		b.faults.note("start %d took %v", l.number, took.Round(time.Millisecond))
	}
	l.admin, err = client.New(client.Options{URL: "http://" + l.addresses["http"], User: "guest", Password: "guest", Wrap: l.track.Transport})
	return err
}

// startAndKill starts a process and kills it after so long, ready or not.
func (b *broker) startAndKill(after time.Duration) error {
	l, err := b.launch(killed)
	if err != nil {
		return err
	}
	select {
	case <-l.Done():
		return loopback.ErrEnded
	case <-time.After(after):
	}
	return b.end()
}

// launch starts a process that is to end in some way.
func (b *broker) launch(how ending) (l *life, err error) {
	b.lives++
	l = &life{number: b.lives, ending: how}
	l.track = func(name string) func() { return l.requests.begin(name, func() { b.unanswered(l) }) }
	log, err := os.OpenFile(b.file("log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close() //nolint:errcheck // an incomplete log is no fault of the broker
	fmt.Fprintf(log, "{\"life\":%d,\"ending\":%q}\n", l.number, how)
	cmd := loopback.Serve(b.program, "--config", b.file("broker.yaml"))
	if how == powerLoss {
		cmd = exec.Command(os.Args[0], "-soak.power-config="+b.file("broker.yaml"), fmt.Sprint("-soak.power-seed=", b.lives))
	}
	l.Process, err = loopback.Run(cmd, loopback.Watch{LogFile: log.Name(), OnLine: func(line []byte) { b.read(l, line) }, OnExit: func(state *os.ProcessState, last string) {
		if l.crashed = !l.over.Swap(true); l.crashed {
			b.faults.add(nil, "life %d ends by itself with %v: %s", l.number, state, last)
		}
	}})
	if err == nil {
		b.life = l
	}
	return l, err
}

// read looks at a line of the log.
func (b *broker) read(l *life, text []byte) {
	var line struct{ Level, Msg, Component string }
	if err := json.Unmarshal(text, &line); err != nil {
		if bytes.HasPrefix(text, []byte("panic:")) || bytes.HasPrefix(text, []byte("fatal error:")) || bytes.Contains(text, []byte("DATA RACE")) {
			b.faults.add(nil, "life %d: %s; the log has the rest", l.number, text)
		}
		return
	}
	switch {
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
		<-l.Done()
		return nil
	}
	signals := map[ending]syscall.Signal{killed: syscall.SIGKILL, stopped: syscall.SIGTERM, powerLoss: syscall.SIGUSR1}
	if !l.Stop(signals[l.ending], startTimeout) {
		return fmt.Errorf("life %d does not end within %v of %s", l.number, startTimeout, l.ending)
	}
	if code := l.State().ExitCode(); l.ending != killed && code != 0 {
		return fmt.Errorf("life %d ends with code %d after %s: %s", l.number, code, l.ending, l.LastLine())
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
