package unacked

import (
	"math/bits"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
)

// maxRun is how many deliveries a run has at most: those of its bitmap.
const maxRun = 1024

// A run is deliveries to one consumer whose ids and tags both rise by one.
type run[C any] struct {
	consumer *C
	first    uint64
	hubFirst uint64 // tag of the hub's consumer
	count    uint32
	from     uint32               // those before are settled
	live     uint32               // those from on that are not
	since    uint32               // second of the endpoint in which the first was delivered; the others follow within CheckInterval
	settled  *[maxRun / 64]uint64 // nil while everything from on is live
}

// settle settles the unsettled deliveries of a run from from to to, and returns how many there were.
func (r *run[C]) settle(from, to uint64) (t Settled[C], n uint32) {
	begin := r.from
	if from > r.first {
		begin = max(begin, uint32(min(from-r.first, uint64(r.count))))
	}
	end := uint32(min(uint64(r.count), to-r.first+1))
	if end <= begin || r.live == 0 {
		return t, 0
	}
	n = end - begin
	if r.settled != nil {
		n -= r.marks(begin, end)
	}
	if n == 0 {
		return t, 0
	}
	if begin == r.from {
		r.from = end
	} else {
		r.mark(begin, end)
	}
	if r.live -= n; r.live == 0 {
		r.settled = nil
	}
	return Settled[C]{Consumer: r.consumer, Count: int(n), Range: hub.Range{From: r.hubFirst + uint64(begin), To: r.hubFirst + uint64(end) - 1}}, n
}

// words calls fn for each word of the bitmap with the bits from from to end, which is not included.
func words(from, end uint32, fn func(word int, mask uint64)) {
	for w := from / 64; w <= (end-1)/64; w++ {
		mask := ^uint64(0)
		if w == from/64 {
			mask &= ^uint64(0) << (from % 64)
		}
		if w == (end-1)/64 {
			mask &= ^uint64(0) >> (63 - (end-1)%64)
		}
		fn(int(w), mask)
	}
}

func (r *run[C]) mark(from, end uint32) {
	if r.settled == nil {
		r.settled = new([maxRun / 64]uint64)
	}
	words(from, end, func(w int, mask uint64) { r.settled[w] |= mask })
}

func (r *run[C]) marks(from, end uint32) (n uint32) {
	words(from, end, func(w int, mask uint64) { n += uint32(bits.OnesCount64(r.settled[w] & mask)) })
	return n
}

// has reports whether the delivery at an index below count is unsettled.
func (r *run[C]) has(at uint32) bool {
	return r.live > 0 && at >= r.from && (r.settled == nil || r.settled[at/64]&(1<<(at%64)) == 0)
}
