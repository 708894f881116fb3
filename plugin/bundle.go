package plugin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/controllers/topology"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/plugin/bundle"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
)

// collector gathers the files of a debug bundle.
type collector struct {
	*plugin
	file  string
	lines int64
	since time.Duration

	cluster *cluster.Cluster
	broker  *v1.MessageBroker
	bundle  *bundle.Bundle
	pods    []corev1.Pod
	users   map[string]*v1.User

	mu      sync.Mutex        // guards the next two while several pods are asked
	missing []string          // the parts that could not be gathered, and why
	later   map[string][]byte // files by name, held until all secrets are known
}

func (p *plugin) bundleCommand() *cobra.Command {
	d := &collector{plugin: p, later: make(map[string][]byte)}
	c := &cobra.Command{
		Use:   "debug-bundle BROKER [flags]",
		Short: "Collect diagnostics into one file, without secrets",
		Long: "Collect a broker's diagnostics into a .tar.gz: its objects, pods, events and logs, the operator's logs, and the broker's active\n" +
			"configuration, queues, connections, metrics and goroutines. Omitted are the contents of Secrets, the values of environment variables and\n" +
			"third-party annotations, and any text that equals a value of the broker's Secrets or looks like a password, hash, key or token.\n" +
			"Messages are not included; addresses and the names of queues, topics and clients are.",
		Example: "  kubectl turnstone debug-bundle broker --since 24h -o bundle.tar.gz",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: first(p.brokers),
		RunE: func(c *cobra.Command, args []string) error { return d.run(c.Context(), args[0]) },
	}
	f := c.Flags()
	f.StringVarP(&d.file, "output", "o", "", "`FILE`, or - for standard output (default turnstone-BROKER-TIME.tar.gz)")
	f.Int64Var(&d.lines, "log-lines", 20_000, "number of recent lines of each log")
	f.DurationVar(&d.since, "since", 0, "only logs newer than this, such as 24h")
	p.addAddress(c)
	return c
}

func (d *collector) run(ctx context.Context, name string) (err error) {
	if d.cluster, d.broker, err = d.find(ctx, name); err != nil {
		return err
	}
	now := time.Now().UTC()
	folder := fmt.Sprintf("turnstone-%s-%s", name, now.Format("20060102-150405"))
	d.file = cmp.Or(d.file, folder+".tar.gz")
	out := d.Out
	if d.file != "-" {
		const private = 0o600
		f, err := os.OpenFile(d.file, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, private)
		if err != nil {
			return err
		}
		defer f.Close() //nolint:errcheck // the error of closing the bundle counts
		out = f
	}
	d.bundle = bundle.New(out, folder, now)
	d.gather(ctx)
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := d.write(now); err != nil {
		return err
	}
	for _, m := range d.missing {
		fmt.Fprintf(d.Err, "note: not in the bundle: %s\n", console.Visible(m))
	}
	if d.file != "-" {
		fmt.Fprintln(d.Out, d.file)
	}
	return nil
}

// gather continues after failures: a bundle is for a system with faults.
func (d *collector) gather(ctx context.Context) {
	for _, step := range []struct {
		subject string
		do      func(context.Context) error
	}{
		{"objects", d.objects}, {"secrets", d.secrets}, {"Kubernetes objects", d.resources}, {"events", d.events},
		{"logs of the broker", d.logs}, {"logs of the operator", d.operator}, {"the broker's own state", d.live},
	} {
		if err := step.do(ctx); err != nil {
			d.miss(step.subject, err)
		}
	}
}

func (d *collector) miss(subject string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.missing = append(d.missing, fmt.Sprintf("%s: %v", subject, cluster.ExplainAdmin(err)))
}

func (d *collector) add(name string, content []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.later[name] = content
}

// write writes all files, when all secrets are known.
func (d *collector) write(now time.Time) error {
	d.add("README.txt", d.readme(now))
	for _, name := range slices.Sorted(maps.Keys(d.later)) {
		if err := d.bundle.Add(name, d.later[name]); err != nil {
			return err
		}
	}
	return d.bundle.Close()
}

func (d *collector) readme(now time.Time) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "Debug bundle of MessageBroker %s/%s, made at %s.\n\n", d.broker.Namespace, d.broker.Name, now.Format(time.RFC3339))
	fmt.Fprintf(&b, "Secrets and possible secrets are replaced with %s.\n\nFiles:\n", bundle.Removed)
	for _, name := range slices.Sorted(maps.Keys(d.later)) {
		fmt.Fprintf(&b, "  %s\n", name)
	}
	if len(d.missing) > 0 {
		fmt.Fprintf(&b, "\nNot gathered:\n")
		for _, m := range d.missing {
			fmt.Fprintf(&b, "  %s\n", m)
		}
	}
	return b.Bytes()
}

// manifests adds objects as one file.
func (d *collector) manifests(name string, objects ...runtime.Object) error {
	text, err := d.bundle.Manifests(objects)
	if err == nil && len(objects) > 0 {
		d.add(name, text)
	}
	return err
}

func (d *collector) objects(ctx context.Context) error {
	b := d.broker.DeepCopy()
	b.SetGroupVersionKind(v1.GroupVersion.WithKind("MessageBroker"))
	if err := d.manifests("broker.yaml", b); err != nil {
		return err
	}
	objects, err := d.cluster.Topology(ctx, d.broker.Namespace, d.broker.Name)
	if err != nil {
		return err
	}
	d.users = usersOf(objects)
	byKind := make(map[string][]runtime.Object)
	for _, o := range objects {
		kind := o.GetObjectKind().GroupVersionKind().Kind
		byKind[kind] = append(byKind[kind], o)
	}
	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		if err := d.manifests("objects/"+strings.ToLower(kind)+".yaml", byKind[kind]...); err != nil {
			return err
		}
	}
	return nil
}

// public are the keys of Secrets whose values are not secret.
var public = []string{resource.KeyUsername, resource.KeyCA, corev1.TLSCertKey, "type", "provider", "host", "hosts", "port", "ports"}

// secrets lists names and keys of the broker's Secrets, and marks their values as secret.
func (d *collector) secrets(ctx context.Context) error {
	name := d.broker.Name
	wanted := []string{resource.AdminSecret(name), resource.DefaultUserSecret(name), resource.AuthoritySecret(name), resource.ServerSecret(name)}
	for _, u := range d.users {
		wanted = append(wanted, u.SecretTemplate().Name)
		if r := u.Spec.PasswordSecretRef; r != nil {
			wanted = append(wanted, r.Name)
		}
	}
	list := &corev1.SecretList{}
	if err := d.cluster.Client.List(ctx, list, kube.InNamespace(d.broker.Namespace)); err != nil {
		return fmt.Errorf("their values can be redacted by pattern only: %w", cluster.Explain(err))
	}
	var text bytes.Buffer
	for _, s := range list.Items {
		if !slices.Contains(wanted, s.Name) && s.Labels[resource.LabelInstance] != name {
			continue
		}
		fmt.Fprintf(&text, "%s (%s): %s\n", s.Name, s.Type, strings.Join(slices.Sorted(maps.Keys(s.Data)), ", "))
		for key, value := range s.Data {
			if !slices.Contains(public, key) {
				d.bundle.Know(value)
			}
		}
	}
	d.add("kubernetes/secrets.txt", text.Bytes())
	return nil
}

// resources adds the objects that the operator makes for a MessageBroker.
func (d *collector) resources(ctx context.Context) (err error) {
	if d.pods, err = d.cluster.Pods(ctx, d.broker); err != nil {
		return err
	}
	for name, list := range map[string]kube.ObjectList{
		"pods": &corev1.PodList{}, "statefulsets": &appsv1.StatefulSetList{}, "services": &corev1.ServiceList{}, "configmaps": &corev1.ConfigMapList{},
		"persistentvolumeclaims": &corev1.PersistentVolumeClaimList{}, "networkpolicies": &networkingv1.NetworkPolicyList{},
		"poddisruptionbudgets": &policyv1.PodDisruptionBudgetList{},
	} {
		if err := d.cluster.Client.List(ctx, list, kube.InNamespace(d.broker.Namespace), kube.MatchingLabels(resource.Selector(d.broker.Name))); err != nil {
			d.miss(name, cluster.Explain(err))
			continue
		}
		items, err := meta.ExtractList(list)
		if err != nil {
			return err
		}
		if err := d.manifests("kubernetes/"+name+".yaml", items...); err != nil {
			return err
		}
	}
	return nil
}

func (d *collector) events(ctx context.Context) error {
	list := &corev1.EventList{}
	if err := d.cluster.Client.List(ctx, list, kube.InNamespace(d.broker.Namespace)); err != nil {
		return cluster.Explain(err)
	}
	slices.SortFunc(list.Items, func(a, b corev1.Event) int { return resource.LastSeen(a).Compare(resource.LastSeen(b)) })
	var text bytes.Buffer
	for _, e := range list.Items {
		o := e.InvolvedObject
		if !d.concerns(o) {
			continue
		}
		fmt.Fprintf(&text, "%s %s %s/%s %s: %s (%s)\n", resource.LastSeen(e).UTC().Format(time.RFC3339), e.Type, o.Kind, o.Name, e.Reason, e.Message, plural(int(max(e.Count, 1)), "time", "times"))
	}
	d.add("kubernetes/events.txt", text.Bytes())
	return nil
}

// concerns reports whether an object belongs to the broker: ours by its kind, the others by their name, which begins
// with the broker's.
func (d *collector) concerns(o corev1.ObjectReference) bool {
	return strings.HasPrefix(o.APIVersion, v1.GroupVersion.Group+"/") ||
		o.Name == d.broker.Name || strings.HasPrefix(o.Name, d.broker.Name+"-") || strings.HasPrefix(o.Name, "data-"+d.broker.Name+"-")
}

func (d *collector) logs(ctx context.Context) error {
	for _, pod := range d.pods {
		d.podLogs(ctx, pod, "logs/"+pod.Name)
	}
	return nil
}

// podLogs adds the logs of a pod's containers, before the last restart too.
func (d *collector) podLogs(ctx context.Context, pod corev1.Pod, name string) {
	for _, s := range pod.Status.ContainerStatuses {
		d.containerLog(ctx, pod, s.Name, false, fmt.Sprintf("%s.%s.log", name, s.Name))
		if s.RestartCount > 0 {
			d.containerLog(ctx, pod, s.Name, true, fmt.Sprintf("%s.%s.previous.log", name, s.Name))
		}
	}
}

func (d *collector) containerLog(ctx context.Context, pod corev1.Pod, container string, previous bool, name string) {
	const maxLogBytes, timeout = 32 << 20, time.Minute
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	o := &corev1.PodLogOptions{Container: container, Previous: previous, TailLines: &d.lines, LimitBytes: new(int64(maxLogBytes))}
	stream, err := d.cluster.Logs(ctx, pod, o, d.since)
	if err != nil {
		d.miss(name, err)
		return
	}
	defer stream.Close()
	text, err := io.ReadAll(io.LimitReader(stream, maxLogBytes))
	if err != nil {
		d.miss(name, err)
	}
	d.add(name, text)
}

func (d *collector) operator(ctx context.Context) error {
	list := &corev1.PodList{}
	if err := d.cluster.Client.List(ctx, list, kube.MatchingLabels{resource.LabelName: "turnstone-operator"}); err != nil {
		return cluster.Explain(err)
	}
	for _, pod := range list.Items {
		d.podLogs(ctx, pod, "operator/"+pod.Name)
	}
	return nil
}

// live adds the broker's own report of its state. Of several pods, each has a folder with the parts that differ between them.
func (d *collector) live(ctx context.Context) error {
	const timeout = 30 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var asking sync.WaitGroup
	defer asking.Wait()
	several := len(d.pods) > 1 && d.address == ""
	for _, pod := range d.pods {
		if several {
			asking.Go(func() { d.askPod(ctx, pod) }) // ends with ctx
		}
	}
	a, err := d.cluster.Admin(ctx, d.broker, d.address)
	if err != nil {
		return err
	}
	defer a.Close()
	if !several {
		d.askNode(ctx, "broker/", a)
	}
	d.ask("broker/", map[string]func() ([]byte, error){
		"queues.json":  func() ([]byte, error) { return encoded(a.Queues(ctx, "")) },
		"objects.json": func() ([]byte, error) { return encoded(a.Objects(ctx, "", "")) },
		"digests.json": func() ([]byte, error) { return encoded(a.Digest(ctx, topology.DefaultOwner)) },
	})
	return nil
}

func (d *collector) askPod(ctx context.Context, pod corev1.Pod) {
	folder := "broker/" + pod.Name + "/"
	a, err := d.cluster.AdminOf(ctx, d.broker, pod)
	if err != nil {
		d.miss(folder, err)
		return
	}
	defer a.Close()
	d.askNode(ctx, folder, a)
}

// askNode adds the state of one process. A member that has restarted without a quorum gives only a part.
func (d *collector) askNode(ctx context.Context, folder string, a *cluster.Admin) {
	files := map[string]func() ([]byte, error){
		"ready.json":         func() ([]byte, error) { return encoded(a.Ready(ctx)) },
		"safe-to-stop.json":  func() ([]byte, error) { return encoded(a.SafeToStop(ctx)) },
		"config.json":        func() ([]byte, error) { return encoded(a.Config(ctx)) },
		"connections.json":   func() ([]byte, error) { return encoded(a.Connections(ctx)) },
		"metrics.txt":        func() ([]byte, error) { return a.Metrics(ctx, false) },
		"metrics-queues.txt": func() ([]byte, error) { return a.Metrics(ctx, true) },
		"goroutines.txt":     func() ([]byte, error) { return a.Goroutines(ctx) },
	}
	if members, err := a.Members(ctx); err == nil { // a single node has none
		files["members.json"] = func() ([]byte, error) { return encoded(members, nil) }
	}
	d.ask(folder, files)
}

func (d *collector) ask(folder string, files map[string]func() ([]byte, error)) {
	for name, ask := range files {
		if text, err := ask(); err != nil {
			d.miss(folder+name, err)
		} else {
			d.add(folder+name, text)
		}
	}
}

func encoded(v any, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return json.MarshalIndent(v, "", "  ")
}
