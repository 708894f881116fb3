package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"
	"golang.org/x/sync/errgroup"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/test/bench/peer"
)

const (
	trialTimeout = 3 * time.Minute
	// settleInterval is how long the broker must be nearly idle for its work to count as done.
	settleInterval = 150 * time.Millisecond
)

// A trial is one row at one size, on a broker of its own. All clients use the first node.
type trial struct {
	*site
	n, usual   int // the size of this trial, and the usual size of its row
	admin      *client.Client
	background background
	bystander  *bystander // nil until the work begins

	// A row's steps leave these for its later steps.
	channels    []*amqp091.Channel
	subscribers *crowd
	definitions []byte
	payload     int64 // bytes of the messages that the work reads back

	processes sync.Mutex // held while the broker's processes are replaced or killed
	mu        sync.Mutex
	closers   []func() error // of the clients
}

// withTrial calls do with a new broker. The broker is killed after trialTimeout, which ends every wait of a client.
func (g *growth) withTrial(at string, usual, n int, do func(*trial) error) (err error) {
	t := &trial{site: g.site(at), n: n, usual: usual, background: g.background}
	ctx, cancel := context.WithTimeoutCause(g.ctx, trialTimeout, fmt.Errorf("not done after %v", trialTimeout))
	defer cancel()
	if t.cluster, err = peer.TurnstoneNodes(ours, g.program, g.nodes).Start(ctx); err != nil {
		return err
	}
	node := t.cluster.Turnstone.Nodes[0]
	t.ctx, t.meter, t.address = ctx, t.cluster, node.Address("amqp")
	t.user, t.password, t.vhost = "guest", "guest", "/"
	if n > usual {
		t.profiles = g.profile
	}
	stop := sync.OnceValue(func() error {
		t.processes.Lock()
		defer t.processes.Unlock()
		return t.cluster.Stop()
	})
	context.AfterFunc(ctx, func() { stop() }) //nolint:errcheck // the deferred call returns the same error
	defer func() { err = errors.Join(err, context.Cause(ctx), stop(), leave(t)) }()

	if t.admin, err = client.New(client.Options{URL: "http://" + node.Address("http"), User: t.user, Password: t.password}); err != nil {
		return err
	}
	defer t.admin.Close()
	if err = inOrder(setUp, do)(t); err != nil && ctx.Err() == nil {
		t.progress("%s", node.LogTail())
	}
	return err
}

// measure prepares the row's work, and then runs it beside the bystander.
func (t *trial) measure(r row) (c cost, err error) {
	idle, err := t.read()
	if err != nil {
		return c, err
	}
	if r.prepare != nil {
		if err := inOrder(r.prepare, (*trial).settle)(t); err != nil {
			return c, fmt.Errorf("prepare: %w", err)
		}
	}
	if t.bystander, err = t.startBystander(); err != nil {
		return c, err
	}
	stopProfile := t.profile(r.name)
	work, err := t.during(inOrder(r.work, (*trial).settle))
	if err := errors.Join(err, t.bystander.stop(), stopProfile()); err != nil {
		return c, err
	}
	return cost{
		cpu: max(work.cpu-t.background.during(work.took, work.requests), 0), memory: max(work.peak-idle.Resident, 0),
		read: work.read, payload: t.payload,
		confirm: t.bystander.confirms.Quantile(0.99), declare: t.bystander.declarations.Quantile(0.99),
	}, nil
}

// A reading is the counters of a trial at one moment.
type reading struct {
	peer.Usage
	at       time.Time
	requests int64 // of the bystander
}

func (t *trial) read() (r reading, err error) {
	r.Usage, err = t.usage()
	if r.at = time.Now(); t.bystander != nil {
		r.requests = t.bystander.requests.Load()
	}
	return r, err
}

// A period is what happened between two readings.
type period struct {
	took, cpu            time.Duration
	peak, read, requests int64
}

func (r reading) since(from reading) period {
	return period{took: r.at.Sub(from.at), cpu: r.CPU - from.CPU, peak: r.Peak, read: r.Read - from.Read, requests: r.requests - from.requests}
}

// during returns the period of a step, with a peak of its own.
func (t *trial) during(do step) (period, error) {
	if err := t.meter.ResetPeak(); err != nil {
		return period{}, err
	}
	return t.around(do)
}

func (t *trial) around(do step) (period, error) {
	from, err := t.read()
	if err != nil {
		return period{}, err
	}
	if err := do(t); err != nil {
		return period{}, err
	}
	to, err := t.read()
	return to.since(from), err
}

// watch returns the period of a pause.
func (t *trial) watch(d time.Duration) (period, error) {
	return t.around(func(t *trial) error {
		t.pause(d)
		return t.ctx.Err()
	})
}

// settle waits until the broker needs little more CPU than the background, so that work after the last response counts too.
func (t *trial) settle() error {
	for {
		p, err := t.watch(settleInterval)
		if err != nil || p.cpu < 2*t.background.during(p.took, p.requests)+p.took/20 {
			return err
		}
	}
}

// profile writes a CPU profile of each second of the first node until stop is called, if profiles are wanted.
func (t *trial) profile(name string) (stop func() error) {
	var stopped atomic.Bool
	var writing errgroup.Group
	writing.Go(func() error { // ends with stop
		for second := 0; t.profiles != "" && !stopped.Load(); second++ {
			profile, err := t.cluster.Turnstone.Nodes[0].CPUProfile(t.ctx, 1)
			if err := errors.Join(err, os.MkdirAll(t.profiles, 0o755)); err != nil {
				return err
			}
			if err := os.WriteFile(filepath.Join(t.profiles, fmt.Sprintf("%s.%03d.pprof", name, second)), profile, 0o644); err != nil {
				return err
			}
		}
		return nil
	})
	return func() error {
		stopped.Store(true)
		return writing.Wait()
	}
}

// own adds a client to those that leave closes.
func (t *trial) own(closer func() error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closers = append(t.closers, closer)
}

// leave closes the sockets of all clients but the bystander.
func leave(t *trial) error {
	for _, closer := range slices.Backward(t.closers) {
		closer() //nolint:errcheck // the client may be closed already
	}
	t.closers, t.channels = nil, nil
	return nil
}

// restart stops and starts the broker, which empties its caches.
func restart(t *trial) error {
	t.processes.Lock()
	defer t.processes.Unlock()
	if err := errors.Join(t.ctx.Err(), leave(t)); err != nil {
		return err
	}
	t.admin.Close()
	return t.cluster.Turnstone.Restart(t.ctx)
}

// dial connects with the library of AMQP 0-9-1, which has the methods and arguments that package amqp lacks.
func (t *trial) dial() (*amqp091.Connection, error) {
	socket, err := net.Dial("tcp", t.address)
	if err != nil {
		return nil, err
	}
	t.own(socket.Close)
	login := &amqp091.PlainAuth{Username: t.user, Password: t.password}
	return amqp091.Open(socket, amqp091.Config{SASL: []amqp091.Authentication{login}, Vhost: t.vhost, Locale: "en_US"})
}

// channel returns a channel on a new connection.
func (t *trial) channel() (*amqp091.Channel, error) {
	c, err := t.dial()
	if err != nil {
		return nil, err
	}
	return c.Channel()
}

// mqttSite returns the site of the trial's MQTT clients.
func (t *trial) mqttSite() *site {
	s := *t.site
	s.address = t.cluster.Nodes[0].Address("mqtt")
	return &s
}
