package plugin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/manage"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
)

// force has the options of the command force-new-cluster.
type force struct {
	*plugin
	accepted bool
	pod      string
	timeout  time.Duration

	cluster *cluster.Cluster
	broker  *v1.MessageBroker
}

func (p *plugin) forceCommand() *cobra.Command {
	f := &force{plugin: p}
	c := &cobra.Command{
		Use:   "force-new-cluster BROKER --accept-data-loss --pod POD [flags]",
		Short: "Continue with the data of one pod after most are lost",
		Long: "Make one pod the only member of a new cluster, when most members have lost their data for good (QuorumLost). The operator\n" +
			"then adds the other pods. Confirmed messages and changes that had not reached the pod are lost, and acknowledged messages may be\n" +
			"delivered again. This cannot be undone. Exit code 1 if the pod does not serve within --timeout.",
		Example: "  kubectl turnstone force-new-cluster broker --pod broker-0 --accept-data-loss",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: first(p.brokers),
		RunE: func(c *cobra.Command, args []string) error { return f.run(c.Context(), args[0]) },
	}
	c.Flags().BoolVar(&f.accepted, "accept-data-loss", false, "confirm that data which only other pods have are lost")
	c.Flags().StringVar(&f.pod, "pod", "", "the `POD` whose data are kept")
	c.Flags().DurationVar(&f.timeout, "timeout", 5*time.Minute, "how long to wait until the pod serves")
	return c
}

func (f *force) run(ctx context.Context, name string) (err error) {
	switch {
	case !f.accepted:
		return manage.Usagef("force-new-cluster loses the data that only other pods have: put their volumes back if you can, or add --accept-data-loss")
	case f.pod == "":
		return manage.Usagef("name the pod whose data are kept with --pod: kubectl turnstone status %s says which still have some", name)
	}
	if f.cluster, f.broker, err = f.find(ctx, name); err != nil {
		return err
	}
	pod, err := f.survivor(ctx)
	if err == nil {
		err = f.send(ctx, pod)
	}
	if err != nil {
		return fmt.Errorf("cannot force a new cluster on pod %s: %w", f.pod, err)
	}
	fmt.Fprintf(f.Out, "pod %s: starting again as the only member of a new cluster\n", pod.Name)
	return f.await(ctx, pod)
}

// survivor returns the pod of the flag, if it has data and no pod serves. The pod cannot check that itself: it may be cut off from a
// majority that works.
func (f *force) survivor(ctx context.Context) (corev1.Pod, error) {
	pods, err := f.cluster.Pods(ctx, f.broker)
	if err != nil {
		return corev1.Pod{}, err
	}
	pod, err := cluster.RunningPod(f.broker, pods, f.pod)
	if err != nil {
		return pod, err
	}
	probes := f.cluster.Probes(ctx, f.broker, cluster.Running(pods))
	if i := slices.IndexFunc(probes, func(p cluster.Probe) bool { return p.Health == cluster.Serving }); i >= 0 {
		return pod, fmt.Errorf("pod %s serves clients, so the broker has a quorum: kubectl turnstone status %s says what the others lack",
			probes[i].Pod.Name, f.broker.Name)
	}
	switch p := probes[slices.IndexFunc(probes, func(p cluster.Probe) bool { return p.Pod.Name == pod.Name })]; p.Health {
	case cluster.Silent:
		return pod, fmt.Errorf("it does not answer: %w", p.Why)
	case cluster.Waiting:
		return pod, errors.New("it has no data that it may use: name a pod that has some")
	default:
		return pod, nil
	}
}

func (f *force) send(ctx context.Context, pod corev1.Pod) error {
	a, err := f.cluster.AdminOf(ctx, f.broker, pod)
	if err != nil {
		return err
	}
	defer a.Close()
	_, err = a.ForceNewCluster(ctx, admin.ForceRequest{AcceptDataLoss: true})
	return err
}

// await waits until the pod serves. Each probe has a tunnel of its own: one ends while the pod does not listen.
func (f *force) await(ctx context.Context, pod corev1.Pod) error {
	limited, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	for f.cluster.Probes(limited, f.broker, []corev1.Pod{pod})[0].Health != cluster.Serving {
		select {
		case <-limited.Done():
			if ctx.Err() != nil {
				return ctx.Err()
			}
			fmt.Fprintf(f.Err, "pod %s: not serving within %s: see kubectl turnstone logs %s --pod %[1]s\n", pod.Name, f.timeout, f.broker.Name)
			return errNo
		case <-time.After(time.Second):
		}
	}
	fmt.Fprintf(f.Out, "pod %s: serving clients; the operator adds the other pods, which kubectl turnstone status %s shows\n", pod.Name, f.broker.Name)
	return nil
}
