package visibility

import (
	"slices"
	"time"
)

// A Validity is the period in which a process may use its routes. It is a value, so that other goroutines can have a copy. The zero value is no lease.
//
// A publisher notes Number before it routes the first message of a batch, and calls Covers after the last one, before it hands any over. If
// that fails, it waits for a lease and routes the batch again.
//
// A clock that stands still, as in a suspended virtual machine, defeats that check. So a request names the lease of its routes, and a leader
// refuses its messages if it comes under another lease; the publisher routes them again for the shards that lack them. A request that is
// stored under the lease of its routes precedes the fence. Only messages that go to no shard depend on the clock.
type Validity struct {
	number uint64
	until  time.Duration
}

// Number returns the number of the lease; zero if none is valid.
func (v Validity) Number(now time.Duration) uint64 {
	if now >= v.until {
		return 0
	}
	return v.number
}

// Covers reports whether no barrier has skipped the process since Number returned noted. A lease that ran out and was renewed
// has been listed all the time; one with another number has not.
func (v Validity) Covers(noted uint64, now time.Duration) bool {
	return noted != 0 && noted == v.Number(now)
}

// A Holder gets and renews the lease of one process.
type Holder struct {
	process Process
	granted Validity
	usable  bool // the process has caught up since the granted lease began

	asked time.Duration // when the last request was made
	next  time.Duration // when the next one is
	owed  Positions     // the newest that were known at the last request
}

// NewHolder returns a holder without a lease.
func NewHolder(p Process) *Holder { return &Holder{process: p} }

// Tick returns a request for the leader of group 0, if one is due. Applied is what the routes contain, and newest is the most that any node
// has reported of the sources that still exist. The caller adds the silent members.
//
// A process asks only when it has applied what it knew of at its last request. So one that hangs loses its lease, and barriers go on.
func (h *Holder) Tick(applied, newest Positions, now time.Duration) (Request, bool) {
	behind := func(p Position) bool { return applied.Of(p.Source) < min(p.Number, newest.Of(p.Source)) }
	if now < h.next || slices.ContainsFunc(h.owed, behind) {
		return Request{}, false
	}
	h.asked, h.next, h.owed = now, now+retryInterval, append(h.owed[:0], newest...)
	return Request{Process: h.process, Sent: now}, true
}

// Receive takes a grant, which may be late or repeated.
func (h *Holder) Receive(g Grant) {
	if g.Process != h.process || g.Number < h.granted.number || g.Sent > h.asked {
		return
	}
	if g.Number > h.granted.number {
		h.granted, h.usable = Validity{number: g.Number}, false
	}
	h.granted.until = max(h.granted.until, g.Sent+g.Extension.lengthen(leaseTime))
	h.next = max(h.next, g.Sent+renewInterval)
}

// CatchingUp returns the number of a lease that is granted and cannot be used yet; zero for none. The caller then asks each source for its
// newest position (a group by ReadIndex), and calls CaughtUp when its routes contain them all.
func (h *Holder) CatchingUp() uint64 {
	if h.usable {
		return 0
	}
	return h.granted.number
}

// CaughtUp makes a lease usable, unless another one has replaced it.
func (h *Holder) CaughtUp(number uint64) { h.usable = h.usable || number == h.granted.number }

// Validity returns the validity of the usable lease. Receive and CaughtUp change it.
func (h *Holder) Validity() Validity {
	if !h.usable {
		return Validity{}
	}
	return h.granted
}
