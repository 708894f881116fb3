package soak

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"

	"github.com/turnstone-mq/turnstone/test/kit/jobs"
)

// workers are the clients of package jobs as one workload, since they share their queues and their ledger.
type workers struct {
	history
	clients  []*jobs.Client
	declared bool
}

func newWorkers(s *soak) *workers {
	const competitors = 2
	w := &workers{history: history{name: "jobs", soak: s}}
	s.jobs = jobs.NewLedger(jobs.Options{Standalone: true, OnFault: func(text string, evidence ...string) {
		s.faults.add(nil, "jobs: %s\n%s", text, strings.Join(evidence, "\n"))
	}})
	for i := range competitors {
		w.clients = append(w.clients, s.jobs.NewClient(fmt.Sprint("worker-", i), s.random()))
	}
	return w
}

func (w *workers) live(l *life, stop <-chan struct{}) {
	w.life = l.number
	w.left(l, w.work(l, stop))
}

// work inspects the queues when the clients have come to rest. At the start, that would take most of a short life.
func (w *workers) work(l *life, stop <-chan struct{}) error {
	ctx := context.Background() // the calls end with the process
	if !w.declared {
		if err := jobs.Declare(ctx, l.admin); err != nil {
			return err
		}
		w.declared = true
	}
	var running sync.WaitGroup
	errs := make([]error, len(w.clients))
	for i, c := range w.clients {
		running.Go(func() { errs[i] = c.Run(ctx, l.serviceBus(c.Name), stop) }) // ends with stop or the process
	}
	running.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return w.soak.jobs.Inspect(ctx, l.serviceBus(w.name))
}

func (l *life) serviceBus(client string) jobs.Broker {
	return jobs.Broker{
		Dial:  func() (net.Conn, error) { return l.socket("sb") },
		Track: func(name string) func() { return l.track(name + " of client " + client) },
	}
}

// count gives bounds, since messages become ready by themselves.
func (w *workers) count(a *account) {
	for name, n := range w.soak.jobs.MaxQueued() {
		a.queues[name] = tally{0, n}
	}
}
