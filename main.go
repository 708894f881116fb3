// Command turnstone-operator runs brokers on Kubernetes: it reconciles MessageBrokers and their topology objects.
package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/go-logr/logr"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/discovery"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/backup"
	"github.com/turnstone-mq/turnstone/controllers/broker"
	"github.com/turnstone-mq/turnstone/controllers/connection"
	"github.com/turnstone-mq/turnstone/controllers/foreign"
	"github.com/turnstone-mq/turnstone/controllers/metrics"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/controllers/subscription"
	"github.com/turnstone-mq/turnstone/controllers/topology"
	"github.com/turnstone-mq/turnstone/controllers/undecodable"
	"github.com/turnstone-mq/turnstone/internal/version"
)

// options are the flags.
type options struct {
	brokerImage, namespaces, logLevel, metrics, health string
	brokerProxy, connectionNetworks                    string
	brokerDefaults, podMonitors, clusterDomain         string
	leaderElection                                     bool
	leaderNamespace, lease, owner                      string
	deletionTimeout                                    time.Duration
	workers                                            int
	queueStatusWrites                                  float64
}

func main() {
	o := parse()
	if err := run(ctrl.SetupSignalHandler(), o); err != nil {
		fmt.Fprintln(os.Stderr, "turnstone-operator:", err)
		os.Exit(1)
	}
}

func parse() options {
	var o options
	flag.StringVar(&o.brokerImage, "broker-image", "", "default image of MessageBrokers (required)")
	flag.StringVar(&o.brokerDefaults, "broker-defaults", "", "JSON with defaults for these MessageBroker spec fields: inheritedMetadata, networkPolicy, imagePullSecrets, resources, nodeSelector, tolerations, priorityClassName")
	flag.StringVar(&o.podMonitors, "pod-monitors", "", "JSON with labels, interval and perQueue of a PodMonitor that every MessageBroker gets; none if empty")
	flag.StringVar(&o.namespaces, "namespaces", "", "comma-separated namespaces to watch; all if empty")
	flag.StringVar(&o.clusterDomain, "cluster-domain", resource.DefaultClusterDomain, "DNS domain of the cluster, for the names in certificates")
	flag.StringVar(&o.logLevel, "log-level", "info", "debug, info, warn or error")
	flag.StringVar(&o.metrics, "metrics-address", ":8080", "address of /metrics; 0 disables it")
	flag.StringVar(&o.health, "health-address", ":8081", "address of /healthz and /readyz")
	flag.StringVar(&o.brokerProxy, "broker-proxy", "", "URL of an HTTP proxy to brokers, for an operator that runs outside of the cluster")
	flag.StringVar(&o.connectionNetworks, "connection-networks", "", "comma-separated networks that connection Secrets may point to; without any, connection Secrets are refused")
	flag.BoolVar(&o.leaderElection, "leader-election", true, "work only while this replica is the leader")
	flag.StringVar(&o.leaderNamespace, "leader-election-namespace", "", "namespace of the lease; the pod's namespace if empty")
	flag.StringVar(&o.lease, "leader-election-id", "turnstone-operator", "name of the leader election lease; operators that watch different namespaces need different names")
	flag.DurationVar(&o.deletionTimeout, "deletion-timeout", 5*time.Minute, "how long a deletion waits for a broker that does not answer")
	flag.StringVar(&o.owner, "owner", topology.DefaultOwner, "owner name recorded on objects in brokers; must differ between operators that share a broker")
	flag.IntVar(&o.workers, "workers", 16, "half the number of concurrent writes to the API server")
	flag.Float64Var(&o.queueStatusWrites, "queue-status-writes", 10, "maximum Queue status updates per second for changes of depth, consumers or rates")
	printVersion := flag.Bool("version", false, "print version and commit")
	flag.Parse()
	if *printVersion {
		build := version.Current()
		fmt.Printf("turnstone-operator %s (commit %s)\n", build.Version, build.Commit)
		os.Exit(0)
	}
	return o
}

func run(ctx context.Context, o options) error {
	if o.brokerImage == "" {
		return fmt.Errorf("--broker-image must name the image of brokers")
	}
	if o.workers < 1 || o.queueStatusWrites <= 0 {
		return fmt.Errorf("--workers must be 1 or more and --queue-status-writes more than 0")
	}
	if len(validation.IsDNS1123Subdomain(o.clusterDomain)) > 0 {
		return fmt.Errorf("--cluster-domain=%q: want a domain such as cluster.local", o.clusterDomain)
	}
	topology.TuneMemory()
	var level slog.Level
	if err := level.UnmarshalText([]byte(o.logLevel)); err != nil {
		return fmt.Errorf("--log-level: %w", err)
	}
	ctrl.SetLogger(logr.FromSlogHandler(slog.NewJSONHandler(os.Stderr, &slog.HandlerOptions{Level: level})))
	config, err := ctrl.GetConfig()
	if err != nil {
		return err
	}
	m, err := newManager(config, o)
	if err != nil {
		return err
	}
	if err := addControllers(ctx, m, o); err != nil {
		return err
	}
	return m.Start(ctx)
}

func newManager(config *rest.Config, o options) (ctrl.Manager, error) {
	scheme := runtime.NewScheme()
	utilruntime.Must(clientgoscheme.AddToScheme(scheme))
	utilruntime.Must(v1.AddToScheme(scheme))
	config.DisableCompression = true // a list of many objects costs the API server a third more when it is compressed
	config.QPS = -1                  // the API server's own fairness bounds us better than a number
	build := version.Current()
	config.UserAgent = "turnstone-operator/" + build.Version
	config.Wrap(metrics.Kubernetes)
	config.Wrap(undecodable.Guard)
	metrics.Build(build.Version, build.Commit)
	m, err := ctrl.NewManager(config, ctrl.Options{
		Scheme:                  scheme,
		Cache:                   caches(o.namespaces),
		Metrics:                 metricsserver.Options{BindAddress: o.metrics},
		HealthProbeBindAddress:  o.health,
		LeaderElection:          o.leaderElection,
		LeaderElectionID:        o.lease,
		LeaderElectionNamespace: o.leaderNamespace,
		// Safe because the process ends when the manager does.
		LeaderElectionReleaseOnCancel: true,
	})
	if err != nil {
		return nil, err
	}
	if err := m.AddHealthzCheck("ping", healthz.Ping); err != nil {
		return nil, err
	}
	return m, m.AddReadyzCheck("ping", healthz.Ping)
}

// caches hold our own objects only, without unused fields: the operator's memory does not grow with the cluster.
func caches(namespaces string) cache.Options {
	ours := cache.ByObject{Label: labels.SelectorFromSet(labels.Set{resource.LabelManagedBy: resource.ManagedBy})}
	parts := cache.ByObject{Label: subscription.PartsSelector()} // package topology reads all of them in a way of its own
	o := cache.Options{
		DefaultTransform: cache.TransformStripManagedFields(),
		ByObject: map[client.Object]cache.ByObject{
			&corev1.Secret{}: ours, &corev1.ConfigMap{}: ours, &corev1.Service{}: ours, &corev1.ServiceAccount{}: ours,
			&appsv1.StatefulSet{}: ours, &networkingv1.NetworkPolicy{}: ours, &policyv1.PodDisruptionBudget{}: ours,
			&corev1.PersistentVolumeClaim{}: ours, &v1.Queue{}: parts, &v1.Binding{}: parts,
		},
	}
	for _, n := range list(namespaces) {
		if o.DefaultNamespaces == nil {
			o.DefaultNamespaces = map[string]cache.Config{}
		}
		o.DefaultNamespaces[n] = cache.Config{}
	}
	return o
}

// hasOpenShift reports whether the cluster chooses the users of pods by SecurityContextConstraints.
func hasOpenShift(config *rest.Config) (bool, error) {
	c, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return false, err
	}
	groups, err := c.ServerGroups()
	if err != nil {
		return false, fmt.Errorf("ask the API server for its groups: %w", err)
	}
	return slices.ContainsFunc(groups.Groups, func(g metav1.APIGroup) bool { return g.Name == "security.openshift.io" }), nil
}

// ownNamespace returns the one in which the operator runs, as its service account has it; empty outside of a cluster.
func ownNamespace() string {
	text, err := os.ReadFile("/var/run/secrets/kubernetes.io/serviceaccount/namespace")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(text))
}

// networks reads --connection-networks.
func networks(text string) ([]netip.Prefix, error) {
	var out []netip.Prefix
	for _, n := range list(text) {
		if n == "none" {
			continue
		}
		p, err := netip.ParsePrefix(n)
		if err != nil {
			return nil, fmt.Errorf("--connection-networks: %q is not a network such as 10.0.0.0/8", n)
		}
		out = append(out, p)
	}
	return out, nil
}

// list splits a text with commas.
func list(text string) (out []string) {
	for n := range strings.SplitSeq(text, ",") {
		if n = strings.TrimSpace(n); n != "" {
			out = append(out, n)
		}
	}
	return out
}

// lastLines returns how to read the last line that a container of a pod has logged.
func lastLines(m ctrl.Manager) (func(context.Context, types.NamespacedName, string) (string, error), error) {
	c, err := corev1client.NewForConfigAndClient(m.GetConfig(), m.GetHTTPClient())
	if err != nil {
		return nil, fmt.Errorf("client for logs: %w", err)
	}
	return func(ctx context.Context, pod types.NamespacedName, container string) (string, error) {
		const maxSize = 1024 // bytes
		o := &corev1.PodLogOptions{Container: container, TailLines: new(int64(1)), LimitBytes: new(int64(maxSize))}
		line, err := c.Pods(pod.Namespace).GetLogs(pod.Name, o).DoRaw(ctx)
		return strings.TrimSpace(string(line)), err
	}, nil
}

func addControllers(ctx context.Context, m ctrl.Manager, o options) error {
	connections := &connection.Pool{Reader: m.GetClient(), Live: m.GetAPIReader()}
	var err error
	if connections.Networks, err = networks(o.connectionNetworks); err != nil {
		return err
	}
	secrets, err := foreign.New(m, caches(o.namespaces).DefaultNamespaces)
	if err != nil {
		return err
	}
	if o.brokerProxy != "" {
		proxy, err := url.Parse(o.brokerProxy)
		if err != nil || proxy.Host == "" {
			return fmt.Errorf("--broker-proxy=%q: want http://HOST:PORT", o.brokerProxy)
		}
		connections.Proxy = proxy
	}
	openShift, err := hasOpenShift(m.GetConfig())
	if err != nil {
		return err
	}
	brokers := &broker.Reconciler{
		Client: m.GetClient(), Live: m.GetAPIReader(), Scheme: m.GetScheme(), Events: m.GetEventRecorder("turnstone-operator"),
		Image: o.brokerImage, Namespace: ownNamespace(), OpenShift: openShift, Connections: connections, Foreign: secrets, Now: time.Now,
		ClusterDomain: o.clusterDomain,
	}
	if brokers.Defaults, err = resource.ParseDefaults(o.brokerDefaults); err != nil {
		return fmt.Errorf("--broker-defaults: %w", err)
	}
	if brokers.PodMonitors, err = resource.ParsePodMonitors(o.podMonitors); err != nil {
		return fmt.Errorf("--pod-monitors: %w", err)
	}
	if brokers.Logs, err = lastLines(m); err != nil {
		return err
	}
	if brokers.Issuer, err = broker.IssuerOf(m.GetConfig()); err != nil {
		return err
	}
	if err := brokers.Setup(ctx, m); err != nil {
		return fmt.Errorf("controller of MessageBroker: %w", err)
	}
	if err := (&backup.Reconciler{Brokers: brokers}).Setup(m); err != nil {
		return fmt.Errorf("controller of Backup: %w", err)
	}
	lives := topology.Options{
		Connections: connections, Foreign: secrets, ReleaseAfter: o.deletionTimeout, Concurrency: o.workers, Owner: o.owner,
		QueueStatusWrites: o.queueStatusWrites, Namespaces: list(o.namespaces), OnLinkChange: brokers.LinksChanged,
	}
	if err := topology.SetupWithManager(ctx, m, lives); err != nil {
		return fmt.Errorf("topology controller: %w", err)
	}
	if err := subscription.Setup(ctx, m); err != nil {
		return fmt.Errorf("controller of Subscription: %w", err)
	}
	return metrics.Objects(m)
}
