// Package metrics has the operator's own metrics: calls to the Kubernetes API and to brokers, changes with their
// outcomes, and the states of objects. The operator serves them together with controller-runtime's metrics.
// docs/reference/metrics.md lists the names.
package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"
)

var (
	kubernetesRequests = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "turnstone_operator_kubernetes_requests_total",
		Help: "Calls of the Kubernetes API, by resource, verb and status code; error means no response.",
	}, []string{"resource", "verb", "code"})
	adminRequests = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "turnstone_operator_admin_requests_total",
		Help: "Calls of the admin APIs of brokers, by path and status code; error means no response.",
	}, []string{"path", "code"})
	adminSeconds = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "turnstone_operator_admin_request_seconds",
		Help:    "Time until admin APIs began to respond.",
		Buckets: []float64{.001, .005, .01, .05, .1, .5, 1, 5, 20},
	}, []string{"path"})
	batches = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "turnstone_operator_batch_changes",
		Help:    "Number of changes sent to a broker per call.",
		Buckets: []float64{1, 10, 50, 100, 250, 500, 1000},
	})
	results = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "turnstone_operator_changes_total",
		Help: "Changes sent to brokers, by kind and outcome.",
	}, []string{"kind", "outcome"})
	build = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "turnstone_operator_build_info",
		Help: "Version of the running operator; always 1.",
	}, []string{"version", "commit"})
)

func init() {
	ctrlmetrics.Registry.MustRegister(kubernetesRequests, adminRequests, adminSeconds, batches, results, build, objects)
}

// Build sets the version of the operator.
func Build(version, commit string) { build.WithLabelValues(version, commit).Set(1) }

// Batch counts a call to a broker with a number of changes.
func Batch(changes int) { batches.Observe(float64(changes)) }

// Changed counts a change of an object by its outcome.
func Changed(kind, outcome string) { results.WithLabelValues(kind, outcome).Inc() }
