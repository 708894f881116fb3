package management

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/capacity"
	"github.com/turnstone-mq/turnstone/broker/endpoint"
	"github.com/turnstone-mq/turnstone/broker/hub"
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
	pass        int          // samples since management came into use; the first is a baseline without rates
	at          time.Time    // of the latest
	queues      []queueTrack // by Queue.Slot: with 100,000 queues, the cache misses of a map would double the time of a pass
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
	quiet   int32             // samples since the last change
	history *[maxPoints]point // ends with now; nil while all points would equal now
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

// sampleObjects samples every queue, virtual host and connection, and takes a census on the way.
func (s *Service) sampleObjects(now time.Time) {
	s.censuses.mu.Lock()
	defer s.censuses.mu.Unlock()
	t := &s.tracks
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pass == 0 {
		t.hosts, t.connections = make(map[string]*track), make(map[uint64]*traffic)
	} else if now.Sub(t.at) < minSampleInterval {
		return
	}
	elapsed := now.Sub(t.at)
	t.pass, t.at = t.pass+1, now
	sums, queues, connections := make(map[string]point), 0, 0
	s.takeCensusLocked(func(q *hub.Queue, m *hub.QueueMetrics) {
		if *m == (hub.QueueMetrics{QueueStats: hub.QueueStats{Consumers: m.Consumers}}) {
			return
		}
		queues++
		if p := t.addQueueLocked(q, m, elapsed); p.publish+p.deliver+p.settle > 0 {
			sums[q.VirtualHost()] = sums[q.VirtualHost()].plus(p)
		}
	}, func(c endpoint.Summary) {
		connections++
		t.addConnectionLocked(c, elapsed)
	})
	t.addHostsLocked(s.censuses.latest.Load(), sums)
	if len(t.queues) > queues {
		t.dropQueuesLocked()
	}
	if len(t.connections) > connections {
		maps.DeleteFunc(t.connections, func(_ uint64, k *traffic) bool { return k.pass != t.pass })
	}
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

// addQueueLocked returns the new point of a queue. One without a track had only zeros at the pass before.
func (t *tracks) addQueueLocked(q *hub.Queue, m *hub.QueueMetrics, elapsed time.Duration) point {
	k := t.findLocked(q)
	if k == nil {
		q.SetSlot(len(t.queues))
		t.queues = append(t.queues, queueTrack{queue: q})
		k = t.findLocked(q)
	}
	p := point{ready: float32(m.Ready), unacked: float32(m.Unacked)}
	if t.pass > 1 && (m.Published != k.published || m.Delivered != k.delivered || m.Settled != k.settled) {
		p.publish = float32(rateOf(k.published, m.Published, elapsed))
		p.deliver = float32(rateOf(k.delivered, m.Delivered, elapsed))
		p.settle = float32(rateOf(k.settled, m.Settled, elapsed))
	}
	k.published, k.delivered, k.settled, k.pass = m.Published, m.Delivered, m.Settled, t.pass
	k.add(p, t.pass)
	return p
}

func (t *tracks) addConnectionLocked(c endpoint.Summary, elapsed time.Duration) {
	k := t.connections[c.ID]
	if k == nil {
		k = new(traffic)
		t.connections[c.ID] = k
	}
	if t.pass > 1 {
		k.receiveRate, k.sendRate = rateOf(k.received, c.Received, elapsed), rateOf(k.sent, c.Sent, elapsed)
	}
	k.received, k.sent, k.pass = c.Received, c.Sent, t.pass
}

// addHostsLocked adds a point to each virtual host: the depths of a census, and the sums of its queues' rates.
func (t *tracks) addHostsLocked(c *census, rates map[string]point) {
	maps.DeleteFunc(t.hosts, func(name string, _ *track) bool { return c.hosts[name] == nil })
	for name, totals := range c.hosts {
		if t.hosts[name] == nil {
			t.hosts[name] = new(track)
		}
		p := rates[name]
		p.ready, p.unacked = float32(totals.Ready), float32(totals.Unacked)
		t.hosts[name].add(p, t.pass)
	}
}

// reset frees all tracks.
func (t *tracks) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pass, t.queues, t.hosts, t.connections = 0, nil, nil, nil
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
	if k := t.hosts[name]; k != nil {
		return t.describeLocked(k, history)
	}
	return client.QueueRates{}, nil
}

func (t *tracks) describeLocked(k *track, history bool) (client.QueueRates, *client.QueueHistory) {
	if !history || k.history == nil {
		return k.now.rates(), nil
	}
	h := new(client.QueueHistory)
	for _, p := range k.history[maxPoints-min(t.pass, maxPoints):] {
		h.Ready, h.Unacked = append(h.Ready, p.ready), append(h.Unacked, p.unacked)
		h.Publish, h.Deliver, h.Settle = append(h.Publish, p.publish), append(h.Deliver, p.deliver), append(h.Settle, p.settle)
	}
	return k.now.rates(), h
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
