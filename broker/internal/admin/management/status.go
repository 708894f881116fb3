package management

import (
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Status returns the totals, rates and resources of the broker. A caller without the tag Monitoring gets the totals and
// rates of its virtual hosts.
func (s *Service) Status(c *Caller) (client.Status, error) {
	hosts, err := s.visibleHosts(c, "")
	if err != nil {
		return client.Status{}, err
	}
	out := client.Status{Version: s.options.Version, Name: s.options.Name, Clustered: s.hub.Node().Member() != 0, Time: time.Now().UTC(), Totals: s.sampler.census(maxCensusAge).sum(hosts)}
	out.MemoryAlarm, out.DiskAlarm = s.hub.Storage().Alarms()
	if c.Has(Monitoring) {
		out.Rates, out.Counters, out.Node = s.sampler.series.currentRates(), new(s.Counters()), new(s.node())
	} else if samples := s.sampler.tracks.samplesOf(hosts); len(samples) > 0 {
		last := samples[len(samples)-1]
		out.Rates = client.Rates{Received: last.Received, Delivered: last.Delivered, Acknowledged: last.Acknowledged}
	}
	return out, nil
}

func (s *Service) node() client.Node {
	n := s.options.Node()
	n.Started, n.UptimeSeconds = s.started.UTC(), int64(time.Since(s.started).Seconds())
	n.PID, n.Processors, n.Goroutines = os.Getpid(), runtime.GOMAXPROCS(0), runtime.NumGoroutine()
	n.Memory, n.MessageMemory, n.MessageMemoryLimit = s.options.Memory(), s.hub.Storage().MemoryBytes(), s.hub.Limits().MemoryBytes
	n.BudgetUsed, n.Budget = s.hub.Budget().Used(), s.hub.Budget().Limit()
	for _, b := range s.hub.LargeBacklogs() {
		n.Backlogs = append(n.Backlogs, client.Backlog{
			VirtualHost: b.Queue.VirtualHost(), Queue: b.Queue.Name(), Bytes: b.Stored + b.Transient, Fill: b.Fill, Full: b.Full, Consumer: b.ConsumerName(),
		})
	}
	return n
}

// History returns the samples of the last period; with zero, all of the last hour. A caller without the tag Monitoring
// gets at most two minutes of the depths and rates of the queues in its virtual hosts.
func (s *Service) History(c *Caller, period time.Duration) (client.History, error) {
	hosts, err := s.visibleHosts(c, "")
	if err != nil {
		return client.History{}, err
	}
	h := client.History{IntervalSeconds: int(SampleInterval.Seconds())}
	if c.Has(Monitoring) {
		h.Samples = s.sampler.series.all()
	} else {
		h.Samples = s.sampler.tracks.samplesOf(hosts)
	}
	if since := time.Now().Add(-period); period > 0 {
		h.Samples = slices.DeleteFunc(h.Samples, func(sample client.Sample) bool { return sample.Time.Before(since) })
	}
	return h, nil
}

// VirtualHosts lists the virtual hosts. With Query.VirtualHost the list has that one alone.
func (s *Service) VirtualHosts(c *Caller, q Query) (List[client.VirtualHost], error) {
	hosts, err := s.visibleHosts(c, q.VirtualHost)
	if err != nil {
		return List[client.VirtualHost]{}, err
	}
	type row = *hub.VirtualHost
	census := s.sampler.census(maxCensusAge)
	rates := func(v row) client.QueueRates {
		r, _ := s.sampler.tracks.ofHost(v.Name(), false)
		return r
	}
	t := table[row, client.VirtualHost]{
		key:   func(v row) (string, string) { return "", v.Name() },
		texts: map[string]func(row) string{"name": row.Name},
		numbers: map[string]func(row) float64{
			"totals.connections": func(v row) float64 { return float64(census.of(v.Name()).Connections) },
			"totals.queues":      func(v row) float64 { return float64(census.of(v.Name()).Queues) },
			"totals.ready":       func(v row) float64 { return float64(census.of(v.Name()).Ready) },
			"totals.unacked":     func(v row) float64 { return float64(census.of(v.Name()).Unacked) },
			"rates.publish":      func(v row) float64 { return rates(v).Publish },
			"rates.deliver":      func(v row) float64 { return rates(v).Deliver },
		},
		item: func(v row) client.VirtualHost {
			out := client.VirtualHost{Name: v.Name(), Spec: v.Spec(), Totals: census.of(v.Name())}
			out.Owner = s.hub.OwnerOf(object.Key{Kind: object.KindVirtualHost, Name: v.Name()})
			out.ActiveMQ = s.hub.Configuration().ConventionsOf(v.Name()).ActiveMQ
			out.Rates, out.History = s.sampler.tracks.ofHost(v.Name(), q.History)
			return out
		},
	}
	return t.list(c, hosts, q)
}
