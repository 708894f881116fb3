// Package exporter exposes the broker's state under the names of RabbitMQ's Prometheus plugin, so that dashboards and alerts
// for RabbitMQ work. A metric of RabbitMQ that has no true value here is left out. docs/reference/metrics.md lists the others.
//
// It counts nothing itself. A scrape reads the counters of the hub and of the connections, waits for no queue's owner, and does
// not start the sampling of package management. Package server calls it.
package exporter

import (
	"compress/gzip"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/gzhttp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// Options configure New. Each is needed.
type Options struct {
	Hub     *hub.Hub
	Version string
	// Name is that of the node.
	Name string
	// Counters returns the broker's events since its start.
	Counters func() client.Counters
	// Node returns the memory, the free disk space, the files and the sockets of the process, with their limits.
	Node func() client.Node
	// QueueTotals returns the sums over the queues that the node leads.
	QueueTotals func() hub.QueueTotals
	// Connections returns the authenticated connections of all protocols, in any order.
	Connections func() []endpoint.Inspectable
}

// An Exporter has three views of the same metrics. As a prometheus.Collector it gives the totals; PerObject and Detailed
// give a series for each object. It is safe for concurrent use.
type Exporter struct {
	options Options
	started time.Time
	streams chan struct{} // a slot for each response of PerObject and Detailed; without a free one the answer is 503
}

// maxStreams bounds the memory of scrapes: each holds the numbers of all its objects, though not their text.
const maxStreams = 4

// New returns the exporter of a hub.
func New(o Options) *Exporter {
	return &Exporter{options: o, started: time.Now(), streams: make(chan struct{}, maxStreams)}
}

// Describe implements prometheus.Collector. It describes nothing, which leaves the checks to each scrape.
func (*Exporter) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector. The number of its series does not depend on the number of objects.
func (e *Exporter) Collect(to chan<- prometheus.Metric) {
	e.newScrape(aggregated).writeTo(&collector{to: to})
}

// PerObject returns a handler that serves all metrics, with a series for each queue, connection, channel and raft group.
func (e *Exporter) PerObject() http.Handler {
	return compressed(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { e.stream(w, e.newScrape(perObject)) }))
}

// Detailed returns a handler like PerObject's for the families that the parameters "family" name. The parameters "vhost"
// choose among the queues. Unknown families and virtual hosts select nothing.
func (e *Exporter) Detailed() http.Handler {
	return compressed(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s, query := e.newScrape(detailed), r.URL.Query()
		s.families, s.hosts = query["family"], query["vhost"]
		e.stream(w, s)
	}))
}

func (e *Exporter) stream(w http.ResponseWriter, s *scrape) {
	select {
	case e.streams <- struct{}{}:
		defer func() { <-e.streams }()
	default:
		http.Error(w, "too many scrapes of metrics by object are under way", http.StatusServiceUnavailable)
		return
	}
	t := newText(w)
	s.writeTo(t)
	t.out.Flush() //nolint:errcheck // the peer is gone
}

// compressed wraps a handler so that its responses have the encoding that the scraper accepts. The options are valid.
var compressed, _ = gzhttp.NewWrapper(gzhttp.CompressionLevel(gzip.BestSpeed), gzhttp.EnableZstd(false))

// A view is one of RabbitMQ's paths, as the label rabbitmq_endpoint names it.
type view string

const (
	aggregated view = "aggregated"
	perObject  view = "per-object"
	detailed   view = "detailed"
)

// A scrape is one reading of the broker.
type scrape struct {
	*Exporter
	view     view
	families []string // of the detailed view
	hosts    []string // whose queues are wanted; none is all

	// These walk all objects of a kind, at most once in a scrape.
	connections func() []endpoint.Inspectable
	queueTotals func() hub.QueueTotals
}

func (e *Exporter) newScrape(v view) *scrape {
	return &scrape{Exporter: e, view: v, connections: sync.OnceValue(e.options.Connections), queueTotals: sync.OnceValue(e.options.QueueTotals)}
}

func (s *scrape) writeTo(to sink) {
	s.writeIdentity(to)
	nodeTable.write(s, to)
	raftTable.write(s, to)
	queueTable.write(s, to)
	connectionTable.write(s, to)
	channelTable.write(s, to)
}

// writeIdentity writes the series on which dashboards join the others. Their names are the same in every view.
func (s *scrape) writeIdentity(to sink) {
	o := &s.options
	to.begin("rabbitmq_build_info", untyped, "The product and its version; always 1.")
	to.add([]label{{"product_name", "Turnstone"}, {"product_version", o.Version}, {"rabbitmq_version", o.Version}}, 1)
	to.begin("rabbitmq_identity_info", untyped, "The names of the node and its cluster, and the path that was scraped; always 1.")
	to.add([]label{
		{"rabbitmq_node", o.Name}, {"rabbitmq_cluster", s.clusterName()}, {"rabbitmq_cluster_permanent_id", o.Hub.Incarnation()},
		{"rabbitmq_endpoint", string(s.view)},
	}, 1)
}

// clusterName returns the label by which dashboards group nodes: the id of the cluster, or the name of a single node.
func (s *scrape) clusterName() string {
	if s.options.Hub.Node().Member() == 0 {
		return s.options.Name
	}
	return s.options.Hub.Incarnation()
}

// nameOf returns the name of a metric in the scrape's view.
func (s *scrape) nameOf(name string) string {
	if s.view == detailed {
		return "rabbitmq_detailed_" + name
	}
	return "rabbitmq_" + name
}

// omits reports whether the scrape leaves out a metric of some families, which are separated by spaces.
func (s *scrape) omits(families string) bool {
	return s.view == detailed && !slices.ContainsFunc(strings.Fields(families), func(f string) bool { return slices.Contains(s.families, f) })
}

// A kind is a type of metric, as the text format names it.
type kind string

const (
	counter kind = "counter"
	gauge   kind = "gauge"
	untyped kind = "untyped"
)

// A table has the metrics of one kind of object. A row, of type R, holds the numbers of an object at one moment.
type table[R any] struct {
	// rows reads every object. It is nil for the node, whose only row is its total.
	rows func(*scrape) []R
	// labels appends the labels of a row.
	labels func([]label, *R) []label
	// total reads the row that stands for all objects in the aggregated view; nil leaves the table out of that view.
	total   func(*scrape) R
	metrics []metric[R]
}

// A metric is a column of a table.
type metric[R any] struct {
	name     string // without the prefix
	kind     kind
	families string // that select it in the detailed view, separated by spaces
	help     string
	value    func(*R) float64
}

// write writes the metrics that a scrape wants. It reads the objects only if there is such a metric, and only once.
func (t *table[R]) write(s *scrape, to sink) {
	wanted := slices.DeleteFunc(slices.Clone(t.metrics), func(m metric[R]) bool { return s.omits(m.families) })
	var rows []R
	byObject := s.view != aggregated && t.rows != nil
	switch {
	case len(wanted) == 0:
	case byObject:
		rows = t.rows(s)
	case t.total != nil:
		rows = []R{t.total(s)}
	}
	if len(rows) == 0 {
		return
	}
	var labels []label
	for _, m := range wanted {
		to.begin(s.nameOf(m.name), m.kind, m.help)
		for i := range rows {
			if byObject {
				labels = t.labels(labels[:0], &rows[i])
			}
			to.add(labels, m.value(&rows[i]))
		}
	}
}
