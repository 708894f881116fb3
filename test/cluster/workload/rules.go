package workload

import (
	"context"
	"fmt"

	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
	"github.com/turnstone-mq/turnstone/test/kit/rules"
)

// StartRules starts a client of package rules on each member. It follows Start.
func (w *Workload) StartRules(ctx context.Context) error {
	ledger := rules.NewLedger(brokers.User, func(text string) {
		w.history.Violate(history.WrongRule, fmt.Sprintf("%s (seen at %v)", text, w.history.Now()))
	})
	first := w.cluster.Members()[0]
	if err := brokers.Await(ctx, "declare the rules", func(ctx context.Context) error { return ledger.Declare(ctx, first.Admin) }); err != nil {
		return err
	}
	w.rules = ledger
	w.startOnEachMember(w.untilStop(ctx), func(home int) []client {
		return []client{amqpClient(fmt.Sprint("rules client ", home), with091(func(ctx context.Context, c *conn091) error {
			return c.explain("use the rules", ledger.Run(c.alive, c.channel, c.node.Admin, c.random, ctx.Done()))
		}))}
	})
	return nil
}

func (w *Workload) drainRules(ctx context.Context) error {
	if w.rules == nil {
		return nil
	}
	return w.once(ctx, amqpClient("drain the rules", with091(func(_ context.Context, c *conn091) error { return w.rules.Drain(c.alive, c.channel) })))
}

// Rules returns what has come out of the rules of StartRules.
func (w *Workload) Rules() rules.Counts {
	counts := rules.Counts{}
	if w.rules != nil {
		w.rules.AddTo(counts)
	}
	return counts
}
