package main

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/turnstone-mq/turnstone/test/bench/amqp"
	"github.com/turnstone-mq/turnstone/test/bench/check"
)

const (
	bystanderHost = "bystander"
	// bystanderQueues all get each of the bystander's messages. They are four times the default number of shards, so that a
	// confirm waits for almost any shard that is held up.
	bystanderQueues = 64
	requestInterval = 25 * time.Millisecond
)

// A bystander is an application in a virtual host of its own. On one connection it publishes persistent messages and waits
// for their confirms, and on another it declares durable queues.
type bystander struct {
	requests               atomic.Int64 // of both kinds, answered
	confirms, declarations check.Histogram

	clients []*amqp.Client
	stopped atomic.Bool
	running errgroup.Group
}

func (s *site) startBystander() (*bystander, error) {
	b := new(bystander)
	for range 2 {
		c, err := amqp.Dial(s.address, s.user, s.password, bystanderHost)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("connect the bystander: %w", err), b.stop())
		}
		b.clients = append(b.clients, c)
	}
	publisher, declarer := b.clients[0], b.clients[1]
	if err := publisher.Confirm(); err != nil {
		return nil, errors.Join(err, b.stop())
	}
	route, payload := amqp.NewRoute("amq.fanout", ""), make([]byte, 64)
	b.repeat("confirm", &b.confirms, func(int) error {
		publisher.Publish(route, payload, true)
		return awaitConfirms(publisher, 1)
	})
	b.repeat("declaration", &b.declarations, func(i int) error { return declarer.Declare(fmt.Sprint("new-", i), true, "") })
	return b, nil
}

// repeat begins to make a request in each requestInterval.
func (b *bystander) repeat(what string, waits *check.Histogram, request func(i int) error) {
	b.running.Go(func() error { // ends with stop
		for i := 0; !b.stopped.Load(); i++ {
			began := time.Now()
			if err := request(i); err != nil {
				return fmt.Errorf("%s of the bystander: %w", what, err)
			}
			took := time.Since(began)
			b.requests.Add(1)
			addWait(waits, took)
			time.Sleep(requestInterval - took)
		}
		return nil
	})
}

// addWait counts a request, and those that were due while it waited. Otherwise a stall of any length would be a single
// sample, which the 99th percentile ignores.
func addWait(waits *check.Histogram, took time.Duration) {
	for ; took > 0; took -= requestInterval {
		waits.Add(took)
	}
}

// stop waits for the requests that are under way, and disconnects. The histograms may be read afterwards.
func (b *bystander) stop() error {
	b.stopped.Store(true)
	err := b.running.Wait()
	for _, c := range b.clients {
		err = errors.Join(err, c.Close())
	}
	return err
}

// A background is the CPU time that the broker needs without a row's work.
type background struct {
	idle       float64       // cores
	perRequest time.Duration // of the bystander
}

func (b background) during(d time.Duration, requests int64) time.Duration {
	return time.Duration(b.idle*float64(d)) + time.Duration(requests)*b.perRequest
}

const calibrationTime = 3 * time.Second

// calibrate measures the background: first an idle broker, then one with the bystander.
func (g *growth) calibrate(length time.Duration) error {
	return g.withTrial("background", 0, 0, func(t *trial) error {
		t.pause(length / 3) // for what follows a start
		idle, err := t.watch(length)
		if err != nil {
			return err
		}
		g.background.idle = idle.cpu.Seconds() / idle.took.Seconds()
		if t.bystander, err = t.startBystander(); err != nil {
			return err
		}
		busy, err := t.watch(length)
		if err := errors.Join(err, t.bystander.stop()); err != nil {
			return err
		}
		g.background.perRequest = max(busy.cpu-g.background.during(busy.took, 0), 0) / time.Duration(max(busy.requests, 1))
		t.progress("%.1f %% of a core when idle, and %v for a request of the bystander, whose p99 is %v for confirms and %v for declarations",
			100*g.background.idle, g.background.perRequest, t.bystander.confirms.Quantile(0.99), t.bystander.declarations.Quantile(0.99))
		return nil
	})
}
