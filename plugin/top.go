package plugin

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/console/top"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
)

// watcher has the options of the command top.
type watcher struct {
	*plugin
	view   top.View
	order  string
	once   bool
	every  time.Duration
	output format
}

func (p *plugin) topCommand() *cobra.Command {
	w := &watcher{plugin: p}
	c := &cobra.Command{
		Use:   "top BROKER [flags]",
		Short: "Watch a broker's queues and connections",
		Long: "Watch a broker's queues by depth or rate, and its connections. On a terminal it is a live table: Tab shows the connections, o sorts the\n" +
			"queues, q quits. Elsewhere, such as in a pipe, tables follow each other. With --once it samples twice, --interval apart, and prints once.",
		Example: "  kubectl turnstone top broker\n  kubectl turnstone top broker --once --sort in --limit 10",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: p.brokerArgument,
		RunE: func(c *cobra.Command, args []string) error { return w.run(c.Context(), args[0]) },
	}
	orders := make([]string, len(top.Orders))
	for i, o := range top.Orders {
		orders[i] = string(o)
	}
	w.output.addFormat(c, formatWide, formatJSON, formatYAML)
	f := c.Flags()
	f.BoolVar(&w.once, "once", false, "print once")
	f.DurationVar(&w.every, "interval", 2*time.Second, "refresh interval")
	f.StringVar(&w.order, "sort", string(top.ByDepth), fmt.Sprintf("order of the queues: %v", orders))
	f.IntVar(&w.view.Most, "limit", 0, "maximum number of rows; 0 for all")
	f.StringVar(&w.view.VHost, "vhost", "", "only this virtual host")
	complete(c, "sort", func(*cobra.Command) ([]string, cobra.ShellCompDirective) {
		return orders, cobra.ShellCompDirectiveNoFileComp
	})
	p.addAddress(c)
	return c
}

func (w *watcher) run(ctx context.Context, name string) error {
	const shortest = 100 * time.Millisecond
	switch w.view.Order = top.Order(w.order); {
	case !slices.Contains(top.Orders, w.view.Order):
		return usagef("--sort: want one of %v", top.Orders)
	case w.every < shortest:
		return usagef("--interval: want %s or more", shortest)
	case w.view.Most < 0:
		return usagef("--limit: want 0 or more")
	}
	c, b, a, err := w.reach(ctx, name)
	if err != nil {
		return err
	}
	s := &sampler{cluster: c, broker: b, vhost: w.view.VHost, first: a, others: map[string]*cluster.Admin{}}
	defer s.close()
	if !w.once && w.output == "" && console.IsTerminal(w.Out) {
		return top.NewScreen(b.Namespace+"/"+b.Name, w.view, nil).Run(ctx, w.every, s.take)
	}
	for p, err := range w.view.Pictures(ctx, w.every, s.take) {
		if err != nil {
			return err
		}
		if err := w.print(w.Out, p); err != nil || w.once {
			return err
		}
		fmt.Fprintln(w.Out)
	}
	return nil
}

func (w *watcher) print(out io.Writer, p top.Picture) error {
	if done, err := w.output.structured(out, p); done || err != nil {
		return err
	}
	fmt.Fprintf(out, "%s  %s\n", p.At.UTC().Format("15:04:05"), p.Summary())
	header, rows := p.QueueTable()
	if err := table(out, "", header, rows); err != nil {
		return err
	}
	if w.output != formatWide {
		return nil
	}
	fmt.Fprintln(out)
	header, rows = p.ConnectionTable()
	return table(out, "", header, rows)
}
