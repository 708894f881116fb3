package rate

import (
	"sync/atomic"
	"time"
)

// A Use is what one node has taken from a shared limiter since its last report: of messages, bytes and connects.
type Use [3]Spending

// A Spending is the use of one bucket, as the time that the rate needs to pay for it.
type Spending struct {
	Cost time.Duration
	// Debt is how long the bucket is empty afterwards; negative if it has tokens. It evens out the copies of a bucket after lost
	// or late reports: the copy with fewer tokens would otherwise never get one while another node uses the whole rate.
	Debt time.Duration
}

// sharing is the state of a limiter that has copies on other nodes.
type sharing struct {
	onUse func()
	used  atomic.Bool // since the last TakeUse
	costs [len(Use{})]atomic.Int64
}

// Share makes the limiter keep its use for TakeUse, and call onUse at the first use after each. Only the first call counts.
func (lim *Limiter) Share(onUse func()) { lim.sharing.CompareAndSwap(nil, &sharing{onUse: onUse}) }

// Shared reports whether Share was called.
func (lim *Limiter) Shared() bool { return lim.sharing.Load() != nil }

// note keeps a cost for the other nodes.
func (lim *Limiter) note(k kind, nanoseconds int64) {
	s := lim.sharing.Load()
	if s == nil {
		return
	}
	s.costs[k].Add(nanoseconds)
	if !s.used.Load() && !s.used.Swap(true) {
		s.onUse()
	}
}

// TakeUse returns the use of a shared limiter since the last call.
func (lim *Limiter) TakeUse() (u Use) {
	s, now := lim.sharing.Load(), lim.now()
	s.used.Store(false)
	for k := range u {
		u[k] = Spending{Cost: time.Duration(s.costs[k].Swap(0)), Debt: time.Duration(lim.buckets[k].paid.Load() - now)}
	}
	return u
}

// AddUse counts the use of another node's copy. It does not trust the values.
func (lim *Limiter) AddUse(u Use) {
	now := lim.now()
	for k, s := range u {
		lim.buckets[k].merge(now, min(max(s.Cost, 0), longest), min(max(s.Debt, -longest), longest))
	}
}
