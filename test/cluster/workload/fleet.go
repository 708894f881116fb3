package workload

import (
	"context"
	"fmt"
	"net"

	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
	"github.com/turnstone-mq/turnstone/test/kit/fleet"
)

// StartFleet starts a client of package fleet on each member, and the observer. It follows Start.
func (w *Workload) StartFleet(ctx context.Context) error {
	ledger, err := fleet.NewLedger(fleet.Options{Calm: w.history.CalmFor, OnFault: func(text string) {
		w.history.Violate(history.WrongFleet, fmt.Sprintf("%s (seen at %v)", text, w.history.Now()))
	}})
	if err != nil {
		return err
	}
	for _, n := range w.cluster.Members() { // each must know the key
		err := brokers.Await(ctx, "prepare the fleet on "+n.Name, func(ctx context.Context) error {
			if err := fleet.AddKey(ctx, n.Admin); err != nil {
				return err
			}
			return ledger.Prepare(ctx, fleet.Broker{Dial: func() (net.Conn, error) {
				socket, err := n.Host.Dial(ctx, brokers.FleetPort)
				if err == nil {
					context.AfterFunc(ctx, func() { socket.Close() }) //nolint:errcheck // the client may have closed it
				}
				return socket, err
			}})
		})
		if err != nil {
			return err
		}
	}
	w.fleet = ledger
	w.startOnEachMember(w.untilStop(ctx), func(home int) []client {
		c := ledger.NewClient(fmt.Sprint("client-", home), w.newRandom())
		all := []client{{"fleet " + c.Name, 0, func(ctx context.Context, s *session) error { return c.Run(s.alive, s.fleet(), ctx.Done()) }}}
		if home == 0 {
			all = append(all, client{"fleet observer", 0, func(ctx context.Context, s *session) error { return ledger.Observe(s.fleet(), ctx.Done()) }})
		}
		return all
	})
	return nil
}

// ExpectRaise tells the fleet's ledger that force-new-cluster will raise the versions of documents.
func (w *Workload) ExpectRaise() {
	if w.fleet != nil {
		w.fleet.ExpectRaise()
	}
}

func (s *session) fleet() fleet.Broker {
	return fleet.Broker{Dial: func() (net.Conn, error) { return s.dial(brokers.FleetPort) }, Track: s.track, OnFailure: s.fail}
}

// inspectFleet finishes the jobs, and inspects each member.
func (w *Workload) inspectFleet(ctx context.Context) error {
	if w.fleet == nil {
		return nil
	}
	err := w.once(ctx, client{"finish the fleet's jobs", 0, func(_ context.Context, s *session) error { return w.fleet.FinishJobs(s.alive, s.fleet()) }})
	for _, n := range w.cluster.Members() {
		if err == nil {
			err = w.onceOn(ctx, n, client{"inspect the fleet", 0, func(_ context.Context, s *session) error { return w.fleet.Inspect(s.alive, s.fleet()) }})
		}
	}
	return err
}

// Fleet returns what the clients of StartFleet have done.
func (w *Workload) Fleet() fleet.Counts {
	counts := fleet.Counts{}
	if w.fleet != nil {
		counts.Add(w.fleet)
	}
	return counts
}
