package server

import "github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"

// largestOwners is how many users and virtual hosts the metrics name.
const largestOwners = 10

// exposeBudget registers the metrics of the memory budget.
func (m *monitor) exposeBudget() {
	b := m.hub.Budget()
	m.Gauge("turnstone_memory_budget_bytes", "The memory that clients may cause: limits.memoryBudgetBytes, or its default.", func() float64 { return float64(b.Limit()) })
	m.Group(metrics.Group{
		Labels: []string{"kind"},
		Metrics: []metrics.Metric{
			{Name: "turnstone_memory_used_bytes", Help: "The part of the memory budget that is in use, by kind."},
			{Name: "turnstone_memory_refusals_total", Help: "Requests that were refused because their share of the memory budget was used up, by kind.", Counts: true},
		},
		Read: func(emit func(metrics.Sample)) {
			for _, k := range b.Kinds() {
				labels := []string{k.Kind.String()}
				emit(metrics.Sample{Metric: 0, Value: float64(k.Bytes), Labels: labels})
				emit(metrics.Sample{Metric: 1, Value: float64(k.Refused), Labels: labels})
			}
		},
	})
	m.Group(m.byOwner())
}

// byOwner returns the metrics of the largest users and virtual hosts.
func (m *monitor) byOwner() metrics.Group {
	return metrics.Group{
		Labels:  []string{"owner", "name"},
		Metrics: []metrics.Metric{{Name: "turnstone_memory_largest_bytes", Help: "The memory of the ten users and virtual hosts that hold most; owner is user or vhost."}},
		Read: func(emit func(metrics.Sample)) {
			for _, o := range m.hub.Budget().Largest(largestOwners) {
				owner := "user"
				if o.VirtualHost {
					owner = "vhost"
				}
				emit(metrics.Sample{Value: float64(o.Bytes), Labels: []string{owner, o.Name}})
			}
		},
	}
}
