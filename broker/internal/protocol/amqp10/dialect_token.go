package amqp10

import (
	"errors"
	"iter"

	"github.com/tidwall/btree"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/servicebus"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A session of the dialect only remembers the lock token of each delivery-id. The peer may settle by a request, or let the lock expire,
// and tells the session neither. A session with many tokens therefore sweeps them: it asks their queues which locks have ended. Sweeps
// check two tokens for each new delivery, so ended locks cannot accumulate.

// lockedDeliveries holds the tokens of a session's deliveries.
type lockedDeliveries struct {
	// Guarded by session.mu.
	byID       btree.Map[uint32, lockedDelivery]
	unsent     map[*outgoing][]queue.Token // of deliveries that came too late for their link
	sinceSweep int                         // deliveries
	sweepFrom  uint32

	// Owned by the reader.
	batches map[*servicebus.Source]*lockBatch // since the last flush
}

type lockedDelivery struct {
	source *servicebus.Source
	token  queue.Token
}

const (
	// lockedBytes estimates the memory of a lockedDelivery.
	lockedBytes = 64
	// sweepSize is how many tokens one sweep checks. A session with fewer tokens does not sweep.
	sweepSize = 512
)

// from returns all deliveries in the serial order of their ids that begins with first.
func (ds *lockedDeliveries) from(first uint32) iter.Seq2[uint32, lockedDelivery] {
	return func(yield func(uint32, lockedDelivery) bool) {
		more := true
		ds.byID.Ascend(first, func(id uint32, d lockedDelivery) bool { more = yield(id, d); return more })
		ds.byID.Scan(func(id uint32, d lockedDelivery) bool { return more && id < first && yield(id, d) })
	}
}

// oldest returns the id of the delivery that is furthest behind the newest.
func (ds *lockedDeliveries) oldest(newest uint32) uint32 {
	for id := range ds.from(newest + 1) {
		return id
	}
	return newest
}

// lockedLocked returns the session's locked deliveries, which it makes at the first call; mu is held.
func (s *session) lockedLocked() *lockedDeliveries {
	if s.locked == nil {
		s.locked = new(lockedDeliveries)
	}
	return s.locked
}

// assignEntityID is assignID for a link of the dialect; the lock is held.
func (l *outgoing) assignEntityID(d *queue.Delivery) uint64 {
	s := l.session
	id := s.unsettled.Skip()
	if l.settled || d.Lock == nil {
		return id
	}
	ds := s.lockedLocked()
	if _, replaced := ds.byID.Set(uint32(id), lockedDelivery{l.entity.source, queue.Token{ID: d.ID, Secret: d.Lock.Secret}}); !replaced {
		s.conn.Account().Add(lockedBytes)
	}
	if ds.byID.Len() > s.conn.Config.Limits.UnackedPerChannel {
		s.forgetTokenLocked(ds.oldest(uint32(id)))
	}
	if ds.byID.Len() >= sweepSize {
		if ds.sinceSweep++; ds.sinceSweep == sweepSize/2 {
			s.conn.runOnReader(s.sweepTokens)
		}
	}
	return id
}

// sweepTokens forgets the ended locks among the next tokens.
func (s *session) sweepTokens() {
	for more := true; more; {
		var samples map[*servicebus.Source]tokenSample
		samples, more = s.nextSweep()
		for source, sample := range samples {
			source.Queue.Work().StartCheck(sample.tokens, func(lost func(int) bool, err error) {
				defer crash.ContainCallback(s.conn)
				for i, id := range sample.ids {
					if lost(i) && (err == nil || errors.Is(err, hub.ErrQueueGone)) {
						s.forgetToken(id)
					}
				}
			})
		}
	}
}

// A tokenSample has some tokens of one queue, each with its delivery-id.
type tokenSample struct {
	ids    []uint32
	tokens []queue.Token
}

// nextSweep returns the tokens of one sweep, and reports whether another sweep is due.
func (s *session) nextSweep() (samples map[*servicebus.Source]tokenSample, more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ds, n := s.locked, 0
	samples = make(map[*servicebus.Source]tokenSample)
	for id, d := range ds.from(ds.sweepFrom) {
		sample := samples[d.source]
		samples[d.source], ds.sweepFrom = tokenSample{append(sample.ids, id), append(sample.tokens, d.token)}, id+1
		if n++; n == sweepSize {
			break
		}
	}
	ds.sinceSweep -= sweepSize / 2
	return samples, ds.sinceSweep >= sweepSize/2
}

// lockedBetween returns the ids of the locked deliveries in a range, in order.
func (s *session) lockedBetween(first, last uint32) (ids []uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id := range s.lockedLocked().from(first) {
		if id-first > last-first {
			break
		}
		ids = append(ids, id)
	}
	return ids
}

func (s *session) forgetToken(id uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetTokenLocked(id)
}

func (s *session) forgetTokenLocked(id uint32) {
	if _, known := s.locked.byID.Delete(id); known {
		s.conn.Account().Add(-lockedBytes)
	}
}

// forgetLocked follows the end of the session; mu is held.
func (s *session) forgetLocked() {
	if s.locked != nil {
		s.conn.Account().Add(-lockedBytes * int64(s.locked.byID.Len()))
		s.locked.byID.Clear()
	}
}

// noteUnsent records deliveries that the peer will never get, so that they do not wait for their locks to expire; session.mu is held.
func (l *outgoing) noteUnsent(ds ...queue.Delivery) {
	if l.entity == nil || l.settled {
		return
	}
	all := l.session.lockedLocked()
	for i := range ds {
		if ds[i].Lock == nil {
			continue
		}
		if all.unsent == nil {
			all.unsent = make(map[*outgoing][]queue.Token)
		}
		all.unsent[l] = append(all.unsent[l], queue.Token{ID: ds[i].ID, Secret: ds[i].Lock.Secret})
	}
}

// releaseUnsent returns the deliveries of a link that has ended, as far as the peer has not got them.
func (l *outgoing) releaseUnsent() {
	s := l.session
	s.mu.Lock()
	for i := range s.waiting {
		if s.waiting[i].link == l {
			l.noteUnsent(s.waiting[i].delivery)
			s.waiting[i].delivery.Lock = nil
		}
	}
	var changes []hub.LockChange
	if s.locked != nil {
		for _, t := range s.locked.unsent[l] {
			changes = append(changes, hub.LockChange{Token: t, Outcome: queue.Release})
		}
		delete(s.locked.unsent, l)
	}
	s.mu.Unlock()
	if len(changes) > 0 {
		l.entity.source.Queue.Work().StartSettle(changes, func(func(int) bool, error) {})
	}
}
