package management

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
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
func (s *Service) Run(ctx context.Context) { s.sampler.run(ctx, s.logins.sweep) }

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
	select {
	case s.wake <- struct{}{}:
	default: // run is about to wake
	}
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
