package visibility

import (
	"cmp"
	"slices"
	"time"
)

// SilenceTimeout is for how long a process must have had no report of a member before it names that in its requests.
const SilenceTimeout = time.Second

// links are the broken links between the members that ask for leases. Two that cannot reach each other must not both have one: a barrier
// of one would wait for the other as long as the link is broken.
type links []asker

type asker struct {
	member uint64
	silent []uint64
	asked  time.Duration
}

// note takes a request, and forgets the members that no longer ask: their leases end anyway.
func (ls *links) note(r Request, now time.Duration) {
	*ls = slices.DeleteFunc(*ls, func(a asker) bool { return a.member == r.Member || now-a.asked >= SilenceTimeout })
	*ls = append(*ls, asker{r.Member, r.Silent, now})
}

// yields reports whether the member of the last request must go without a lease: it has a broken link to one with fewer broken links, or
// with as many and a lower number.
func (ls links) yields() bool {
	a := ls[len(ls)-1]
	return slices.ContainsFunc(ls, func(b asker) bool {
		return a.cutOff(b) && cmp.Or(cmp.Compare(ls.broken(a), ls.broken(b)), cmp.Compare(a.member, b.member)) > 0
	})
}

func (ls links) broken(a asker) (n int) {
	for _, b := range ls {
		if a.cutOff(b) {
			n++
		}
	}
	return n
}

func (a asker) cutOff(b asker) bool {
	return slices.Contains(a.silent, b.member) || slices.Contains(b.silent, a.member)
}
