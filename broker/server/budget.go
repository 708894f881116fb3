package server

import (
	"net"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	connection "github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// admitArrival counts the memory of a connection until its endpoint does. It closes a connection for which there is none.
func (s *Server) admitArrival(conn net.Conn, secure bool) (_ *budget.Account, ok bool) {
	socket := conn
	if proxied, ok := conn.(interface{ Raw() net.Conn }); ok { // its own address would wait for the header of the PROXY protocol
		socket = proxied.Raw()
	}
	account := s.hub.Budget().OpenArrival(socket.RemoteAddr())
	if account.Take(connection.ReaderBytes, "a connection") != nil { // the budget counts the refusal
		account.Close()
		conn.Close() //nolint:errcheck // refused
		s.traffic.leave()
		return nil, false
	}
	if secure {
		account.Add(connection.WrappedBytes)
	}
	return account, true
}

// largestOwners is how many users and virtual hosts the metrics name.
const largestOwners = 10

// exposeBudget registers the metrics of the memory budget.
func (s *Server) exposeBudget() {
	b := s.hub.Budget()
	s.metrics.Gauge("turnstone_memory_budget_bytes", "The memory that clients may cause: limits.memoryBudgetBytes, or its default.", func() float64 { return float64(b.Limit()) })
	s.metrics.Group(metrics.Group{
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
	s.metrics.Group(s.byOwner())
}

// byOwner returns the metrics of the largest users and virtual hosts.
func (s *Server) byOwner() metrics.Group {
	return metrics.Group{
		Labels:  []string{"owner", "name"},
		Metrics: []metrics.Metric{{Name: "turnstone_memory_largest_bytes", Help: "The memory of the ten users and virtual hosts that hold most; owner is user or vhost."}},
		Read: func(emit func(metrics.Sample)) {
			for _, o := range s.hub.Budget().Largest(largestOwners) {
				owner := "user"
				if o.VirtualHost {
					owner = "vhost"
				}
				emit(metrics.Sample{Value: float64(o.Bytes), Labels: []string{owner, o.Name}})
			}
		},
	}
}
