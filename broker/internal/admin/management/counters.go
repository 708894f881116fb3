package management

import (
	"math"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

// counters has the last values of the counts that are differences of the hub's counters. A difference is too low while a
// batch is being counted, and a counter must never fall.
type counters struct {
	mu              sync.Mutex
	routed, autoAck uint64 // guarded by mu
}

// Counters returns the broker's events since its start. It reads no queue and no connection, and is for metrics: the
// caller decides who may see them.
func (s *Service) Counters() client.Counters { return s.sampler.readCounters() }

func (s *sampler) readCounters() client.Counters {
	t := s.hub.Stats()
	m, churn := &t.Messages, &t.Churn
	c := client.Counters{Received: t.Published.Load(), Delivered: t.Delivered.Load()} // before the counts that are subtracted: see counters.Messages
	copies := m.Copies.Load()
	c.UnroutableDropped, c.UnroutableReturned = m.Unroutable.Load(), m.Returned.Load()
	c.DeliveredManualAck = m.DeliveredToAck.Load()
	c.Confirmed, c.ReceivedToConfirm = m.Confirmed.Load(), m.ToConfirm.Load()
	c.GetManualAck, c.GetAutoAck, c.GetEmpty = m.GetToAck.Load(), m.GetAutoAck.Load(), m.GetEmpty.Load()
	c.Redelivered, c.Acknowledged, c.DeadLettered = m.Redelivered.Load(), m.Acknowledged.Load(), t.DeadLettered.Load()
	c.ConnectionsClosed, c.ConnectionsOpened = churn.ConnectionsClosed.Load(), churn.ConnectionsOpened.Load()
	c.ChannelsClosed, c.ChannelsOpened = churn.ChannelsClosed.Load(), churn.ChannelsOpened.Load()
	c.QueuesDeleted, c.QueuesCreated, c.QueuesDeclared = churn.QueuesDeleted.Load(), churn.QueuesCreated.Load(), churn.QueuesDeclared.Load()

	last := &s.counters
	last.mu.Lock()
	defer last.mu.Unlock()
	last.routed = max(last.routed, growth(c.UnroutableDropped+c.UnroutableReturned, c.Received+copies))
	last.autoAck = max(last.autoAck, growth(c.DeliveredManualAck, c.Delivered))
	c.Routed, c.DeliveredAutoAck = last.routed, last.autoAck
	return c
}

// growth returns to - from, or zero if that is negative.
func growth(from, to uint64) uint64 { return to - min(from, to) }

// rateOf returns by how much a counter has grown in a second.
func rateOf(from, to uint64, elapsed time.Duration) float64 {
	return round(float64(growth(from, to)) / elapsed.Seconds())
}

// round rounds to hundredths.
func round(f float64) float64 { return math.Round(f*100) / 100 }

// ratesOf returns the rates between two readings of the counters.
func ratesOf(from, to client.Counters, elapsed time.Duration) (r client.Rates) {
	before, after := fieldsOf(&from), fieldsOf(&to)
	for i, rate := range fieldsOf(&r) {
		*rate = rateOf(*before[i], *after[i], elapsed)
	}
	return r
}

func fieldsOf[N uint64 | float64](c *client.Counts[N]) []*N {
	return []*N{
		&c.Received, &c.ReceivedToConfirm, &c.Confirmed, &c.Routed, &c.UnroutableDropped, &c.UnroutableReturned,
		&c.Delivered, &c.DeliveredManualAck, &c.DeliveredAutoAck, &c.GetManualAck, &c.GetAutoAck, &c.GetEmpty,
		&c.Redelivered, &c.Acknowledged, &c.DeadLettered, &c.ConnectionsOpened, &c.ConnectionsClosed,
		&c.ChannelsOpened, &c.ChannelsClosed, &c.QueuesDeclared, &c.QueuesCreated, &c.QueuesDeleted,
	}
}
