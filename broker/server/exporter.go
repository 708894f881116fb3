package server

import (
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/exporter"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
)

// newExporter returns the exporter of the metrics under RabbitMQ's names.
func (m *monitor) newExporter() *exporter.Exporter {
	return exporter.New(exporter.Options{
		Hub: m.hub, Version: m.server.options.Version, Name: m.hub.Node().NodeName(), Counters: m.server.management.Counters, QueueTotals: m.queueTotals,
		Connections: m.server.live,
		Node: func() client.Node {
			n := m.server.node()
			n.Memory = residentMemory()
			return n
		},
	})
}

// A scrape needs the totals of all queues twice, under our names and under RabbitMQ's. With more than maxExactQueues, one
// walk over the queues serves all readers for maxTotalsAge.
const (
	maxExactQueues = 2000
	maxTotalsAge   = time.Second
)

// latestTotals has the result of the latest walk.
type latestTotals struct {
	mu     sync.Mutex // guards all fields; held during a walk
	totals hub.QueueTotals
	at     time.Time
}

// queueTotals returns the sums over the queues that this node leads.
func (m *monitor) queueTotals() hub.QueueTotals {
	l := &m.totals
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.totals.Queues <= maxExactQueues || time.Since(l.at) >= maxTotalsAge {
		l.totals, l.at = m.hub.LedTotals(), time.Now()
	}
	return l.totals
}
