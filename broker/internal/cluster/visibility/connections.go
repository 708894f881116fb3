package visibility

import (
	"cmp"
	"slices"
	"time"
)

// SilenceTimeout is for how long a process must have had no report of a member before it names that in its requests.
const SilenceTimeout = time.Second

// connections are the broken connections between the members that ask for leases. Two that cannot reach each other must not both have one: a barrier
// of one would wait for the other as long as the connection is broken.
type connections []asker

type asker struct {
	member uint64
	silent []uint64
	asked  time.Duration
}

// note takes a request, and forgets the members that no longer ask: their leases end anyway.
func (cs *connections) note(r Request, now time.Duration) {
	*cs = slices.DeleteFunc(*cs, func(a asker) bool { return a.member == r.Member || now-a.asked >= SilenceTimeout })
	*cs = append(*cs, asker{r.Member, r.Silent, now})
}

// yields reports whether the member of the last request must go without a lease: it has a broken connection to one with fewer broken connections, or
// with as many and a lower number.
func (cs connections) yields() bool {
	a := cs[len(cs)-1]
	return slices.ContainsFunc(cs, func(b asker) bool {
		return a.cutOff(b) && cmp.Or(cmp.Compare(cs.broken(a), cs.broken(b)), cmp.Compare(a.member, b.member)) > 0
	})
}

func (cs connections) broken(a asker) (n int) {
	for _, b := range cs {
		if a.cutOff(b) {
			n++
		}
	}
	return n
}

func (a asker) cutOff(b asker) bool {
	return slices.Contains(a.silent, b.member) || slices.Contains(b.silent, a.member)
}
