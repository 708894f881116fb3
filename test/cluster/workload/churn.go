package workload

import (
	"context"
	"net"

	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
	"github.com/turnstone-mq/turnstone/test/kit/churn"
)

// StartChurn spreads the clients of package churn over the members. A wrong result of their checks is an error like any other, and so
// counts on survivors. It follows StartMQTT.
func (w *Workload) StartChurn(ctx context.Context) {
	ctx = w.untilStop(ctx)
	w.churn = churn.Clients(w.newRandom)
	for home, c := range w.churn {
		random := w.newRandom()
		w.running.Go(func() { w.keepConnected(ctx, client{c.Name, 0, replace(c)}, home, random) }) // ends with Stop
	}
}

func replace(c *churn.Client) role {
	return func(ctx context.Context, s *session) error {
		s.HoldsExclusiveQueues = c.HoldsExclusiveQueues()
		return c.Run(s.alive, churn.Broker{
			DialMQTT: func() (net.Conn, error) { return s.dial(brokers.MQTTPort) },
			DialAMQP: func() (net.Conn, error) { return s.dial(brokers.AMQPPort) },
			User:     brokers.User, Password: brokers.Password, Admin: s.node.Admin, Track: s.track,
		}, ctx.Done())
	}
}

// Replacements returns what the churn has done, after Stop.
func (w *Workload) Replacements() churn.Counts {
	counts := churn.Counts{}
	counts.Add(w.churn...)
	return counts
}
