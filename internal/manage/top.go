package manage

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/console/top"
)

const minInterval = 100 * time.Millisecond

// A watcher has the flags of top.
type watcher struct {
	view     top.View
	interval time.Duration
	once     bool
}

func watch() verb {
	w := watcher{view: top.View{Order: top.ByDepth}}
	return verb{
		use: "top", short: "Watch queues and connections", timeout: noTimeout, allVhosts: true, run: w.run,
		long: "On a terminal it is a live table: Tab shows the connections, o sorts the queues, q quits. In a pipe, tables follow each other.\n" +
			"The user needs the tag monitoring.",
		example: "  turnstone top\n  turnstone top --once --sort in --limit 10",
		flags: func(set *pflag.FlagSet) {
			set.BoolVar(&w.once, "once", false, "print one table, with rates from two samples")
			set.DurationVar(&w.interval, "interval", 2*time.Second, "`DURATION` between samples")
			set.Var(OneOf(&w.view.Order, top.Orders...), "sort", fmt.Sprintf("`ORDER` of the queues: %v", top.Orders))
			set.IntVar(&w.view.Most, "limit", 0, "print at most `N` rows")
		},
	}
}

func (w *watcher) run(ctx context.Context, c *call, _ []string) error {
	switch {
	case w.interval < minInterval:
		return Usagef("--interval: want %s or more", minInterval)
	case w.view.Most < 0:
		return Usagef("--limit: want 0 or more")
	}
	ctx, stop := untilInterrupted(ctx)
	defer stop()
	w.view.VHost = c.VirtualHost
	look := func(ctx context.Context) (top.Sample, error) { return top.Take(ctx, c.Client, c.VirtualHost) }
	if !w.once && c.format == formatTable && console.IsTerminal(c.out) {
		if _, err := c.Client.SafeToStop(ctx); err != nil { // a wrong address or user is an error, not an empty screen
			return err
		}
		return top.NewScreen(c.URL, w.view, nil).Run(ctx, w.interval, look)
	}
	for p, err := range w.view.Pictures(ctx, w.interval, look) {
		if err != nil {
			return err
		}
		if err := w.print(c, p); err != nil || w.once {
			return err
		}
	}
	return nil
}

func (w *watcher) print(c *call, p top.Picture) error {
	if err := c.report(p, "%s  %s", p.At.UTC().Format(time.TimeOnly), p.Summary()); err != nil || c.format == formatJSON {
		return err
	}
	header, rows := p.QueueTable()
	if rows = append([][]string{header}, rows...); !w.once {
		rows = append(rows, nil)
	}
	return c.table(rows)
}
