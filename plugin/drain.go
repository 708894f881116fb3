package plugin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
)

// drain has the options of the command drain.
type drain struct {
	*plugin
	undo    bool
	wait    bool
	pod     string
	timeout time.Duration
}

func (p *plugin) drainCommand() *cobra.Command {
	d := &drain{plugin: p}
	c := &cobra.Command{
		Use:   "drain BROKER [flags]",
		Short: "Drain a broker's clients until it is safe to stop",
		Long: "Refuse new clients, ask connected clients to disconnect, and wait until the broker can stop without breaking a delivery guarantee.\n" +
			"The pods keep running but are not ready until kubectl turnstone undrain or a restart. Exit code 1 if the broker is not safe to stop\n" +
			"within --timeout. Without --pod all pods are drained, so that a broker with several replicas serves no clients.",
		Example: "  kubectl turnstone drain broker\n  kubectl turnstone drain broker --pod broker-1 --timeout 5m",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: first(p.brokers),
		RunE: func(c *cobra.Command, args []string) error { return d.run(c.Context(), args[0]) },
	}
	f := c.Flags()
	f.BoolVar(&d.undo, "undo", false, "accept clients again")
	f.BoolVar(&d.wait, "wait", true, "wait until it is safe to stop")
	f.DurationVar(&d.timeout, "timeout", 2*time.Minute, "how long to wait")
	d.addFlags(c)
	return c
}

func (p *plugin) undrainCommand() *cobra.Command {
	d := &drain{plugin: p, undo: true}
	c := &cobra.Command{
		Use: "undrain BROKER [flags]", Short: "Make a drained broker accept clients again",
		Args: cobra.ExactArgs(1), ValidArgsFunction: first(p.brokers),
		RunE: func(c *cobra.Command, args []string) error { return d.run(c.Context(), args[0]) },
	}
	d.addFlags(c)
	return c
}

func (d *drain) addFlags(c *cobra.Command) {
	c.Flags().StringVar(&d.pod, "pod", "", "only this `POD` of the broker")
	d.addAddress(c)
}

func (d *drain) run(ctx context.Context, name string) error {
	c, b, err := d.find(ctx, name)
	if err != nil {
		return err
	}
	if d.address != "" {
		a, err := c.Admin(ctx, b, d.address)
		if err != nil {
			return err
		}
		defer a.Close()
		p := &process{subject: d.address, admin: a}
		if err := d.begin(ctx, p); err != nil {
			return err
		}
		return d.awaitAll(ctx, []*process{p})
	}
	all, err := c.Pods(ctx, b)
	if err != nil {
		return err
	}
	pods := cluster.Running(all)
	if len(pods) == 0 {
		return cluster.WhyNotRunning(b, all)
	}
	if d.pod != "" {
		pod, err := cluster.RunningPod(b, all, d.pod)
		if err != nil {
			return err
		}
		pods = []corev1.Pod{pod}
	}
	return d.runOn(ctx, c, b, pods)
}

// A process is one node of the broker.
type process struct {
	subject string
	admin   *cluster.Admin
	state   admin.SafeToStop
}

// runOn tells all pods before it waits for any, so that clients do not move from one to the next. It skips pods that are down.
func (d *drain) runOn(ctx context.Context, c *cluster.Cluster, b *v1.MessageBroker, pods []corev1.Pod) error {
	var told []*process
	var failed, skipped []error
	for _, pod := range pods {
		a, err := c.AdminOf(ctx, b, pod)
		p := &process{subject: "pod " + pod.Name, admin: a}
		if err == nil {
			defer a.Close()
			err = d.begin(ctx, p)
		}
		switch {
		case err == nil:
			told = append(told, p)
		case resource.IsReady(&pod):
			failed = append(failed, fmt.Errorf("%s: %w", p.subject, err))
		default:
			skipped = append(skipped, fmt.Errorf("%s: %w", p.subject, err))
		}
	}
	if len(failed) > 0 || len(told) == 0 {
		return errors.Join(append(failed, skipped...)...)
	}
	for _, err := range skipped {
		fmt.Fprintf(d.Err, "note: skipped %s\n", console.Visible(err.Error()))
	}
	return d.awaitAll(ctx, told)
}

// begin starts the drain of a process, or ends it.
func (d *drain) begin(ctx context.Context, p *process) (err error) {
	ask, result := p.admin.Drain, "refusing new clients"
	if d.undo {
		ask, result = p.admin.Undrain, "accepting clients"
	}
	if p.state, err = ask(ctx); err == nil {
		fmt.Fprintf(d.Out, "%s: %s\n", p.subject, result)
	}
	return err
}

func (d *drain) awaitAll(ctx context.Context, all []*process) error {
	if d.undo || !d.wait {
		return nil
	}
	deadline := time.Now().Add(d.timeout)
	for _, p := range all {
		if err := d.await(ctx, p, deadline); err != nil {
			return err
		}
	}
	return nil
}

// await prints the progress of a process whenever that changes, until it is safe to stop.
func (d *drain) await(ctx context.Context, p *process, deadline time.Time) error {
	subject, a, state := p.subject, p.admin, p.state
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	said := ""
	for !state.Safe {
		if now := strings.Join(state.Reasons, "; "); now != said {
			fmt.Fprintf(d.Out, "%s: waiting: %s\n", subject, console.Visible(now))
			said = now
		}
		select {
		case <-limited.Done():
			if ctx.Err() != nil {
				return ctx.Err()
			}
			fmt.Fprintf(d.Err, "%s: not safe to stop within %s; clients are still refused (kubectl turnstone undrain accepts them again)\n", subject, d.timeout)
			return errNo
		case <-time.After(time.Second):
		}
		var err error
		if state, err = a.SafeToStop(ctx); err != nil {
			return err
		}
	}
	fmt.Fprintf(d.Out, "%s: safe to stop\n", subject)
	for _, e := range state.Ending {
		fmt.Fprintf(d.Out, "%s: a stop ends %s\n", subject, console.Visible(e))
	}
	return nil
}
