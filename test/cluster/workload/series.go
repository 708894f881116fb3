package workload

import (
	"context"
	"fmt"

	"github.com/turnstone-mq/turnstone/test/cluster/history"
	"github.com/turnstone-mq/turnstone/test/kit/series"
)

// StartSeries starts a client of package series on each member. It follows StartFleet.
func (w *Workload) StartSeries(ctx context.Context) {
	w.series = series.NewLedger(func(text string) {
		w.history.Violate(history.WrongSeries, fmt.Sprintf("%s (seen at %v)", text, w.history.Now()))
	})
	w.startOnEachMember(w.untilStop(ctx), func(home int) []client {
		return []client{{fmt.Sprint("series client ", home), 0, func(ctx context.Context, s *session) error {
			return w.series.Run(s.alive, s.node.Admin, s.random, ctx.Done())
		}}}
	})
}

// inspectSeries inspects each member.
func (w *Workload) inspectSeries(ctx context.Context) error {
	if w.series == nil {
		return nil
	}
	inspect := client{"inspect the series", 0, func(_ context.Context, s *session) error { return w.series.Inspect(s.alive, s.node.Admin) }}
	for _, n := range w.cluster.Members() {
		if err := w.onceOn(ctx, n, inspect); err != nil {
			return err
		}
	}
	return nil
}

// Series returns what the clients of StartSeries have done.
func (w *Workload) Series() series.Counts {
	counts := series.Counts{}
	if w.series != nil {
		w.series.AddTo(counts)
	}
	return counts
}
