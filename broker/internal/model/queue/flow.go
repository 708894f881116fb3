package queue

import "sync/atomic"

// A Flow is a limit that consumers of any queues share: how many deliveries they may hold together, and whether they
// get any at all. It is the global prefetch and the channel.flow of an AMQP 0-9-1 channel.
//
// Queues take room from it as they deliver. A caller that settles deliveries gives the room back with Release, and
// resumes all the consumers if that returns true. The zero value has no limit.
type Flow struct {
	stopped atomic.Bool
	limit   atomic.Int64 // zero is no limit
	held    atomic.Int64
}

// SetLimit changes how many deliveries may be held together; zero is no limit.
func (f *Flow) SetLimit(n int) { f.limit.Store(int64(n)) }

// Limit returns the limit; zero for none, and for a nil flow.
func (f *Flow) Limit() int {
	if f == nil {
		return 0
	}
	return int(f.limit.Load())
}

// Add counts deliveries that a consumer held before it joined the flow.
func (f *Flow) Add(n int) { f.held.Add(int64(n)) }

// Stop ends deliveries to the consumers from their queues' next step on, until Start.
func (f *Flow) Stop() { f.stopped.Store(true) }

// Start lets deliveries continue, once the consumers are resumed.
func (f *Flow) Start() { f.stopped.Store(false) }

// Release gives back the room of n settled deliveries, and reports whether consumers may have been waiting for it.
func (f *Flow) Release(n int) (resume bool) {
	held := f.held.Add(int64(-n)) + int64(n)
	limit := f.limit.Load()
	return limit > 0 && held >= limit
}

// giveBack is the reverse of Take for a delivery that was not made.
func (f *Flow) giveBack() {
	if f != nil {
		f.held.Add(-1)
	}
}

// Open reports whether a consumer may be picked.
func (f *Flow) Open(noAck bool) bool {
	if f == nil {
		return true
	}
	if f.stopped.Load() {
		return false
	}
	limit := f.limit.Load()
	return noAck || limit == 0 || f.held.Load() < limit
}

// Take takes room for one delivery. Queues of other owners take room too, so Open guarantees nothing.
func (f *Flow) Take() bool {
	if f == nil {
		return true
	}
	for {
		held, limit := f.held.Load(), f.limit.Load()
		if limit > 0 && held >= limit {
			return false
		}
		if f.held.CompareAndSwap(held, held+1) {
			return true
		}
	}
}
