package management

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A sampler turns counters into rates. It always samples the broker's counters and the declared queues, so that the first request
// finds their rates. A large broker's connections and MQTT sessions, which may be millions, are read only while management is in use;
// otherwise its depths are counted once in idleCensusInterval.
type sampler struct {
	options *Options
	hub     *hub.Hub

	lastUse atomic.Int64  // of the latest request, in nanoseconds since 1970; zero before the first
	wake    chan struct{} // has room for one signal: management has come into use

	censuses censuses
	counters counters
	series   series
	tracks   tracks
}

const (
	// SampleInterval is the time between two samples.
	SampleInterval = 5 * time.Second

	maxSamples         = int(time.Hour / SampleInterval)
	useTimeout         = 5 * time.Minute // after the last request
	idleCensusInterval = time.Minute
	// maxCensusAge is the age at which a request no longer relies on the sampler's census.
	maxCensusAge = 2 * SampleInterval
)

// series is the history of the broker's totals.
type series struct {
	// Owned by run.
	counters client.Counters
	at       time.Time

	mu      sync.Mutex
	rates   client.Rates    // guarded by mu
	samples []client.Sample // guarded by mu; the oldest first
}

// Run samples the broker and ends expired logins, until ctx ends.
func (s *Service) Run(ctx context.Context) { s.sampler.run(ctx, s.Logins.sweep) }

// run takes samples until ctx ends, and calls onTick after each.
func (s *sampler) run(ctx context.Context, onTick func()) {
	tick := time.NewTicker(SampleInterval)
	defer tick.Stop()
	s.series.counters, s.series.at = s.readCounters(), time.Now()
	s.census(0)                 // its size decides what is sampled
	s.sampleObjects(time.Now()) // the baseline
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
			if !s.tracks.isComplete() {
				s.sampleObjects(time.Now()) // the baseline of connections and sessions, so that the next tick has their rates
			}
		case <-tick.C:
			now := time.Now()
			s.sampleObjects(now)
			s.sampleTotals(now)
			onTick()
		}
	}
}

// sampleObjects samples all objects, or the declared queues of a large broker while management is not in use.
func (s *sampler) sampleObjects(now time.Time) {
	switch latest := s.censuses.latest.Load(); {
	case s.stuck():
	case inUse(s.lastUse.Load(), now) || latest != nil && latest.size <= maxExactCensus:
		s.sampleAll(now)
	default:
		s.sampleQueues(now)
	}
}

// markUse records a request.
func (s *sampler) markUse(now time.Time) {
	if inUse(s.lastUse.Swap(now.UnixNano()), now) {
		return
	}
	syncs.Offer(s.wake, struct{}{}) // run is about to wake
}

func inUse(lastUse int64, now time.Time) bool { return now.Sub(time.Unix(0, lastUse)) < useTimeout }

func (s *sampler) sampleTotals(now time.Time) {
	h := &s.series
	if now.Sub(h.at) < minSampleInterval {
		return
	}
	counters := s.readCounters()
	r := ratesOf(h.counters, counters, now.Sub(h.at))
	h.counters, h.at = counters, now
	t := s.census(idleCensusInterval).sum(s.hub.VirtualHosts())
	sample := client.Sample{
		Time: now.UTC().Truncate(time.Millisecond), Ready: t.Ready, Unacked: t.Unacked, Connections: t.Connections, Memory: s.options.Memory(),
		Received: r.Received, Confirmed: r.Confirmed, Unroutable: round(r.UnroutableDropped + r.UnroutableReturned),
		Delivered: round(r.Delivered + r.GetManualAck + r.GetAutoAck), Redelivered: r.Redelivered, Acknowledged: r.Acknowledged,
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.samples) == maxSamples {
		h.samples = slices.Delete(h.samples, 0, 1)
	}
	h.rates, h.samples = r, append(h.samples, sample)
}

func (h *series) currentRates() client.Rates {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.rates
}

func (h *series) all() []client.Sample {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]client.Sample{}, h.samples...)
}

// counters has the last values of the counts that are differences of the hub's counters. A difference is too low while a
// batch is being counted, and a counter must never fall.
type counters struct {
	mu              sync.Mutex
	routed, autoAck uint64 // guarded by mu
}

// Counters returns the broker's events since its start. It reads no queue and no connection, and is for metrics: the
// caller checks the permission to read them.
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
