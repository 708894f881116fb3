package metrics

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func scrape(t *testing.T, h http.Handler) string {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	if w.Code != http.StatusOK {
		t.Fatalf("scrape: %d %s", w.Code, w.Body)
	}
	return w.Body.String()
}

// TestScrape: values are read when they are asked for.
func TestScrape(t *testing.T) {
	r := New("1.2.3", "abc")
	var c atomic.Uint64
	level := 1.5
	r.Counter("turnstone_things_total", "Things.", c.Load)
	r.Gauge("turnstone_level", "Level.", func() float64 { return level })
	g := Group{
		Metrics: []Metric{{Name: "turnstone_a", Help: "A."}, {Name: "turnstone_b_total", Help: "B.", Counts: true}},
		Labels:  []string{"x"},
		Read: func(emit Emit) {
			emit([]string{`quo"ted`}, 7)
			emit([]string{"y"}, 0, 8)
		},
	}
	r.Group(g)
	c.Add(40)
	c.Add(2)
	level = 2.5
	got := scrape(t, r.Handler())
	if strings.Contains(got, `turnstone_b_total{x="quo`) {
		t.Error("a row has a series for which it has no value")
	}
	for _, want := range []string{
		`turnstone_build_info{commit="abc",goversion="go`, `version="1.2.3"} 1`,
		`turnstone_things_total 42`, "turnstone_level 2.5", "# TYPE turnstone_things_total counter", "# TYPE turnstone_level gauge",
		`turnstone_a{x="quo\"ted"} 7`, `turnstone_b_total{x="y"} 8`, "# TYPE turnstone_a gauge", "# TYPE turnstone_b_total counter",
		"go_goroutines ", "process_start_time_seconds ",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the answer lacks %q", want)
		}
	}
	alone := scrape(t, GroupHandler(g))
	if !strings.Contains(alone, "turnstone_a{") || strings.Contains(alone, "turnstone_level") {
		t.Errorf("a group by itself is %s", alone)
	}
}

func TestNoNameBreaksAScrape(t *testing.T) {
	got := scrape(t, GroupHandler(Group{
		Metrics: []Metric{{Name: "turnstone_a", Help: "A."}},
		Labels:  []string{"queue"},
		Read: func(emit Emit) {
			for _, name := range []string{"caf\xe9", "caf\xe8", "twice", "twice", "\x00\n\"", "last"} {
				emit([]string{name}, 1)
			}
		},
	}))
	for _, name := range []string{"caf\uFFFD", "twice", "last"} {
		if strings.Count(got, `{queue="`+name+`"}`) != 1 {
			t.Errorf("no single series for %q in\n%s", name, got)
		}
	}
}

func TestBadSeriesIsLeftOut(t *testing.T) {
	r := New("1.2.3", "abc")
	r.Group(Group{
		Metrics: []Metric{{Name: "turnstone_a", Help: "A."}},
		Labels:  []string{"member"},
		Read: func(emit Emit) {
			for _, labels := range [][]string{{"twice"}, {"twice"}, {"too", "many"}, {"last"}} {
				emit(labels, 1)
			}
		},
	})
	h := r.Handler()
	scrape(t, h)
	got := scrape(t, h)
	for _, want := range []string{`{member="twice"}`, `{member="last"}`, `promhttp_metric_handler_errors_total{cause="gathering"} 1`} {
		if strings.Count(got, want) != 1 {
			t.Errorf("no single series %s in\n%s", want, got)
		}
	}
}
