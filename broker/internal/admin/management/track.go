package management

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

const (
	// maxPoints is the length of the history of a queue or a virtual host.
	maxPoints = 24
	// minSampleInterval keeps a sample from following the one before so closely that its rates mean nothing.
	minSampleInterval = time.Second
)

// tracks has the samples of single objects. A queue that never had a message has no track, and a track has a history only
// while its numbers change.
type tracks struct {
	mu          sync.RWMutex // guards all fields
	pass        int          // samples since the start; the first is a baseline without rates
	complete    bool         // the latest one has read connections and sessions as well
	at          time.Time    // of the latest
	queues      []queueTrack // by Queue.Slot: with 100,000 queues, the cache misses of a map would double the time of a pass
	listed      []*hub.Queue // a buffer of sampleQueues
	hosts       map[string]*track
	connections map[uint64]*traffic
}

// A point is the depth and the rates of a queue at one sample.
type point struct{ ready, unacked, publish, deliver, settle float32 }

func (p point) plus(o point) point {
	return point{p.ready + o.ready, p.unacked + o.unacked, p.publish + o.publish, p.deliver + o.deliver, p.settle + o.settle}
}

func (p point) rates() client.QueueRates {
	return client.QueueRates{Publish: round(float64(p.publish)), Deliver: round(float64(p.deliver)), Settle: round(float64(p.settle))}
}

// A track is the latest points of an object.
type track struct {
	now     point
	growth  [2]float32        // of ready and unacked in a second, since the point before
	quiet   int32             // samples since the last change
	history *[maxPoints]point // ends with now; nil while all points would equal now
}

// rates returns the rates of the latest point.
func (t *track) rates() client.QueueRates {
	r := t.now.rates()
	r.Ready, r.Unacked = round(float64(t.growth[0])), round(float64(t.growth[1]))
	return r
}

// add adds the point of a pass.
func (t *track) add(p point, pass int) {
	changed := pass > 1 && (p != t.now || p.publish+p.deliver+p.settle > 0)
	if changed && t.history == nil {
		t.history = new([maxPoints]point)
		for i := range t.history {
			t.history[i] = t.now
		}
	}
	t.now = p
	if t.history == nil {
		return
	}
	copy(t.history[:], t.history[1:])
	t.history[maxPoints-1] = p
	if t.quiet++; changed {
		t.quiet = 0
	} else if t.quiet == maxPoints {
		t.history = nil
	}
}

// A queueTrack is a track with the counters of the latest pass that saw its queue.
type queueTrack struct {
	queue *hub.Queue
	track
	published, delivered, settled uint64
	pass                          int
}

// traffic is the bytes of a connection at the latest pass that saw it, and their rates.
type traffic struct {
	received, sent        uint64
	receiveRate, sendRate float64
	pass                  int
}

// sampleAll samples every queue, virtual host and connection, and takes a census on the way.
func (s *sampler) sampleAll(now time.Time) {
	s.censuses.mu.Lock()
	defer s.censuses.mu.Unlock()
	t := &s.tracks
	t.mu.Lock()
	defer t.mu.Unlock()
	p, due := t.beginLocked(now, true)
	if !due {
		return
	}
	s.takeCensusLocked(func(q *hub.Queue, m *hub.QueueMetrics) { t.addQueueLocked(p, q, m) }, func(c endpoint.Summary) { t.addConnectionLocked(p, c) })
	t.endLocked(p, s.censuses.latest.Load())
}

// sampleQueues samples the declared queues, without histories, and frees all other tracks.
func (s *sampler) sampleQueues(now time.Time) {
	depths := s.census(idleCensusInterval)
	t := &s.tracks
	t.mu.Lock()
	defer t.mu.Unlock()
	p, due := t.beginLocked(now, false)
	if !due {
		return
	}
	for _, v := range s.hub.VirtualHosts() {
		t.listed = v.Queues.AppendWithSubQueues(t.listed[:0])
		for _, q := range t.listed {
			m := q.Metrics()
			t.addQueueLocked(p, q, &m)
		}
		clear(t.listed) // it must not keep deleted queues
	}
	t.endLocked(p, depths)
}

// A sweep is one pass over the objects.
type sweep struct {
	elapsed             time.Duration         // since the one before
	complete            bool                  // see tracks.complete
	rates               map[string]point      // the sums of the queues, by virtual host
	growth              map[string][2]float32 // likewise
	queues, connections int                   // that have a track
}

// beginLocked begins a pass, unless the last one is too recent.
func (t *tracks) beginLocked(now time.Time, complete bool) (_ *sweep, due bool) {
	if t.pass > 0 && now.Sub(t.at) < minSampleInterval {
		return nil, false
	}
	if t.hosts == nil {
		t.hosts = make(map[string]*track)
	}
	if t.connections == nil || t.complete && !complete {
		t.connections = make(map[uint64]*traffic) // an emptied map would keep its memory
	}
	p := &sweep{elapsed: now.Sub(t.at), complete: complete, rates: make(map[string]point), growth: make(map[string][2]float32)}
	t.pass, t.at = t.pass+1, now
	return p, true
}

// endLocked ends a pass, and drops the tracks of the objects that it has not seen.
func (t *tracks) endLocked(p *sweep, depths *census) {
	t.addHostsLocked(p, depths)
	if len(t.queues) > p.queues {
		t.dropQueuesLocked()
	}
	if len(t.connections) > p.connections {
		maps.DeleteFunc(t.connections, func(_ uint64, k *traffic) bool { return k.pass != t.pass })
	}
	t.complete = p.complete
}

func (t *tracks) isComplete() bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.complete
}

// dropQueuesLocked drops the tracks of the queues that the latest pass did not see.
func (t *tracks) dropQueuesLocked() {
	const kept = 64
	t.queues = capacity.Trim(slices.DeleteFunc(t.queues, func(k queueTrack) bool { return k.pass != t.pass }), kept)
	for i := range t.queues {
		t.queues[i].queue.SetSlot(i)
	}
}

// findLocked returns the track of a queue; nil if it has none.
func (t *tracks) findLocked(q *hub.Queue) *queueTrack {
	if i := q.Slot(); i < len(t.queues) && t.queues[i].queue == q {
		return &t.queues[i]
	}
	return nil
}

// addQueueLocked adds a point to a queue. One without a track had only zeros at the pass before, if that has read it.
func (t *tracks) addQueueLocked(s *sweep, q *hub.Queue, m *hub.QueueMetrics) {
	if *m == (hub.QueueMetrics{QueueStats: hub.QueueStats{Consumers: m.Consumers}}) {
		return
	}
	s.queues++
	k := t.findLocked(q)
	if k == nil {
		q.SetSlot(len(t.queues))
		t.queues = append(t.queues, queueTrack{queue: q})
		k = t.findLocked(q)
	}
	p := point{ready: float32(m.Ready), unacked: float32(m.Unacked)}
	hasBaseline := t.pass > 1 && (t.complete || !q.IsSession())
	if hasBaseline && (m.Published != k.published || m.Delivered != k.delivered || m.Settled != k.settled) {
		p.publish = float32(rateOf(k.published, m.Published, s.elapsed))
		p.deliver = float32(rateOf(k.delivered, m.Delivered, s.elapsed))
		p.settle = float32(rateOf(k.settled, m.Settled, s.elapsed))
		s.rates[q.VirtualHost()] = s.rates[q.VirtualHost()].plus(p)
	}
	k.published, k.delivered, k.settled, k.pass = m.Published, m.Delivered, m.Settled, t.pass
	if hasBaseline {
		seconds := float32(s.elapsed.Seconds())
		k.growth = [2]float32{(p.ready - k.now.ready) / seconds, (p.unacked - k.now.unacked) / seconds}
	}
	if s.complete && hasBaseline {
		k.add(p, t.pass)
	} else {
		k.now, k.history = p, nil
	}
	if k.growth != [2]float32{} {
		sum := s.growth[q.VirtualHost()]
		s.growth[q.VirtualHost()] = [2]float32{sum[0] + k.growth[0], sum[1] + k.growth[1]}
	}
}

func (t *tracks) addConnectionLocked(s *sweep, c endpoint.Summary) {
	s.connections++
	k := t.connections[c.ID]
	if k == nil {
		k = new(traffic)
		t.connections[c.ID] = k
	}
	if t.complete {
		k.receiveRate, k.sendRate = rateOf(k.received, c.Received, s.elapsed), rateOf(k.sent, c.Sent, s.elapsed)
	}
	k.received, k.sent, k.pass = c.Received, c.Sent, t.pass
}

// addHostsLocked adds a point to each virtual host: the depths of a census, and the sums of its queues' rates.
func (t *tracks) addHostsLocked(s *sweep, c *census) {
	maps.DeleteFunc(t.hosts, func(name string, _ *track) bool { return c.hosts[name] == nil })
	for name, totals := range c.hosts {
		if t.hosts[name] == nil {
			t.hosts[name] = new(track)
		}
		p := s.rates[name]
		t.hosts[name].growth = s.growth[name]
		p.ready, p.unacked = float32(totals.Ready), float32(totals.Unacked)
		t.hosts[name].add(p, t.pass)
	}
}

// ofQueue returns the rates of a queue, and its history if that is wanted.
func (t *tracks) ofQueue(q *hub.Queue, history bool) (client.QueueRates, *client.QueueHistory) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if k := t.findLocked(q); k != nil {
		return t.describeLocked(&k.track, history)
	}
	return client.QueueRates{}, nil
}

// ofHost is ofQueue for a virtual host.
func (t *tracks) ofHost(name string, history bool) (client.QueueRates, *client.QueueHistory) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.describeLocked(cmp.Or(t.hosts[name], new(track)), history)
}

func (t *tracks) describeLocked(k *track, history bool) (client.QueueRates, *client.QueueHistory) {
	if !history || k.history == nil {
		return k.rates(), nil
	}
	h := new(client.QueueHistory)
	for _, p := range k.history[maxPoints-min(t.pass, maxPoints):] {
		h.Ready, h.Unacked = append(h.Ready, p.ready), append(h.Unacked, p.unacked)
		h.Publish, h.Deliver, h.Settle = append(h.Publish, p.publish), append(h.Deliver, p.deliver), append(h.Settle, p.settle)
	}
	return k.rates(), h
}

// ofConnection returns the bytes per second of a connection.
func (t *tracks) ofConnection(id uint64) (receiveRate, sendRate float64) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if k := t.connections[id]; k != nil {
		return k.receiveRate, k.sendRate
	}
	return 0, 0
}

// samplesOf returns the history of some virtual hosts together.
func (t *tracks) samplesOf(hosts []*hub.VirtualHost) []client.Sample {
	t.mu.RLock()
	defer t.mu.RUnlock()
	samples := []client.Sample{}
	for i := maxPoints - min(t.pass, maxPoints); i < maxPoints; i++ {
		var sum point
		for _, v := range hosts {
			if k := t.hosts[v.Name()]; k != nil && k.history != nil {
				sum = sum.plus(k.history[i])
			} else if k != nil {
				sum = sum.plus(k.now)
			}
		}
		at, r := t.at.Add(-time.Duration(maxPoints-1-i)*SampleInterval), sum.rates()
		samples = append(samples, client.Sample{
			Time: at.UTC().Truncate(time.Millisecond), Ready: int64(sum.ready), Unacked: int64(sum.unacked),
			Received: r.Publish, Delivered: r.Deliver, Acknowledged: r.Settle,
		})
	}
	return samples
}
