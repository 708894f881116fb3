package exporter

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
	"github.com/turnstone-mq/turnstone/internal/testkit/manual"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

func (t *table[R]) documentation() (all []manual.Metric) {
	for _, m := range t.metrics {
		all = append(all, manual.Metric{Name: "rabbitmq_" + m.name, Type: string(m.kind), Help: m.help, Labels: strings.Fields(m.families)})
	}
	return all
}

// TestMetricsAreDocumented compares the tables with the list from which docs/reference/metrics.md is generated.
func TestMetricsAreDocumented(t *testing.T) {
	all := slices.Concat(nodeTable.documentation(), queueTable.documentation(), connectionTable.documentation(), channelTable.documentation(), raftTable.documentation())
	golden.Equal(t, "testdata/metrics.tsv", manual.Metrics(all))
}

func TestNamesakesAreMerged(t *testing.T) {
	got := mergeNamesakes([]queue{{vhost: "/", name: "a", ready: 1}, {vhost: "/", name: "a", ready: 2, consumers: 1}, {vhost: "b", name: "a", ready: 4}})
	if want := []queue{{vhost: "/", name: "a", ready: 3, consumers: 1}, {vhost: "b", name: "a", ready: 4}}; !slices.Equal(got, want) {
		t.Errorf("got %v, wanted %v", got, want)
	}
}

func TestMemoryLimit(t *testing.T) {
	for _, c := range []struct{ left, container, want int64 }{{50, 1000, 150}, {50, 120, 120}, {50, 0, 150}, {-10, 1000, 90}} {
		n := node{resources: client.Node{Memory: 100, MemoryLimit: c.container}, messageMemoryLeft: c.left}
		if got := n.memoryLimit(); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

// newExporter returns the exporter of a hub in memory with some queues.
func newExporter(tb testing.TB, queues int) *Exporter {
	tb.Helper()
	panics.Watch(tb)
	check := func(err error) {
		if err != nil {
			tb.Fatal(err)
		}
	}
	h, err := hub.Open(hub.Options{Config: config.Default(), FS: vfs.NewMemory(), Dir: "journal", Logger: slog.New(slog.DiscardHandler)})
	check(err)
	tb.Cleanup(func() { check(h.Close(context.Background())) })
	changes := make([]object.Change, queues)
	for i := range changes {
		changes[i].Object, err = object.New(object.KindQueue, "/", "orders."+strconv.Itoa(i), object.QueueSpec{Durable: true})
		check(err)
	}
	for some := range slices.Chunk(changes, 5000) {
		_, err = h.Apply(tb.Context(), "test", some, hub.ApplyOptions{})
		check(err)
	}
	if got := h.Totals().Queues; got != queues {
		tb.Fatalf("%d of %d queues were declared", got, queues)
	}
	return New(Options{
		Hub: h, Counters: func() client.Counters { return client.Counters{} }, Node: func() client.Node { return client.Node{} },
		QueueTotals: h.Totals, Connections: func() []endpoint.Inspectable { return nil },
	})
}

func TestStreamsAreBounded(t *testing.T) {
	e := newExporter(t, 1)
	status := func() int {
		w := httptest.NewRecorder()
		e.PerObject().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil))
		return w.Code
	}
	for taken := range maxStreams {
		if got := status(); got != http.StatusOK {
			t.Fatalf("beside %d other scrapes: status %d", taken, got)
		}
		e.streams <- struct{}{}
	}
	if got := status(); got != http.StatusServiceUnavailable {
		t.Errorf("without a free slot: status %d", got)
	}
}

// discard is a response that keeps no body.
type discard struct{ http.ResponseWriter }

func (discard) Write(b []byte) (int, error) { return len(b), nil }

func BenchmarkScrape(b *testing.B) {
	e := newExporter(b, 100_000)
	b.Run("aggregated", func(b *testing.B) {
		registry := prometheus.NewRegistry()
		registry.MustRegister(e)
		for b.Loop() {
			if _, err := registry.Gather(); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("per-object", func(b *testing.B) {
		for b.Loop() {
			e.PerObject().ServeHTTP(discard{httptest.NewRecorder()}, httptest.NewRequestWithContext(b.Context(), http.MethodGet, "/", nil))
		}
	})
}
