package server

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"regexp"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
	"github.com/turnstone-mq/turnstone/internal/testkit/manual"
)

// TestMetricsAreDocumented compares the exposed metrics with the list from which docs/reference/metrics.md is generated.
func TestMetricsAreDocumented(t *testing.T) {
	s := withHub(t)
	if err := s.loadCertificates(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.openFleets(t.Context()), s.describeBroker(t.Context()), s.startFleets(t.Context()), s.startFrontEnds(t.Context()), s.listenVendors(t.Context())); err != nil {
		t.Fatal(err)
	}
	defer s.drain() //nolint:errcheck // it has no connection
	m := newMonitor(s)
	if _, err := s.hub.VirtualHost("/"); err != nil {
		t.Fatal(err)
	}
	all := exposed(t, m.Handler())
	for _, g := range []metrics.Group{ // a group is exposed only while it has samples
		m.byQueue(), m.byQueueAndFate(), m.ofCluster(), m.byPeer(), m.byOwner(), m.byBacklog(), m.byLoginSource(), m.byAuditCategory(), m.byLink(), m.byRule(),
	} {
		for _, metric := range g.Metrics {
			kind := "gauge"
			if metric.Counts {
				kind = "counter"
			}
			all = append(all, manual.Metric{Name: metric.Name, Type: kind, Help: metric.Help, Labels: g.Labels})
		}
	}
	golden.Equal(t, "testdata/metrics.tsv", manual.Metrics(all))
}

var (
	familyWithSeries = regexp.MustCompile(`(?m)^# HELP (turnstone_\w+) (.*)\n# TYPE \w+ (\w+)\n(.*)$`)
	labelName        = regexp.MustCompile(`(\w+)="`)
)

func exposed(t *testing.T, h http.Handler) (all []manual.Metric) {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	if w.Code != http.StatusOK {
		t.Fatalf("metrics: %d %s", w.Code, w.Body)
	}
	for _, family := range familyWithSeries.FindAllStringSubmatch(w.Body.String(), -1) {
		m := manual.Metric{Name: family[1], Help: family[2], Type: family[3]}
		for _, label := range labelName.FindAllStringSubmatch(family[4], -1) {
			if label[1] != "le" { // of a histogram's buckets
				m.Labels = append(m.Labels, label[1])
			}
		}
		all = append(all, m)
	}
	return all
}
