package topology

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// queueStats are the statistics in the status of a Queue.
type queueStats struct {
	messages, consumers, in, out, deadLetters int64
}

// depth has the statistics of a queue that holds or held messages; other queues have none.
type depth struct {
	shown, now           queueStats // in the status, and in the broker
	published, delivered uint64     // totals, as of at
	at                   time.Time
}

func shownBy(o v1.Topology) queueStats {
	q, ok := o.(*v1.Queue)
	if !ok {
		return queueStats{}
	}
	st := q.Status
	return queueStats{st.Messages, st.Consumers, st.PublishRate, st.DeliverRate, st.DeadLetters}
}

// updateQueueStatistics starts the reading of queues when it is due, and writes the statuses that changed most, as far as the
// budget allows; the others follow a second later. The reading is not part of the reconcile: a broker may have very
// many queues, and changes wait for the end of the reconcile.
func (r *Reconciler) updateQueueStatistics(ctx context.Context, s *scope) error {
	m, now := s.brokerState, time.Now()
	if s.admin == nil || m.err != nil {
		return nil
	}
	changed, done := r.index.measured(m)
	switch {
	case done:
		m.changing = changed
	case now.Before(m.depthsAt):
		return nil
	case len(m.changing) == 0 && r.index.measures(m):
		r.streams.measure(ctx, m, s.admin)
	}
	m.depthsAt = now.Add(r.options.Refresh)
	for len(m.changing) > 0 && r.budget.Allow() {
		q := m.changing[0]
		m.changing = m.changing[1:]
		if err := r.writeDepth(ctx, q); err != nil {
			return err
		}
	}
	if len(m.changing) > 0 {
		m.depthsAt = now.Add(time.Second)
	}
	return nil
}

// measure reads the queues of a broker, and then requests a reconcile that writes the changes.
func (s *streams) measure(ctx context.Context, m *brokerState, from *admin.Client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx == nil || s.ctx.Err() != nil {
		s.index.readQueues(m, nil)
		return
	}
	logger := log.FromContext(ctx)
	s.running.Go(func() { // ends with its call, or with the manager
		ctx, cancel := context.WithTimeout(s.ctx, callTimeout)
		defer cancel()
		now := time.Now()
		err := from.EachQueue(ctx, "", func(q admin.QueueState) { s.index.measure(m, q, now) })
		if err != nil && s.ctx.Err() == nil {
			logger.Error(err, "cannot read statistics of queues")
		}
		s.index.readQueues(m, err)
	})
}

// measures reports whether to read the queues of a broker, and records that they are being read.
func (x *index) measures(m *brokerState) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if m.measuring || m.records[kindIndex(object.KindQueue)] == 0 {
		return false
	}
	m.measuring = true
	return true
}

// readQueues records the end of a reading, or its error.
func (x *index) readQueues(m *brokerState, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	m.measuring, m.queueStats = false, err == nil
	if err == nil && len(m.depths) > 0 {
		x.wakeNow(m)
	}
}

// measured returns the queues whose status must be written, those that changed most first. Done is false when there
// are no new statistics since the last call.
func (x *index) measured(m *brokerState) (changed []*record, done bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !m.queueStats {
		return nil, false
	}
	m.queueStats = false
	change := func(q *record) float64 { d := m.depths[q]; return share(d.shown, d.now) }
	for q, d := range m.depths {
		switch {
		case change(q) >= worthWriting:
			changed = append(changed, q)
		case d.now == queueStats{} && d.shown == queueStats{} && d.published == 0 && d.delivered == 0:
			delete(m.depths, q)
		}
	}
	slices.SortFunc(changed, func(a, b *record) int { return cmp.Compare(change(b), change(a)) })
	return changed, true
}

// measure records the broker's statistics of a queue.
func (x *index) measure(m *brokerState, q admin.QueueState, now time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	name, isSubQueue := strings.CutSuffix(q.Name, object.DeadLetterSuffix)
	first := m.byKey[object.Key{Kind: object.KindQueue, VirtualHost: q.VirtualHost, Name: name}.Sum()]
	for r := first; r != nil; r = r.next {
		switch {
		case first.next != nil && !r.settled: // of several, those that are in conflict have no statistics
		case isSubQueue:
			m.measuredDeadLetters(r, int64(q.Ready+q.Unacked))
		default:
			m.measured(r, q, now)
		}
	}
}

func (m *brokerState) measuredDeadLetters(r *record, n int64) {
	if m.depths[r] == nil && n > 0 {
		m.depths[r] = &depth{}
	}
	if d := m.depths[r]; d != nil {
		d.now.deadLetters = n
	}
}

func (m *brokerState) measured(r *record, q admin.QueueState, now time.Time) {
	d := m.depths[r]
	if d == nil {
		if q.Ready+q.Unacked+q.Consumers == 0 && q.Published == 0 && q.Delivered == 0 {
			return
		}
		d = &depth{}
		m.depths[r] = d
	}
	n := queueStats{messages: int64(q.Ready + q.Unacked), consumers: int64(q.Consumers), deadLetters: d.now.deadLetters}
	if !d.at.IsZero() && q.Published >= d.published && q.Delivered >= d.delivered { // otherwise the queue was opened again
		seconds := now.Sub(d.at).Seconds()
		n.in, n.out = perSecond(q.Published-d.published, seconds), perSecond(q.Delivered-d.delivered, seconds)
	}
	d.now, d.published, d.delivered, d.at = n, q.Published, q.Delivered, now
}

func perSecond(n uint64, seconds float64) int64 {
	if seconds <= 0 {
		return 0
	}
	return int64(float64(n)/seconds + 0.5)
}

// worthWriting is the share by which a figure has to change before a status is written for it.
const worthWriting = 0.1

// share returns by how much statistics changed, at most 1: from or to nothing is 1.
func share(a, b queueStats) float64 {
	of := func(x, y int64) float64 {
		if x == y {
			return 0
		}
		return float64(max(x, y)-min(x, y)) / float64(max(x, y))
	}
	return max(of(a.messages, b.messages), of(a.consumers, b.consumers), of(a.in, b.in), of(a.out, b.out), of(a.deadLetters, b.deadLetters))
}

// writeDepth writes the statistics of one queue.
func (r *Reconciler) writeDepth(ctx context.Context, q *record) error {
	r.index.mu.Lock()
	d, current := q.brokerState.depths[q], r.index.records.get(q.id) == q
	if d == nil || !current {
		r.index.mu.Unlock()
		return nil
	}
	n := d.now
	r.index.mu.Unlock()
	o, err := r.index.object(q)
	if err != nil {
		return err
	}
	before := o.DeepCopyObject().(client.Object)
	st := &o.(*v1.Queue).Status
	st.Messages, st.Consumers, st.PublishRate, st.DeliverRate, st.DeadLetters = n.messages, n.consumers, n.in, n.out, n.deadLetters
	if err := r.calling(func() error { return r.Status().Patch(ctx, o, client.MergeFrom(before)) }); err != nil {
		return client.IgnoreNotFound(fmt.Errorf("status of Queue %s/%s: %w", o.GetNamespace(), o.GetName(), err))
	}
	r.index.mu.Lock()
	d.shown = n
	r.index.mu.Unlock()
	return r.index.wrote(q, o)
}
