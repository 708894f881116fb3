package budget

import (
	"sync"
	"sync/atomic"
)

// A partial message is one of which the rest has yet to arrive. Its connection often needs more memory to finish it, so connections that
// each hold a part could wait for each other for ever. Therefore one account at a time may overdraw, if only partial messages are in its
// way. The overdraft is not charged: it would take the room of the deliveries that free memory.
//
// The partial messages of an owner have the share of one connection together. Their publishers may wait for as long as the disk is
// full, and the owner's consumers need the rest to empty the disk.
//
// A client that stops in the middle of a message loses its connection while others wait; see Stalls. The order in which waiting
// messages get their memory is in partialwait.go.

// partials are the partial messages of a budget.
type partials struct {
	bytes     atomic.Int64
	overdrawn atomic.Pointer[Account]
	overdraft int64 // owned by the reader of the overdrawn account, or by the holder of mu while that reader waits

	mu           sync.Mutex
	waiting      []*partialWait // guarded by mu; the oldest first
	oldestIsNext bool           // guarded by mu
}

// TryTakePartial is TryTake for a partial message. Only the reader of a connection takes and releases such memory.
func (a *Account) TryTakePartial(n int64) bool {
	a.awaitHalt(n)
	ok := a.sharesPartial(n) && a.TryTake(n)
	if ok {
		a.CountAsPartial(n)
	}
	return ok
}

// sharesPartial reports whether the share of the owner's partial messages has room for n more bytes.
func (a *Account) sharesPartial(n int64) bool {
	if a == nil || n <= smallRequest {
		return true
	}
	b := a.owner.budget
	held := a.owner.partial.Load() + n
	return held <= b.limit()/tinyFraction || held <= b.spareForPartials()-n
}

// HasPartial reports whether the account holds the memory of a large message that has not been passed on.
func (a *Account) HasPartial() bool { return a != nil && a.partial.Load() > smallRequest }

// CountAsPartial declares that n bytes of the account belong to a partial message.
func (a *Account) CountAsPartial(n int64) {
	if a != nil {
		a.partial.Add(n)
		a.owner.partial.Add(n)
		a.owner.budget.partials.bytes.Add(n)
	}
}

// takePartial takes n bytes for a partial message if they fit, or if the account may overdraw.
func (a *Account) takePartial(n int64) bool {
	b, f := a.owner.budget, factorOf(n)
	switch {
	case a.sharesPartial(n) && a.take(n, f):
	case a.mayOverdraw(n) && (b.partials.overdrawn.Load() == a || b.partials.overdrawn.CompareAndSwap(nil, a)):
		a.used.Add(n)
		b.partials.overdraft += n
	default:
		return false
	}
	a.CountAsPartial(n)
	return true
}

// mayOverdraw reports whether the account overdraws already, or none does and n bytes would fit without the partial messages of others.
func (a *Account) mayOverdraw(n int64) bool {
	b := a.owner.budget
	if overdrawn := b.partials.overdrawn.Load(); overdrawn != nil {
		return overdrawn == a
	}
	return a.fitsWithoutPartials(n, 0)
}

// fitsWithoutPartials reports whether n bytes would fit without the partial messages of others, and with some more free memory.
func (a *Account) fitsWithoutPartials(n, moreFree int64) bool {
	b, own := a.owner.budget, a.partial.Load()
	ofOwner, ofAll := a.owner.partial.Load()-own, b.partials.bytes.Load()-own
	return a.allows(a.Used()+n, a.owner.used.Load()-ofOwner+n, b.limit()-b.used.Load()+ofAll+moreFree-n, factorOf(n))
}

// ReleasePartial releases bytes of a message that is no longer partial. They repay an overdraft first.
func (a *Account) ReleasePartial(n int64) {
	if a == nil || n == 0 || isClosed(a.used.Load()) {
		return
	}
	a.CountAsPartial(-n)
	a.probation.Store(0)
	if b := a.owner.budget; b.partials.overdrawn.Load() == a {
		repaid := min(n, b.partials.overdraft)
		a.used.Add(-repaid)
		n -= repaid
		b.partials.overdraft -= repaid
		if b.partials.overdraft == 0 {
			b.partials.overdrawn.Store(nil)
			defer b.Wake()
		}
	}
	a.Add(-n)
}

const (
	// A connection stalls if it brings less than a stallFraction of the memory of its partial messages in StallSeconds.
	StallSeconds  = 10
	stallFraction = 32
	// crowdingFraction is the part of the budget from which partial messages count as a cause of waits.
	crowdingFraction = 16
)

// Stalls reports whether the connection's partial messages arrive too slowly, while others wait for memory that such messages hold. One
// goroutine calls it for each second in which the broker waits for the client, with the total of the bytes that were read.
func (a *Account) Stalls(read uint64) bool {
	if a == nil {
		return false
	}
	held := a.partial.Load()
	if held == 0 && a.slowSeconds == 0 {
		return false
	}
	if held > 0 && a.failsProbation(uint32(read), held) && a.isInTheWay() {
		return true
	}
	if held == 0 || a.slowSeconds == 0 || int64(uint32(read)-a.slowFrom) >= held/stallFraction {
		a.slowFrom, a.slowSeconds = uint32(read), uint8(min(held, 1))
		return false
	}
	if a.slowSeconds <= StallSeconds {
		a.slowSeconds++
		return false
	}
	return a.isInTheWay()
}

// A client that has waited long for its memory has had the time to fill its socket. So the first whole second decides whether it stalls.
const (
	probationDue     = 1 // AwaitPartial has returned after a long wait
	probationRunning = 2 // Account.slowFrom has the bytes that had been read a second ago
)

// failsProbation reports whether the connection has brought too little in its first whole second after a long wait.
func (a *Account) failsProbation(read uint32, held int64) bool {
	if a.probation.CompareAndSwap(probationDue, probationRunning) {
		a.slowSeconds = 0 // Stalls begins to count
		return false
	}
	return a.probation.CompareAndSwap(probationRunning, 0) && int64(read-a.slowFrom) < held/(stallFraction*StallSeconds)
}

// isInTheWay reports whether others wait for memory that partial messages hold.
func (a *Account) isInTheWay() bool {
	b := a.owner.budget
	return b.waiters.count.Load() > 0 && (b.partials.overdrawn.Load() == a || b.partials.bytes.Load() > b.limit()/crowdingFraction)
}
