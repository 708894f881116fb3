// Package metrics exposes the broker's counters to Prometheus.
//
// Hot paths keep counters of their own; a Registry reads them only when it is scraped. Our names begin
// with turnstone_, and the number of label values does not grow with the actions of clients. docs/reference/metrics.md lists the names.
package metrics

import (
	"net/http"
	"runtime"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Registry has the exposed metrics.
type Registry struct{ prometheus *prometheus.Registry }

// New makes a registry with the metrics of the process and of the build.
func New(version, commit string) *Registry {
	r := &Registry{prometheus.NewRegistry()}
	r.prometheus.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	build := prometheus.Labels{"version": version, "commit": commit, "goversion": runtime.Version()}
	r.prometheus.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "turnstone_build_info", Help: "The version of the broker that runs; always 1.", ConstLabels: build,
	}, func() float64 { return 1 }))
	return r
}

// Counter exposes a total that read returns.
func (r *Registry) Counter(name, help string, read func() uint64) {
	r.prometheus.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(read()) }))
}

// Gauge exposes a value that read returns.
func (r *Registry) Gauge(name, help string, read func() float64) {
	r.prometheus.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, read))
}

// OneIf returns the value of a gauge that shows a condition.
func OneIf(on bool) float64 {
	if on {
		return 1
	}
	return 0
}

// Histogram is a distribution of durations: Counts[i] is how many took less than Bounds[i] seconds and not less than
// the bound before, the last count is for all others.
type Histogram struct {
	Bounds []float64
	Counts []uint64
	Sum    float64 // seconds
}

// Histogram exposes the histogram that read returns.
func (r *Registry) Histogram(name, help string, read func() Histogram) {
	desc := prometheus.NewDesc(name, help, nil, nil)
	r.prometheus.MustRegister(prometheus.CollectorFunc(func(to chan<- prometheus.Metric) {
		v := read()
		buckets, total := make(map[float64]uint64, len(v.Bounds)), uint64(0)
		for i, n := range v.Counts {
			if total += n; i < len(v.Bounds) {
				buckets[v.Bounds[i]] = total
			}
		}
		to <- prometheus.MustNewConstHistogram(desc, total, v.Sum, buckets)
	}))
}

// Metric is one name of a Group.
type Metric struct {
	Name, Help string
	Counts     bool // a total, not a gauge
}

// Group is metrics that are read together, such as those of all queues from one walk.
type Group struct {
	Metrics []Metric
	Labels  []string // names
	Read    func(Emit)
}

// An Emit takes the values of a Group's metrics for one object, in their order, with the values of its labels. Metrics beyond the
// last value have no series for the object.
type Emit func(labels []string, values ...float64)

// Group exposes a group.
func (r *Registry) Group(g Group) { r.prometheus.MustRegister(newCollector(g)) }

type collector struct {
	Group
	descriptions []*prometheus.Desc
}

func newCollector(g Group) *collector {
	c := &collector{Group: g}
	for _, m := range g.Metrics {
		c.descriptions = append(c.descriptions, prometheus.NewDesc(m.Name, m.Help, g.Labels, nil))
	}
	return c
}

// Describe is for prometheus.Collector.
func (c *collector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range c.descriptions {
		out <- d
	}
}

// Collect is for prometheus.Collector.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	c.Read(func(labels []string, values ...float64) {
		valid := make([]string, len(labels))
		for i, name := range labels {
			valid[i] = strings.ToValidUTF8(name, "\uFFFD") // a client may name a transient queue with any bytes
		}
		for i, value := range values {
			kind := prometheus.GaugeValue
			if c.Metrics[i].Counts {
				kind = prometheus.CounterValue
			}
			out <- Series(c.descriptions[i], kind, value, valid...)
		}
	})
}

// Series returns one series for a collector. If it is invalid, the scrape leaves it out.
func Series(d *prometheus.Desc, kind prometheus.ValueType, value float64, labels ...string) prometheus.Metric {
	m, err := prometheus.NewConstMetric(d, kind, value, labels...)
	if err != nil {
		return prometheus.NewInvalidMetric(d, err)
	}
	return m
}

// Collector exposes metrics that are named by the rules of another product.
func (r *Registry) Collector(c prometheus.Collector) { r.prometheus.MustRegister(c) }

// Handler serves the registry. A scrape leaves out invalid and repeated series, which promhttp_metric_handler_errors_total shows.
func (r *Registry) Handler() http.Handler {
	return promhttp.HandlerFor(r.prometheus, promhttp.HandlerOpts{MaxRequestsInFlight: 4, ErrorHandling: promhttp.ContinueOnError, Registry: r.prometheus})
}

// GroupHandler serves one group by itself: one that is too large to be scraped by default.
func GroupHandler(groups ...Group) http.Handler {
	alone := prometheus.NewRegistry()
	for _, g := range groups {
		alone.MustRegister(newCollector(g))
	}
	// Two queues can have the same labels, as when one is named like a session's queue. The scrape then lacks only the second.
	return promhttp.HandlerFor(alone, promhttp.HandlerOpts{MaxRequestsInFlight: 4, ErrorHandling: promhttp.ContinueOnError})
}
