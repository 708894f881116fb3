package metrics

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
	"github.com/turnstone-mq/turnstone/internal/testkit/manual"
)

const prefix = "turnstone_operator_"

// TestMetricsAreDocumented compares the registered metrics with the list from which docs/reference/metrics.md is generated.
func TestMetricsAreDocumented(t *testing.T) {
	addSamples(t)
	families, err := ctrlmetrics.Registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var all []manual.Metric
	for _, f := range families {
		if !strings.HasPrefix(f.GetName(), prefix) {
			continue
		}
		m := manual.Metric{Name: f.GetName(), Type: strings.ToLower(f.GetType().String()), Help: f.GetHelp()}
		for _, label := range f.Metric[0].Label {
			m.Labels = append(m.Labels, label.GetName())
		}
		all = append(all, m)
	}
	if n := countRegistered(); len(all) != n {
		t.Fatalf("only %d of %d metrics have a sample: add one in addSamples", len(all), n)
	}
	golden.Equal(t, "testdata/metrics.tsv", manual.Metrics(all))
}

// addSamples gives each metric a series, without which a registry does not tell its type.
func addSamples(t *testing.T) {
	kubernetesRequests.WithLabelValues("", "", "")
	adminRequests.WithLabelValues("", "")
	adminSeconds.WithLabelValues("")
	Changed("", "")
	Build("", "")
	var broker v1.MessageBroker
	broker.Status.Conditions = []metav1.Condition{{Type: condition.BackupSucceeded}, {Type: condition.ClientsServed}}
	objects.reader.Store(new(client.Reader(cache{brokers: []v1.MessageBroker{broker}})))
	t.Cleanup(func() { objects.reader.Store(nil) })
}

func countRegistered() (n int) {
	descriptions := make(chan *prometheus.Desc)
	go func() { // ends with the last description
		ctrlmetrics.Registry.(prometheus.Collector).Describe(descriptions)
		close(descriptions)
	}()
	for d := range descriptions {
		if strings.Contains(d.String(), prefix) {
			n++
		}
	}
	return n
}
