package local

import "time"

const (
	minPrefetch = 2
	// prefetchInterval is the time over which a prefetch counts settlements.
	prefetchInterval = 250 * time.Millisecond
)

// A prefetch is a limit of unsettled deliveries that follows the rate of settlements. Like the window of TCP it begins small, and doubles
// while it is used up. So a target that stalls holds about half a second of its messages in memory, and the others stay in their queue.
type prefetch struct {
	limit, most int
	begun       time.Time // of the present interval
	now, before int       // settlements in that interval, and in the one before it
}

func newPrefetch(most int) *prefetch { return &prefetch{limit: min(minPrefetch, most), most: most} }

// settled counts settlements, and reports whether the limit has changed.
func (p *prefetch) settled(n int, at time.Time) (changed bool) {
	if passed := at.Sub(p.begun); passed >= prefetchInterval {
		if p.before = p.now; passed >= 2*prefetchInterval {
			p.before = 0
		}
		p.begun, p.now = at, 0
	}
	p.now += n
	wanted := min(max(2*max(p.now, p.before), minPrefetch), p.most)
	if changed = wanted > p.limit || wanted <= p.limit/4; changed {
		p.limit = wanted
	}
	return changed
}
