package plugin

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/console/top"
	"github.com/turnstone-mq/turnstone/internal/manage"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
)

// watcher has the options of the command top.
type watcher struct {
	*plugin
	view   top.View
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
		Args:    cobra.ExactArgs(1), ValidArgsFunction: first(p.brokers),
		RunE: func(c *cobra.Command, args []string) error { return w.run(c.Context(), args[0]) },
	}
	orders := manage.OneOf(&w.view.Order, top.Orders...).Choices()
	w.output.addFormat(c, formatWide, formatJSON, formatYAML)
	f := c.Flags()
	f.BoolVar(&w.once, "once", false, "print once")
	f.DurationVar(&w.every, "interval", 2*time.Second, "refresh interval")
	f.StringVar((*string)(&w.view.Order), "sort", string(top.ByDepth), fmt.Sprintf("order of the queues: %v", orders))
	f.IntVar(&w.view.Most, "limit", 0, "maximum number of rows; 0 for all")
	f.StringVar(&w.view.VHost, "vhost", "", "only this virtual host")
	complete(c, "sort", words(orders...))
	p.addAddress(c)
	return c
}

func (w *watcher) run(ctx context.Context, name string) error {
	const shortest = 100 * time.Millisecond
	switch {
	case !slices.Contains(top.Orders, w.view.Order):
		return manage.Usagef("--sort: want one of %v", top.Orders)
	case w.every < shortest:
		return manage.Usagef("--interval: want %s or more", shortest)
	case w.view.Most < 0:
		return manage.Usagef("--limit: want 0 or more")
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
	b := bufio.NewWriter(out)
	fmt.Fprintf(b, "%s  %s\n", p.At.UTC().Format(time.TimeOnly), p.Summary())
	header, rows := p.QueueTable()
	table(b, "", header, rows)
	if w.output == formatWide {
		fmt.Fprintln(b)
		header, rows = p.ConnectionTable()
		table(b, "", header, rows)
	}
	return b.Flush()
}

// A sampler takes the samples of top: the queues from one pod, and the connections from each.
type sampler struct {
	cluster *cluster.Cluster
	broker  *v1.MessageBroker
	vhost   string

	first     *cluster.Admin
	clustered bool                      // another pod can replace the first
	others    map[string]*cluster.Admin // by pod
}

func (s *sampler) take(ctx context.Context) (top.Sample, error) {
	sample, err := top.Take(ctx, s.first.Client, s.vhost)
	if err != nil && s.clustered && ctx.Err() == nil {
		sample, err = s.takeElsewhere(ctx)
	}
	if err != nil || s.first.Pod == "" {
		return sample, err
	}
	s.clustered = len(sample.Members) > 1
	for _, m := range sample.Members {
		if !m.Responds || m.Name == sample.Node {
			continue
		}
		if connections, err := s.connectionsOf(ctx, m.Name); err == nil { // the summary names the members that are listed
			sample.Connections, sample.Listed = append(sample.Connections, connections...), append(sample.Listed, m.Name)
		}
	}
	slices.SortStableFunc(sample.Connections, func(a, b admin.ConnectionState) int { return a.Since.Compare(b.Since) })
	return sample, nil
}

func (s *sampler) takeElsewhere(ctx context.Context) (top.Sample, error) {
	a, err := s.cluster.Admin(ctx, s.broker, "")
	if err != nil {
		return top.Sample{}, err
	}
	s.first.Close()
	s.first = a
	return top.Take(ctx, a.Client, s.vhost)
}

// connectionsOf lists the connections of a member, which has the name of its pod.
func (s *sampler) connectionsOf(ctx context.Context, name string) ([]admin.ConnectionState, error) {
	const timeout = 5 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if s.others[name] == nil {
		var pod corev1.Pod
		pod.Namespace, pod.Name = s.broker.Namespace, name
		a, err := s.cluster.AdminOf(ctx, s.broker, pod)
		if err != nil {
			return nil, err
		}
		s.others[name] = a
	}
	connections, err := s.others[name].Connections(ctx)
	if err != nil {
		s.others[name].Close()
		delete(s.others, name)
	}
	return connections, err
}

func (s *sampler) close() {
	s.first.Close()
	for _, a := range s.others {
		a.Close()
	}
}
