package server

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
)

const operations = "../../docs/operate/monitoring.md"

// TestMetricsAreDocumented compares the tables of docs/operate/monitoring.md with the exposed metrics.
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
	rows := append(exposed(t, m.Handler()), slices.Concat(groupRows(m.byQueue()), groupRows(m.byQueueAndFate()), groupRows(m.ofCluster()), groupRows(m.byPeer()))...)
	raw, err := os.ReadFile(operations)
	if err != nil {
		t.Fatal(err)
	}
	var documented []string
	for line := range strings.SplitSeq(string(raw), "\n") {
		if strings.HasPrefix(line, "| `turnstone_") && !strings.HasPrefix(line, "| `turnstone_operator_") {
			documented = append(documented, line)
		}
	}
	rows = slices.Concat(rows, groupRows(m.byOwner()), groupRows(m.byBacklog()), groupRows(m.byLoginSource()), groupRows(m.byAuditCategory()), groupRows(m.byLink()), groupRows(m.byRule()))
	slices.Sort(rows)
	rows = slices.Compact(rows) // a group is exposed only while it has samples
	slices.Sort(documented)
	if !slices.Equal(rows, documented) {
		t.Errorf("docs/operate/monitoring.md should have\n%s\nand has\n%s", strings.Join(rows, "\n"), strings.Join(documented, "\n"))
	}
}

var help = regexp.MustCompile(`(?m)^# HELP (turnstone_\w+) (.*)\n# TYPE \w+ (\w+)$`)

func exposed(t *testing.T, h http.Handler) (rows []string) {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	if w.Code != http.StatusOK {
		t.Fatalf("metrics: %d %s", w.Code, w.Body)
	}
	for _, m := range help.FindAllStringSubmatch(w.Body.String(), -1) {
		rows = append(rows, row(m[1], m[3], m[2]))
	}
	return rows
}

func groupRows(g metrics.Group) (rows []string) {
	for _, m := range g.Metrics {
		kind := "gauge"
		if m.Counts {
			kind = "counter"
		}
		rows = append(rows, row(m.Name, kind, m.Help))
	}
	return rows
}

func row(name, kind, what string) string { return fmt.Sprintf("| `%s` | %s | %s |", name, kind, what) }
