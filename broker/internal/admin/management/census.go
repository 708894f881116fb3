package management

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// A census has the totals of each virtual host. To take one, every queue and connection is read. It is immutable.
type census struct {
	at    time.Time
	size  int // queues and connections
	hosts map[string]*client.Totals
}

// maxExactCensus is the size up to which every request takes a census of its own. Larger brokers share the sampler's census.
const maxExactCensus = 2000

// censuses has the latest census.
type censuses struct {
	mu     sync.Mutex             // held while a census is taken
	latest atomic.Pointer[census] // stored under mu; nil before the first
}

// census returns the current totals; a large broker's totals may be as old as maxAge. A stuck broker has only the last totals: a
// census would wait for its locks, and keep the status from showing the problem.
func (s *sampler) census(maxAge time.Duration) *census {
	if s.stuck() {
		return cmp.Or(s.censuses.latest.Load(), new(census))
	}
	s.censuses.mu.Lock()
	defer s.censuses.mu.Unlock()
	if c := s.censuses.latest.Load(); c == nil || c.size <= maxExactCensus || time.Since(c.at) >= maxAge {
		s.takeCensusLocked(func(*hub.Queue, *hub.QueueMetrics) {}, func(endpoint.Summary) {})
	}
	return s.censuses.latest.Load()
}

func (s *sampler) stuck() bool { return s.options.Stuck != nil && s.options.Stuck() }

// takeCensusLocked takes a census, and shows its queues and connections to the caller.
func (s *sampler) takeCensusLocked(onQueue func(*hub.Queue, *hub.QueueMetrics), onConnection func(endpoint.Summary)) {
	c := &census{at: time.Now(), hosts: make(map[string]*client.Totals)}
	var queues []*hub.Queue
	var m hub.QueueMetrics
	for _, v := range s.hub.VirtualHosts() {
		queues = append(v.Queues.AppendWithSubQueues(queues[:0]), v.Sessions().Queues()...)
		retained, delayed := v.MessageCounts()
		t := &client.Totals{
			Queues: int64(len(queues)), Exchanges: int64(v.Router().ExchangeCount()), Sessions: int64(v.Sessions().Count()),
			Retained: int64(retained), Delayed: int64(delayed),
		}
		for _, q := range queues {
			m = q.Metrics()
			t.Ready += int64(m.Ready)
			t.Unacked += int64(m.Unacked)
			t.Consumers += int64(m.Consumers)
			t.DeadLetters += int64(m.DeadLetters)
			t.Bytes += m.ReadyBytes()
			onQueue(q, &m)
		}
		c.hosts[v.Name()] = t
		c.size += len(queues)
	}
	for _, conn := range s.options.Connections() {
		summary := conn.Summary()
		if t := c.hosts[summary.VirtualHost]; t != nil {
			t.Connections++
			t.Channels += int64(summary.Channels)
		}
		c.size++
		onConnection(summary)
	}
	s.censuses.latest.Store(c)
}

// of returns the totals of a virtual host; zeros if it is newer than the census.
func (c *census) of(vhost string) client.Totals {
	if t := c.hosts[vhost]; t != nil {
		return *t
	}
	return client.Totals{}
}

// sum returns the totals of some virtual hosts together.
func (c *census) sum(hosts []*hub.VirtualHost) (sum client.Totals) {
	for _, v := range hosts {
		t := c.of(v.Name())
		sum.Connections += t.Connections
		sum.Channels += t.Channels
		sum.Exchanges += t.Exchanges
		sum.Queues += t.Queues
		sum.Consumers += t.Consumers
		sum.Sessions += t.Sessions
		sum.Retained += t.Retained
		sum.Delayed += t.Delayed
		sum.Ready += t.Ready
		sum.Unacked += t.Unacked
		sum.DeadLetters += t.DeadLetters
		sum.Bytes += t.Bytes
	}
	return sum
}
