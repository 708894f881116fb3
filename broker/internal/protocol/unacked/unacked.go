// Package unacked tracks the deliveries that an AMQP 0-9-1 channel or an AMQP 1.0 session has sent and its peer has not
// settled. It translates the ids on the wire to the hub's tags, and finds deliveries whose consumer timeout has passed.
package unacked

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"
)

// A Set is the unsettled deliveries of one channel or session to its consumers of type C, by id. The zero value is empty,
// and its first id is zero. It is not safe for concurrent use.
//
// Ids rise by one with each delivery to any consumer, settled ones included; the hub counts its tags by consumer. A run is
// deliveries next to one another in both, so that a batch takes one entry and is settled as one range. Settling out of order
// costs a run a bitmap, not a split.
type Set[C any] struct {
	next uint64   // the id that is given next
	live int      // deliveries that are not settled
	runs []run[C] // by first, from head on
	head int32
	dead int32 // runs behind head without a live delivery
}

// Settled is deliveries to one consumer that were settled together.
type Settled[C any] struct {
	Consumer  *C
	hub.Range     // may contain tags that were settled before, which the hub ignores
	Count     int // without those
}

// Next returns the id of the next delivery.
func (s *Set[C]) Next() uint64 { return s.next }

// Len returns the number of unsettled deliveries.
func (s *Set[C]) Len() int { return s.live }

// Runs returns the number of runs, which determines the memory of the set.
func (s *Set[C]) Runs() int { return len(s.runs) - int(s.head) }

// Has reports whether a delivery is unsettled.
func (s *Set[C]) Has(id uint64) bool {
	i := s.search(id)
	return i < len(s.runs) && s.runs[i].first <= id && s.runs[i].has(uint32(id-s.runs[i].first))
}

// Skip gives the next id to a delivery that is settled already.
func (s *Set[C]) Skip() uint64 {
	s.next++
	return s.next - 1
}

// SkipTo makes an id the next one, for a caller that numbers the deliveries of several sets together. It must not be below Next.
func (s *Set[C]) SkipTo(id uint64) { s.next = id }

// Add gives the next id to a delivery in the second now.
func (s *Set[C]) Add(c *C, hubTag uint64, now uint32) uint64 {
	id := s.next
	s.next++
	s.live++
	if n := len(s.runs); n > 0 {
		r := &s.runs[n-1]
		if r.consumer == c && r.count < maxRun && now-r.since < CheckInterval && r.live > 0 && r.first+uint64(r.count) == id && r.hubFirst+uint64(r.count) == hubTag {
			r.count++
			r.live++
			return id
		}
	}
	s.runs = append(s.runs, run[C]{consumer: c, first: id, hubFirst: hubTag, count: 1, live: 1, since: now})
	return id
}

// Widen returns a 32-bit id of AMQP 1.0 with all its bits; those that were not given yet are behind next. 2 §2.8.10
func (s *Set[C]) Widen(id uint32) uint64 {
	return s.next + uint64(int64(int32(id-uint32(s.next))))
}

// Settle settles the unsettled deliveries of a range, and appends them to dst.
func (s *Set[C]) Settle(from, to uint64, dst []Settled[C]) []Settled[C] {
	if from > to || len(s.runs) == 0 {
		return dst
	}
	dead := s.dead
	for i := s.search(from); i < len(s.runs) && s.runs[i].first <= to; i++ {
		r := &s.runs[i]
		t, n := r.settle(from, to)
		if n == 0 {
			continue
		}
		s.live -= int(n)
		if r.live == 0 {
			s.dead++
		}
		dst = append(dst, t)
	}
	if s.dead > dead {
		s.trim()
	}
	return dst
}

// search returns where the run is that has an id, or the first one behind it.
func (s *Set[C]) search(id uint64) int {
	at, end := int(s.head), len(s.runs)
	for mid := at; at < end; mid = (at + end) / 2 { // the oldest run first: most consumers settle in order
		if r := &s.runs[mid]; r.first+uint64(r.count) <= id {
			at = mid + 1
		} else {
			end = mid
		}
	}
	return at
}

// Each calls fn for the deliveries of a range that are not settled, with their tags of the hub.
func (s *Set[C]) Each(from, to uint64, fn func(c *C, id, tag uint64)) {
	if from > to {
		return
	}
	for i := s.search(from); i < len(s.runs) && s.runs[i].first <= to; i++ {
		r := &s.runs[i]
		if r.live == 0 {
			continue
		}
		end := min(to+1, r.first+uint64(r.count))
		for id := max(from, r.first+uint64(r.from)); id < end; id++ {
			if at := uint32(id - r.first); r.has(at) {
				fn(r.consumer, id, r.hubFirst+uint64(at))
			}
		}
	}
}

// A Span is the ids from the first delivery to a consumer to its last one. It spares Drop and Move the deliveries to other consumers
// before and after them. The zero value has none.
type Span struct{ first, end uint64 }

// Add adds the newest id.
func (p *Span) Add(id uint64) {
	if p.end == 0 {
		p.first = id
	}
	p.end = id + 1
}

// Drop forgets the deliveries of a consumer, which are within a span.
func (s *Set[C]) Drop(c *C, within Span) {
	for i := s.search(within.first); i < len(s.runs) && s.runs[i].first < within.end; i++ {
		if r := &s.runs[i]; r.consumer == c && r.live > 0 {
			s.live -= int(r.live)
			s.dead++
			r.consumer, r.from, r.live, r.settled = nil, r.count, 0, nil
		}
	}
	s.trim()
}

// Move moves the deliveries of one consumer, which are within a span, to another, and returns their tags of the hub.
func (s *Set[C]) Move(from, to *C, within Span) map[uint64]bool {
	tags := make(map[uint64]bool)
	for i := s.search(within.first); i < len(s.runs) && s.runs[i].first < within.end; i++ {
		r := &s.runs[i]
		if r.consumer != from {
			continue
		}
		r.consumer = to
		for at := r.from; at < r.count && r.live > 0; at++ {
			if r.has(at) {
				tags[r.hubFirst+uint64(at)] = true
			}
		}
	}
	return tags
}

// trim drops runs without a live delivery, at the front as they come and elsewhere when they are more than half.
func (s *Set[C]) trim() {
	for s.Runs() > 0 && s.runs[s.head].live == 0 {
		s.runs[s.head] = run[C]{}
		s.head++
		s.dead--
	}
	switch n := int32(s.Runs()); {
	case n == 0:
		s.runs, s.head = s.runs[:0], 0
	case s.head > 32 && s.head > n, s.dead > 32 && s.dead > n/2:
		s.runs = slices.DeleteFunc(s.runs, func(r run[C]) bool { return r.live == 0 })
		s.head, s.dead = 0, 0
	}
	s.release()
}

// keptRuns is for how many runs there stays room, however few there are, until Shrink.
const keptRuns = 1024

func (s *Set[C]) release() {
	runs, head := capacity.TrimQueue(s.runs, int(s.head), keptRuns)
	s.runs, s.head = runs, int32(head)
}

// Shrink frees the memory of a set that is empty.
func (s *Set[C]) Shrink() {
	if len(s.runs) == 0 {
		s.runs = nil
	}
}

// AppendRange appends a range of tags to a list, joined to the last one where they touch.
func AppendRange(list []hub.Range, r hub.Range) []hub.Range {
	if n := len(list); n > 0 && list[n-1].To+1 == r.From {
		list[n-1].To = r.To
		return list
	}
	return append(list, r)
}
