// Package cluster has the kubectl plugin's connections: to the Kubernetes API by kubectl's flags, to a broker's
// objects and pods in it, and to the ports of those pods. Package plugin uses them for its commands.
package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// Scheme has the kinds of Kubernetes and ours.
var Scheme = func() *runtime.Scheme {
	s := runtime.NewScheme()
	utilruntime.Must(errors.Join(scheme.AddToScheme(s), v1.AddToScheme(s))) // it fails for two types of one name
	return s
}()

// Cluster is a Kubernetes cluster with the permissions of the user. It is safe for concurrent use.
type Cluster struct {
	Client    client.Client
	Clientset kubernetes.Interface
	Namespace string // from the flags or the kubeconfig

	config *rest.Config
}

// New reads the flags and the kubeconfig. It does not connect.
func New(flags genericclioptions.RESTClientGetter) (*Cluster, error) {
	config, err := flags.ToRESTConfig()
	if err != nil {
		return nil, fmt.Errorf("kubeconfig: %w (name one with --kubeconfig or KUBECONFIG, or a context with --context)", err)
	}
	namespace, _, err := flags.ToRawKubeConfigLoader().Namespace()
	if err != nil {
		return nil, fmt.Errorf("kubeconfig: %w", err)
	}
	config = rest.CopyConfig(config)
	config.QPS, config.Burst = 50, 100 // a person is waiting
	return From(config, namespace)
}

// From makes a Cluster from a configuration.
func From(config *rest.Config, namespace string) (*Cluster, error) {
	c, err := client.New(config, client.Options{Scheme: Scheme})
	if err != nil {
		return nil, fmt.Errorf("kubernetes: %w", err)
	}
	set, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("kubernetes: %w", err)
	}
	return &Cluster{Client: c, Clientset: set, Namespace: namespace, config: config}, nil
}

// Explain adds the remedy to an error of the Kubernetes API.
func Explain(err error) error {
	switch {
	case err == nil:
		return nil
	case meta.IsNoMatchError(err):
		return fmt.Errorf("%w: Turnstone's kinds are not installed in this cluster: install the chart turnstone-operator, or choose another --context", err)
	case apierrors.IsForbidden(err):
		return fmt.Errorf("%w: ask for a Role with that verb, or use another --context", err)
	case apierrors.IsUnauthorized(err):
		return fmt.Errorf("%w: log in to the cluster again", err)
	case errors.As(err, new(*net.OpError)), errors.As(err, new(*url.Error)):
		return fmt.Errorf("%w: is the cluster of this --context up?", err)
	}
	return err
}

// Broker returns a MessageBroker. If it does not exist, the error names the existing ones.
func (c *Cluster) Broker(ctx context.Context, name string) (*v1.MessageBroker, error) {
	b := &v1.MessageBroker{}
	err := c.Client.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: name}, b)
	if !apierrors.IsNotFound(err) {
		return b, Explain(err)
	}
	there, listErr := c.Brokers(ctx, c.Namespace)
	if listErr != nil || len(there) == 0 {
		return nil, fmt.Errorf("there is no MessageBroker in namespace %q: name its namespace with -n", c.Namespace)
	}
	var names []string
	for _, b := range there {
		names = append(names, b.Name)
	}
	return nil, fmt.Errorf("MessageBroker %q does not exist in namespace %q; there is %s", name, c.Namespace, strings.Join(names, ", "))
}

// Brokers returns those of a namespace, or of all with an empty one.
func (c *Cluster) Brokers(ctx context.Context, namespace string) ([]v1.MessageBroker, error) {
	list := &v1.MessageBrokerList{}
	if err := c.Client.List(ctx, list, client.InNamespace(namespace)); err != nil {
		return nil, Explain(err)
	}
	return list.Items, nil
}

// Topology returns the topology objects of a namespace, in the order of object.Kinds and names; those of one broker
// if it is named. It leaves out kinds that a cluster with other CustomResourceDefinitions does not know.
func (c *Cluster) Topology(ctx context.Context, namespace, broker string) ([]v1.Topology, error) {
	var out []v1.Topology
	var unknown []error
	for _, kind := range object.Kinds {
		some, err := c.ListKind(ctx, kind, namespace, broker)
		switch {
		case meta.IsNoMatchError(err) || apierrors.IsNotFound(err):
			unknown = append(unknown, err)
		case err != nil:
			return nil, fmt.Errorf("list %s: %w", kind, Explain(err))
		}
		out = append(out, some...)
	}
	if len(unknown) == len(object.Kinds) {
		return nil, Explain(unknown[0])
	}
	return out, nil
}

// ListKind returns the objects of a kind.
func (c *Cluster) ListKind(ctx context.Context, kind object.Kind, namespace, broker string) (out []v1.Topology, err error) {
	list, err := Scheme.New(v1.GroupVersion.WithKind(string(kind) + "List"))
	if err != nil {
		return nil, err // a kind without a type: a bug
	}
	const page = 1000
	for more := (&client.ListOptions{Namespace: namespace, Limit: page}); ; {
		if err := c.Client.List(ctx, list.(client.ObjectList), more); err != nil {
			return nil, err
		}
		if err := meta.EachListItem(list, func(o runtime.Object) error {
			if t := o.DeepCopyObject().(v1.Topology); broker == "" || t.BrokerName() == broker {
				t.GetObjectKind().SetGroupVersionKind(v1.GroupVersion.WithKind(string(kind)))
				out = append(out, t)
			}
			return nil
		}); err != nil {
			return nil, err
		}
		if more.Continue = list.(client.ObjectList).GetContinue(); more.Continue == "" {
			return out, nil
		}
	}
}

// Pods returns a broker's pods by name.
func (c *Cluster) Pods(ctx context.Context, b *v1.MessageBroker) ([]corev1.Pod, error) {
	list := &corev1.PodList{}
	if err := c.Client.List(ctx, list, client.InNamespace(b.Namespace), client.MatchingLabels(resource.Selector(b.Name))); err != nil {
		return nil, fmt.Errorf("list pods: %w", Explain(err))
	}
	slices.SortFunc(list.Items, func(a, b corev1.Pod) int { return strings.Compare(a.Name, b.Name) })
	return list.Items, nil
}

// Logs opens the log of a pod; if since is positive, only its lines that are newer.
func (c *Cluster) Logs(ctx context.Context, pod corev1.Pod, o *corev1.PodLogOptions, since time.Duration) (io.ReadCloser, error) {
	if since > 0 {
		o.SinceSeconds = new(int64(max(since/time.Second, 1)))
	}
	stream, err := c.Clientset.CoreV1().Pods(pod.Namespace).GetLogs(pod.Name, o).Stream(ctx)
	return stream, Explain(err)
}

// Running returns the pods that accept connections, ready ones first.
func Running(pods []corev1.Pod) []corev1.Pod {
	out := slices.DeleteFunc(slices.Clone(pods), func(p corev1.Pod) bool { return p.Status.Phase != corev1.PodRunning })
	slices.SortStableFunc(out, func(a, b corev1.Pod) int { return rank(a) - rank(b) })
	return out
}

// Named returns the one of a broker's pods that has a name. If there is none, the error names the others.
func Named(b *v1.MessageBroker, pods []corev1.Pod, name string) (corev1.Pod, error) {
	var names []string
	for _, p := range pods {
		if p.Name == name {
			return p, nil
		}
		names = append(names, p.Name)
	}
	return corev1.Pod{}, fmt.Errorf("MessageBroker %q has no pod %s; it has %s", b.Name, name, cmp.Or(strings.Join(names, ", "), "none"))
}

// RunningPod is Named for a pod that must run.
func RunningPod(b *v1.MessageBroker, pods []corev1.Pod, name string) (corev1.Pod, error) {
	p, err := Named(b, pods, name)
	if err == nil && p.Status.Phase != corev1.PodRunning {
		err = fmt.Errorf("pod %s of MessageBroker %q is not running", name, b.Name)
	}
	return p, err
}

func rank(p corev1.Pod) int {
	switch {
	case !p.DeletionTimestamp.IsZero():
		return 2
	case !resource.IsReady(&p):
		return 1
	}
	return 0
}

// WhyNotRunning returns why none of a broker's pods accepts connections.
func WhyNotRunning(b *v1.MessageBroker, pods []corev1.Pod) error {
	for _, p := range pods {
		if problems := resource.Problems(&p); len(problems) > 0 {
			return fmt.Errorf("no pod of MessageBroker %q runs: pod %s: %s", b.Name, p.Name, strings.Join(problems, "; "))
		}
	}
	return fmt.Errorf("no pod of MessageBroker %q runs: kubectl turnstone status %s says why", b.Name, b.Name)
}
