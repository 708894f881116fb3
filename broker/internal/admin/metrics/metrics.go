// Package metrics exposes the broker's counters to Prometheus.
//
// Hot paths count in a Counter, or keep counters of their own; a Registry reads them only when it is scraped. Our names begin
// with turnstone_, and the number of label values does not grow with the actions of clients. docs/operate/monitoring.md lists the names.
package metrics

import (
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Counter is a total that only grows. It fills a cache line, so that counters do not slow one another down.
type Counter struct {
	n atomic.Uint64
	_ [56]byte
}

// Add adds n, Load returns the total so far.
func (c *Counter) Add(n uint64) { c.n.Add(n) }
func (c *Counter) Load() uint64 { return c.n.Load() }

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

// Label is one name and value, the same for the life of a metric.
type Label struct{ Name, Value string }

func labels(list []Label) prometheus.Labels {
	out := make(prometheus.Labels, len(list))
	for _, l := range list {
		out[l.Name] = l.Value
	}
	return out
}

// Counter exposes a total that read returns.
func (r *Registry) Counter(name, help string, read func() uint64, by ...Label) {
	r.prometheus.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: name, Help: help, ConstLabels: labels(by),
	}, func() float64 { return float64(read()) }))
}

// Gauge exposes a value that read returns.
func (r *Registry) Gauge(name, help string, read func() float64, by ...Label) {
	r.prometheus.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: name, Help: help, ConstLabels: labels(by),
	}, read))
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
	r.prometheus.MustRegister(&histogram{prometheus.NewDesc(name, help, nil, nil), read})
}

type histogram struct {
	desc *prometheus.Desc
	read func() Histogram
}

func (h *histogram) Describe(to chan<- *prometheus.Desc) { to <- h.desc }

func (h *histogram) Collect(to chan<- prometheus.Metric) {
	v := h.read()
	buckets, total := make(map[float64]uint64, len(v.Bounds)), uint64(0)
	for i, n := range v.Counts {
		if total += n; i < len(v.Bounds) {
			buckets[v.Bounds[i]] = total
		}
	}
	to <- prometheus.MustNewConstHistogram(h.desc, total, v.Sum, buckets)
}

// Sample is one value of a Group, for the metric at its place in Group.Metrics.
type Sample struct {
	Metric int
	Value  float64
	Labels []string // values for Group.Labels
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
	Read    func(emit func(Sample))
}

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
	c.Read(func(s Sample) {
		kind := prometheus.GaugeValue
		if c.Metrics[s.Metric].Counts {
			kind = prometheus.CounterValue
		}
		values := make([]string, len(s.Labels))
		for i, name := range s.Labels {
			values[i] = strings.ToValidUTF8(name, "\uFFFD") // a client may name a transient queue with any bytes
		}
		out <- Series(c.descriptions[s.Metric], kind, s.Value, values...)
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
func GroupHandler(g Group) http.Handler {
	alone := prometheus.NewRegistry()
	alone.MustRegister(newCollector(g))
	// Two queues can have the same labels, as when one is named like a session's queue. The scrape then lacks only the second.
	return promhttp.HandlerFor(alone, promhttp.HandlerOpts{MaxRequestsInFlight: 4, ErrorHandling: promhttp.ContinueOnError})
}
