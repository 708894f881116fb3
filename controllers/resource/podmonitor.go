package resource

import (
	"bytes"
	"encoding/json"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// PodMonitors configure how Prometheus reads the metrics of all brokers of an operator.
type PodMonitors struct {
	// Labels by which Prometheus chooses PodMonitors.
	Labels map[string]string `json:"labels,omitempty"`
	// Interval of scrapes, such as 30s; empty is that of Prometheus.
	Interval string `json:"interval,omitempty"`
	// PerQueue reads the metrics of each queue, too.
	PerQueue bool `json:"perQueue,omitempty"`
}

// ParsePodMonitors reads them as JSON; nil for an empty text, for no PodMonitors. Unknown keys are errors.
func ParsePodMonitors(text string) (*PodMonitors, error) {
	if text == "" {
		return nil, nil
	}
	m := &PodMonitors{}
	decoder := json.NewDecoder(bytes.NewReader([]byte(text)))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(m); err != nil {
		return nil, fmt.Errorf("PodMonitors of brokers: %w", err)
	}
	return m, nil
}

// PodMonitorKind is a kind of prometheus-operator.
var PodMonitorKind = schema.GroupVersionKind{Group: "monitoring.coreos.com", Version: "v1", Kind: "PodMonitor"}

// MonitoringUser reads metrics, with the password in the Secret MonitoringSecret.
const MonitoringUser = "turnstone-monitoring"

func MonitoringSecret(broker string) string { return broker + "-monitoring" }

// AnnotationScraped marks the Secret MonitoringSecret while there is a PodMonitor.
const AnnotationScraped = "messaging.turnstone.dev/scraped"

// PodMonitor makes Prometheus read the metrics of a broker. ServerName is a name for which the admin API has a certificate.
func PodMonitor(b *v1.MessageBroker, m PodMonitors, serverName string) *unstructured.Unstructured {
	u := Foreign(b, PodMonitorKind, b.Name)
	u.SetLabels(labels.Merge(m.Labels, Labels(b.Name)))
	paths := []string{"/metrics"}
	if m.PerQueue {
		paths = append(paths, "/metrics/queues")
	}
	var endpoints []any
	for _, path := range paths {
		endpoints = append(endpoints, metricsEndpoint(b, m, path, serverName))
	}
	u.Object["spec"] = map[string]any{"selector": map[string]any{"matchLabels": table(Selector(b.Name))}, "podMetricsEndpoints": endpoints}
	return u
}

func metricsEndpoint(b *v1.MessageBroker, m PodMonitors, path, serverName string) map[string]any {
	from := func(secret, key string) map[string]any { return map[string]any{"name": secret, "key": key} }
	tls := map[string]any{"serverName": serverName, "ca": map[string]any{"secret": from(AdminAuthority(b))}}
	e := map[string]any{
		"port": "https", "scheme": "https", "path": path, "tlsConfig": tls,
		"basicAuth": map[string]any{
			"username": from(MonitoringSecret(b.Name), KeyUsername), "password": from(MonitoringSecret(b.Name), KeyPassword),
		},
		"relabelings": []any{map[string]any{"sourceLabels": []any{"__meta_kubernetes_pod_label_app_kubernetes_io_instance"}, "targetLabel": "broker"}},
	}
	if m.Interval != "" {
		e["interval"] = m.Interval
	}
	return e
}
