package soak

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/turnstone-mq/turnstone/test/kit/fleet"
)

// devices are the clients of package fleet as one workload, since they share their shadow and their ledger.
type devices struct {
	history
	clients  []*fleet.Client
	prepared bool
	received int // messages of the observer before the latest life
}

func newDevices(s *soak) *devices {
	const writers = 2
	d := &devices{history: history{name: "fleet", soak: s}}
	var err error
	if s.fleet, err = fleet.NewLedger(fleet.Options{OnFault: func(text string) { s.faults.add(nil, "fleet: %s", text) }}); err != nil {
		s.Fatal(err)
	}
	for i := range writers {
		d.clients = append(d.clients, s.fleet.NewClient(fmt.Sprint("client-", i), s.random()))
	}
	return d
}

func (d *devices) live(l *life, stop <-chan struct{}) {
	d.life, d.received = l.number, d.soak.fleet.Received()
	d.left(l, d.work(l, stop))
}

func (d *devices) work(l *life, stop <-chan struct{}) error {
	ctx, ledger := context.Background(), d.soak.fleet // the calls end with the process
	if !d.prepared {
		if err := fleet.AddKey(ctx, l.admin); err != nil {
			return err
		}
		if err := ledger.Prepare(ctx, l.fleet(d.name)); err != nil {
			return err
		}
		d.prepared = true
	}
	var running sync.WaitGroup
	errs := make([]error, len(d.clients))
	for i, c := range d.clients {
		running.Go(func() { errs[i] = c.Run(ctx, l.fleet(c.Name), stop) }) // ends with stop or the process
	}
	var err error
	if l.number%3 != 0 { // in other lives the messages wait in the session
		err = ledger.Observe(l.fleet("observer"), stop)
	}
	running.Wait()
	if err = errors.Join(append(errs, err)...); err != nil {
		return err
	}
	return ledger.Inspect(ctx, l.fleet(d.name))
}

func (l *life) fleet(client string) fleet.Broker {
	return fleet.Broker{
		Dial:  func() (net.Conn, error) { return l.socket("iot") },
		Track: func(name string) func() { return l.track(name + " of client " + client) },
	}
}

// count allows for acknowledgements of the observer that were lost with the process.
func (d *devices) count(a *account) {
	if d.soak.broker.life.number != d.life {
		a.sessions.add(0, d.soak.fleet.Received()-d.received)
	}
}
