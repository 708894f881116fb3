package metadata

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"sync"
)

// maxTogether is the weight of the requests that share an entry, unless one has more.
const maxTogether = 500

// A line has the requests that wait for their turn, so that the first goroutine makes one entry of the log for many.
//
// Virtual hosts take turns, by start-time fair queuing (Goyal, Vin and Cheng, 1996): a request starts where the previous one of its virtual
// host finishes, on a clock that counts weight. So the many requests of one virtual host do not delay the single request of another.
type line struct {
	mu       sync.Mutex
	list     []*applyRequest   // guarded by mu; by their start
	now      uint64            // guarded by mu; the start of the last request that was taken
	finishes map[string]uint64 // guarded by mu; by virtual host, if it is after now
}

func (l *line) add(a *applyRequest) {
	host, cost := a.host(), max(a.weight, 1)
	if a.turn == alone {
		cost = max(cost, maxTogether)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.finishes == nil {
		l.finishes = make(map[string]uint64)
	}
	a.start = max(l.now, l.finishes[host])
	if len(a.Changes) == 0 && len(l.list) > 0 { // its caller waits for the outcome of all earlier requests
		a.start = max(a.start, l.list[len(l.list)-1].start)
	}
	l.finishes[host] = a.start + uint64(cost)
	at := sort.Search(len(l.list), func(i int) bool { return l.list[i].start > a.start })
	l.list = slices.Insert(l.list, at, a)
}

// take returns the requests that share the next entry. All of them wait, so their order is free.
func (l *line) take() []*applyRequest {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, weight := 1, l.list[0].weight
	for l.list[0].turn != alone && n < len(l.list) && l.list[n].turn != alone && weight+l.list[n].weight <= maxTogether {
		weight += l.list[n].weight
		n++
	}
	together := slices.Clone(l.list[:n])
	l.list = slices.Delete(l.list, 0, n)
	l.now = together[n-1].start
	maps.DeleteFunc(l.finishes, func(_ string, finish uint64) bool { return finish <= l.now || len(l.list) == 0 })
	slices.SortStableFunc(together, func(a, b *applyRequest) int { return cmp.Compare(a.turn, b.turn) })
	return together
}
