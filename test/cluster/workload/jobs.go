package workload

import (
	"context"
	"fmt"
	"net"

	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
	"github.com/turnstone-mq/turnstone/test/kit/jobs"
)

// StartJobs starts a client of package jobs on each member. It follows Start.
func (w *Workload) StartJobs(ctx context.Context) error {
	for _, n := range w.cluster.Members() {
		if err := brokers.Await(ctx, "declare work queues on "+n.Name, func(ctx context.Context) error { return jobs.Declare(ctx, n.Admin) }); err != nil {
			return err
		}
	}
	w.ledger = jobs.NewLedger(jobs.Options{Skewed: w.history.Skewed, OnFault: func(text string, evidence ...string) {
		w.history.Violate(history.WrongJob, fmt.Sprintf("%s (seen at %v)", text, w.history.Now()), evidence...)
	}})
	w.startOnEachMember(w.untilStop(ctx), func(home int) []client {
		c := w.ledger.NewClient(fmt.Sprint("worker-", home), w.newRandom())
		return []client{{"Service Bus " + c.Name, 0, func(ctx context.Context, s *session) error { return c.Run(s.alive, s.serviceBus(), ctx.Done()) }}}
	})
	return nil
}

func (s *session) serviceBus() jobs.Broker {
	return jobs.Broker{Dial: func() (net.Conn, error) { return s.dial(brokers.ServiceBusPort) }, Track: s.track}
}

func (w *Workload) inspectJobs(ctx context.Context) error {
	if w.ledger == nil {
		return nil
	}
	return w.once(ctx, client{"inspect the work queues", 0, func(_ context.Context, s *session) error { return w.ledger.Inspect(s.alive, s.serviceBus()) }})
}

// Jobs returns what the clients of StartJobs have done.
func (w *Workload) Jobs() jobs.Counts {
	counts := jobs.Counts{}
	if w.ledger != nil {
		counts.Add(w.ledger)
	}
	return counts
}
