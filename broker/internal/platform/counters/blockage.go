package counters

import "sync/atomic"

// A Limit is a resource or a rate for which a publisher waits.
type Limit uint32

// The limits.
const (
	NoLimit Limit = iota
	MemoryLimit
	DiskLimit
	RateLimit
)

// A Blockage tells other goroutines why the publishers of a connection wait. It is written only around a wait.
type Blockage struct{ limit atomic.Uint32 }

// Set records the limit. The receiver may be nil.
func (b *Blockage) Set(l Limit) {
	if b != nil {
		b.limit.Store(uint32(l))
	}
}

// Limit returns the limit for which the publishers wait now.
func (b *Blockage) Limit() Limit { return Limit(b.limit.Load()) }
