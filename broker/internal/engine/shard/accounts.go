package shard

import (
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// retainedShare is the fraction of the memory budget up to which a virtual host keeps the payloads of small retained messages in memory.
const retainedShare = 8

// openAccounts has a new virtual host count its retained and delayed messages in the memory budget.
func (h *Host) openAccounts() {
	if h.store.detached() {
		return
	}
	b := h.store.Budget()
	h.retained.CountIn(b.Open(budget.Retained, h.name), func() int64 { return b.Limit() / retainedShare })
	h.delayed.account = b.Open(budget.Backlog, h.name)
}

// closeAccounts is the reverse of openAccounts.
func (h *Host) closeAccounts() {
	h.retained.Close()
	h.delayed.account.Close()
}

// delayedBytes is about how much memory the schedule takes for a message, with the index that a follower has.
const delayedBytes = 96

// A delayedCount is the number of a virtual host's messages that wait for their time. It is safe for concurrent use.
type delayedCount struct {
	n       atomic.Int64
	account *budget.Account // nil in a detached replica
}

// Add changes the number, and returns the new one.
func (c *delayedCount) Add(n int64) int64 {
	c.account.Add(n * delayedBytes)
	return c.n.Add(n)
}

// Load returns the number.
func (c *delayedCount) Load() int64 { return c.n.Load() }

// warningInterval is the shortest time between two warnings of one kind that clients can cause.
const warningInterval = time.Minute

// An occasion is the time of the last such warning. It is safe for concurrent use.
type occasion struct{ last atomic.Int64 }

// due reports whether a warning may be logged now, in milliseconds since 1970.
func (o *occasion) due(now int64) bool {
	last := o.last.Load()
	return max(now-last, last-now) >= warningInterval.Milliseconds() && o.last.CompareAndSwap(last, now)
}
