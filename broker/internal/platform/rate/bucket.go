package rate

import (
	"sync/atomic"
	"time"
)

const (
	// burst is the time whose allowance may be sent at once; one thing always may.
	burst = time.Second
	// longest bounds a sender's debt, and so how long it waits.
	longest = time.Hour
)

// bucket counts one kind of thing. It is one number, so that many senders can share it without a lock: the time at which
// everything sent is paid for. While that lies ahead, the sender is over its rate; when it lies a burst back, the bucket is
// full.
type bucket struct{ paid atomic.Int64 }

// cost returns how many nanoseconds n things take.
func cost(perSecond float64, n int) int64 {
	return int64(min(float64(n)/perSecond*float64(time.Second), float64(longest)))
}

// full returns the earliest that paid counts for.
func full(now int64, perSecond float64) int64 {
	return now - max(int64(burst), cost(perSecond, 1))
}

// spend counts n things and returns how long it is until they are paid for.
func (b *bucket) spend(now int64, perSecond float64, n int) time.Duration {
	for {
		was := b.paid.Load()
		paid := min(max(was, full(now, perSecond))+cost(perSecond, n), now+int64(longest))
		if b.paid.CompareAndSwap(was, paid) {
			return time.Duration(max(paid-now, 0))
		}
	}
}

// take is spend for things that can be paid for at once; it refuses others, unless the bucket is full: a thing larger than
// a burst would never pass otherwise.
func (b *bucket) take(now int64, perSecond float64, n int) bool {
	for {
		was, full := b.paid.Load(), full(now, perSecond)
		paid := max(was, full) + cost(perSecond, n)
		if paid > now && was > full {
			return false
		}
		if b.paid.CompareAndSwap(was, min(paid, now+int64(longest))) {
			return true
		}
	}
}

// giveBack undoes a take.
func (b *bucket) giveBack(perSecond float64, n int) { b.paid.Add(-cost(perSecond, n)) }

// merge counts what a copy of the bucket has spent, and leaves at least the debt of that copy.
func (b *bucket) merge(now int64, spent, debt time.Duration) {
	for {
		was := b.paid.Load()
		if b.paid.CompareAndSwap(was, min(max(was+int64(spent), now+int64(debt)), now+int64(longest))) {
			return
		}
	}
}

// forgive makes everything paid for.
func (b *bucket) forgive(now int64) {
	for was := b.paid.Load(); was > now && !b.paid.CompareAndSwap(was, now); was = b.paid.Load() {
	}
}
