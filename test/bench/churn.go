package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// A cycler connects client n of a run. It returns the client's cycle, which gets a new name each time, and how to end the client.
type cycler func(s *site) (cycle func(name string) error, end func() error, err error)

// churn returns the measurement of clients that repeat a cycle side by side, each as fast as it gets its answers.
func churn(connect cycler) func(*site, work) (figures, error) {
	return func(s *site, w work) (f figures, err error) {
		ctx, stop := context.WithCancel(s.ctx)
		clients, ctx := errgroup.WithContext(ctx)
		defer func() {
			stop()
			err = errors.Join(err, clients.Wait())
		}()
		var done atomic.Uint64
		run := s.nextRun()
		for n := range w.clients {
			cycle, end, err := connect(s.node(n))
			if err != nil {
				return nil, err
			}
			clients.Go(func() error { // ends with the measurement, or with the first error
				for i := 0; ctx.Err() == nil; i++ {
					if err := cycle(fmt.Sprintf("bench-%08x-%d-%d", run, n, i)); err != nil {
						return errors.Join(err, end())
					}
					done.Add(1)
				}
				return end()
			})
		}
		s.pause(s.warmUp)
		span, err := s.begin(done.Load())
		if err != nil {
			return nil, err
		}
		s.pause(s.length)
		if f, err = span.end(done.Load()); err != nil {
			return nil, err
		}
		f[cycles] = f[rate]
		delete(f, rate)
		delete(f, written)
		return f, nil
	}
}

// cycleTimeout ends a cycle that gets no answer.
const cycleTimeout = 10 * time.Second

// visitor begins a clean session, subscribes, and leaves.
func visitor(s *site) (cycle func(string) error, end func() error, err error) {
	return func(name string) error {
		c, err := s.mqtt(name, true)
		if err != nil {
			return err
		}
		return errors.Join(c.Within(cycleTimeout), c.Subscribe("bench/"+name, 1), c.Abort())
	}, func() error { return nil }, nil
}

// listener declares an exclusive queue, binds it, consumes from it and deletes it.
func listener(s *site) (cycle func(string) error, end func() error, err error) {
	c, err := s.amqp()
	if err != nil {
		return nil, nil, err
	}
	return func(name string) error {
		for _, step := range [...]func() error{
			func() error { return c.Within(cycleTimeout) },
			func() error { return c.DeclareExclusive(name) },
			func() error { return c.Bind(name, "amq.topic", name) },
			func() error { return c.Consume(name, 0) },
			func() error { return c.Delete(name) },
		} {
			if err := step(); err != nil {
				return err
			}
		}
		return nil
	}, c.Close, nil
}
