// Package rate has the token buckets of rate limits. The caller decides how to treat a sender that is over its rate.
//
// A Limiter counts the messages of one sender, or of all those who share it. It has no rates of its own: they come with
// each call, so that they may change at any time.
package rate

import (
	"sync/atomic"
	"time"
)

// Limit is the limits for a second; zero and less is unlimited.
type Limit struct {
	Messages, Bytes float64
}

// Limits reports whether anything is limited.
func (l Limit) Limits() bool { return l.Messages > 0 || l.Bytes > 0 }

// Limiter counts messages, bytes and connections. Its methods are safe for concurrent use and take no lock of their own.
type Limiter struct {
	began       time.Time
	buckets     [len(Use{})]bucket // by kind
	connections atomic.Int64
	sharing     atomic.Pointer[sharing] // nil unless other nodes have copies
}

// A kind is what a bucket counts.
type kind uint8

const (
	ofMessages kind = iota
	ofBytes
	ofConnects
)

func (lim *Limiter) spend(k kind, now int64, perSecond float64, n int) time.Duration {
	wait := lim.buckets[k].spend(now, perSecond, n)
	lim.note(k, cost(perSecond, n))
	return wait
}

func (lim *Limiter) take(k kind, now int64, perSecond float64, n int) bool {
	if !lim.buckets[k].take(now, perSecond, n) {
		lim.note(k, 0) // the other nodes learn the debt
		return false
	}
	lim.note(k, cost(perSecond, n))
	return true
}

func (lim *Limiter) giveBack(k kind, perSecond float64, n int) {
	if perSecond > 0 {
		lim.buckets[k].giveBack(perSecond, n)
		lim.note(k, -cost(perSecond, n))
	}
}

// NewLimiter returns one for a sender that has sent nothing.
func NewLimiter() *Limiter { return &Limiter{began: time.Now()} }

// now is in nanoseconds; it begins late enough for the zero bucket to be full.
func (lim *Limiter) now() int64 { return int64(time.Since(lim.began) + longest) }

// Reserve counts messages of so many bytes altogether and returns how long the sender should wait.
func (lim *Limiter) Reserve(l Limit, messages, bytes int) (wait time.Duration) {
	now := lim.now()
	if l.Messages > 0 {
		wait = lim.spend(ofMessages, now, l.Messages, messages)
	}
	if l.Bytes > 0 {
		wait = max(wait, lim.spend(ofBytes, now, l.Bytes, bytes))
	}
	return wait
}

// Allow counts one message and returns true, unless it is over the limit.
func (lim *Limiter) Allow(l Limit, bytes int) bool {
	now := lim.now()
	if l.Messages > 0 && !lim.take(ofMessages, now, l.Messages, 1) {
		return false
	}
	if l.Bytes > 0 && !lim.take(ofBytes, now, l.Bytes, bytes) {
		lim.giveBack(ofMessages, l.Messages, 1)
		return false
	}
	return true
}

// Refund undoes a Allow that came true.
func (lim *Limiter) Refund(l Limit, bytes int) {
	lim.giveBack(ofMessages, l.Messages, 1)
	lim.giveBack(ofBytes, l.Bytes, bytes)
}

// Reset cancels the sender's debt: it was incurred under another limit.
func (lim *Limiter) Reset() {
	now := lim.now()
	lim.buckets[ofMessages].forgive(now)
	lim.buckets[ofBytes].forgive(now)
}

// AllowConnect counts a new connection and returns true, unless there were too many lately.
func (lim *Limiter) AllowConnect(perSecond float64) bool {
	return perSecond <= 0 || lim.take(ofConnects, lim.now(), perSecond, 1)
}

// AddConnection takes a place for a connection, up to limit; zero or less is no limit. A caller that got
// one returns it with RemoveConnection.
func (lim *Limiter) AddConnection(limit int) bool {
	if n := lim.connections.Add(1); limit > 0 && n > int64(limit) {
		lim.connections.Add(-1)
		return false
	}
	return true
}

// Connections returns how many places are taken.
func (lim *Limiter) Connections() int { return int(lim.connections.Load()) }

// RemoveConnection returns a place that AddConnection took.
func (lim *Limiter) RemoveConnection() { lim.connections.Add(-1) }

// Idle reports whether nothing was sent for a minute: a new limiter is as good, except for rates below one a minute.
func (lim *Limiter) Idle() bool {
	before := lim.now() - int64(time.Minute)
	for k := range lim.buckets {
		if lim.buckets[k].paid.Load() > before {
			return false
		}
	}
	return lim.connections.Load() == 0
}
