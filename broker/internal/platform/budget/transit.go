package budget

import "time"

// Data on its way between nodes is in transit. Its memory comes back without a client's help, and no client of this node may have caused
// it. So it refuses no client, and does not count in the shares of users and virtual hosts. It delays only what can wait: large
// messages that are arriving, and large loans.
//
// Each stage of the way has a share. Like a lane, a stage admits data of any size while it holds less than its share.

// Large is the size from which data in transit is large. Large data has a share of its own, so that small data never waits for it.
const Large = 2 << 20

// A stage has at least minTransit bytes, and a minTransitFraction of the budget, however little is free.
const (
	minTransit         = 4 << 20
	minTransitFraction = 32
)

// A Stage is the memory of one stage on the way between nodes. A nil account counts nothing, and always has room.
type Stage struct{ Small, Large *Account }

// NewStage returns a stage whose small and large data may each have a fraction of the budget. The budget may be nil.
func (b *Budget) NewStage(fraction int64) Stage {
	return Stage{b.NewTransit(fraction), b.NewTransit(fraction)}
}

// For returns the account for data of a size.
func (s Stage) For(bytes int64) *Account {
	if bytes >= Large {
		return s.Large
	}
	return s.Small
}

// NewTransit returns an account of the kind Peers that may have a fraction of the budget. It needs no Close. The budget may be nil.
func (b *Budget) NewTransit(fraction int64) *Account {
	if b == nil {
		return nil
	}
	return &Account{owner: &owner{budget: b, fraction: fraction}, kind: Peers}
}

// NewOrigin is NewTransit for a stage in which large data begins its way. All nodes hold copies of such data, so an origin also waits
// while transit has used up the spare memory. From now on, partial messages leave room for the data of other nodes.
func (b *Budget) NewOrigin(fraction int64) *Account {
	a := b.NewTransit(fraction)
	a.owner.isOrigin = true
	b.hasOrigins.Store(true)
	return a
}

// HasRoom reports whether an account of the kind Peers holds less than its share, and need not wait as an origin.
func (a *Account) HasRoom() bool {
	return a == nil || a.isWithinShare() && !a.owner.yields()
}

func (a *Account) isWithinShare() bool {
	held := a.used.Load()
	if held < minTransit {
		return true
	}
	b := a.owner.budget
	limit := b.limit()
	return held < max(limit/minTransitFraction, min(limit/a.owner.fraction, limit-b.used.Load()))
}

const (
	// transitReserve is the spare memory that partial messages and origins leave to the data of other nodes, or half of a small budget.
	transitReserve = 64 << 20
	// yieldTimeout is how long an origin waits for other data in transit, before it admits data once.
	yieldTimeout = 2 * time.Second
)

// yields reports whether the owner is an origin that waits for other data in transit.
func (o *owner) yields() bool {
	if !o.isOrigin {
		return false
	}
	b := o.budget
	if b.InTransit() < minTransit || b.spare() >= b.reserve()/2 {
		o.yielding.Store(nil)
		return false
	}
	since := o.yielding.Load()
	if since == nil {
		o.yielding.Store(new(time.Now()))
		return true
	}
	return time.Since(*since) < yieldTimeout
}

func (b *Budget) reserve() int64 {
	if !b.hasOrigins.Load() {
		return 0
	}
	return min(b.limit()/2, transitReserve)
}

// AwaitTurn counts n bytes in an account of the kind Peers, when the account has room and earlier callers have had their turn. It counts
// nothing, and returns false, if ended is closed first.
func (a *Account) AwaitTurn(n int64, ended <-chan struct{}) bool {
	turn := make(chan struct{})
	a.WhenMayDeliver(n, func() {
		a.Add(n) // here, so that the next in line sees it
		select {
		case turn <- struct{}{}:
		case <-ended:
			a.Add(-n)
		}
	})
	select {
	case <-turn:
		return true
	case <-ended:
		return false
	}
}

// InTransit returns how many bytes are on their way between nodes. Used does not include them.
func (b *Budget) InTransit() int64 { return b.byKind[Peers].Load() }

// spare returns how many bytes are free for a caller that can wait.
func (b *Budget) spare() int64 { return b.limit() - b.used.Load() - b.InTransit() }

// spareForPartials is spare for large messages that are arriving. They keep their memory for long, so they leave the reserve.
func (b *Budget) spareForPartials() int64 { return min(b.spare(), b.limit()-b.used.Load()-b.reserve()) }
