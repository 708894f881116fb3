package budget

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/turn"
)

// ErrExhausted is the cause of every refusal. The refusal itself has the code errcode.TooMany, and a text for the client.
var ErrExhausted = errors.New("the memory budget is exhausted")

// An Account is the memory of one holder, such as a connection or the retained messages of a virtual host. Its methods are safe
// for concurrent use. They write counters that all clients share, so call them for a batch or a buffer, not for a message.
//
// A nil Account counts nothing and refuses nothing.
type Account struct {
	owner    *owner
	source   *owner       // nil except for arrivals
	used     atomic.Int64 // near closed after Close
	promised atomic.Int32 // the part of used that Promise has counted
	kind     Kind

	// See partial.go.
	slowSeconds uint8  // for how long the partial messages have made too little progress
	slowFrom    uint32 // the bytes that had been read before
	probation   atomic.Uint32
	partial     atomic.Int64
}

// closed replaces the count of a closed account. It is so low that later calls of Add leave it recognisable.
const closed = math.MinInt64 / 2

func isClosed(used int64) bool { return used < closed/2 }

// Add counts bytes that came or, if n is negative, went. It does nothing after Close.
func (a *Account) Add(n int64) {
	if a != nil && n != 0 && !isClosed(a.used.Add(n)) {
		a.propagate(n)
	}
}

func (a *Account) propagate(n int64) {
	b := a.owner.budget
	a.owner.used.Add(n)
	if a.source != nil {
		a.source.addToSource(n)
	}
	b.byKind[a.kind].Add(n)
	if a.kind != Peers {
		b.used.Add(n)
	} else if n > 0 && a.owner.isOrigin {
		a.owner.yielding.Store(nil)
	}
	if n < 0 {
		b.released(-n)
	}
}

// A factor is how many times the free memory an owner may hold.
type factor int64

const (
	usual  factor = 4
	urgent factor = 8

	// smallRequest is the size up to which a request is urgent.
	smallRequest = 16 << 10

	// modestFraction is the part of the free memory up to which an owner may use the reserve.
	modestFraction = 4

	// An owner with at most a tinyFraction of the budget is served until that is overdrawn by an overdraftFraction: what is counted
	// without asking may use up the reserve. The Loan that exceeds its share is left out, since one large message can be more than that.
	tinyFraction      = 256
	overdraftFraction = 8
)

func factorOf(n int64) factor {
	if n <= smallRequest {
		return urgent
	}
	return usual
}

// Take counts n more bytes if the shares allow it. What names them in the error, as in "a transaction".
func (a *Account) Take(n int64, what string) error {
	if a.take(n, factorOf(n)) {
		return nil
	}
	return a.refuse(n, what)
}

// TakeUrgent is Take for memory of any size that is needed to deliver messages.
func (a *Account) TakeUrgent(n int64, what string) error {
	if a.take(n, urgent) {
		return nil
	}
	return a.refuse(n, what)
}

// TryTake is Take for a caller that has an alternative: it reports whether the bytes were counted, and counts no refusal.
func (a *Account) TryTake(n int64) bool { return a.take(n, usual) }

func (a *Account) take(n int64, f factor) bool {
	if a == nil || n <= 0 {
		a.Add(n)
		return true
	}
	if !a.fits(n, f) {
		return false
	}
	a.Add(n)
	if !a.fits(0, f) { // another caller took the same room
		a.Add(-n)
		return false
	}
	return true
}

// Check returns the error that Take would return, and counts no bytes. It admits what is counted later, with Add.
func (a *Account) Check(n int64, what string) error {
	if a.fits(n, factorOf(n)) {
		return nil
	}
	return a.refuse(n, what)
}

// CheckStored is Check for something that stays. However small it is, it leaves the room of small requests to them.
func (a *Account) CheckStored(n int64, what string) error {
	if a.Fits(n) || n <= smallRequest && a.fitsBesideLasting(n) {
		return nil
	}
	return a.refuse(n, what)
}

// fitsBesideLasting reports whether n bytes would fit without partial messages and writes, whose memory soon comes back.
// A partial message can stall, so half of the permitted overdraft is left to tiny owners.
func (a *Account) fitsBesideLasting(n int64) bool {
	b, held := a.owner.budget, a.Used()+n
	if overdraft := b.used.Load() - b.lent.Load() + n - b.limit(); overdraft > b.limit()/(2*overdraftFraction) {
		return false
	}
	heldByOwner := max(held, a.owner.used.Load()+n-b.byKind[Writes].Load())
	return a.allows(held, heldByOwner, b.limit()-b.lasting()-n, usual)
}

// awaitHalt precedes the count of n bytes that are about to be allocated. The budget is free as soon as memory is released, but the heap only
// after a collection. So large requests wait while the process is beyond its limit, unless their owner is tiny.
func (a *Account) awaitHalt(n int64) {
	if a != nil && a.isHalted(n) {
		turn.AwaitHalt()
	}
}

// isHalted reports whether awaitHalt would wait.
func (a *Account) isHalted(n int64) bool {
	return n > smallRequest && turn.IsHalted() && a.owner.used.Load()+n > a.owner.budget.limit()/tinyFraction
}

// Fits reports whether TryTake would succeed.
func (a *Account) Fits(n int64) bool { return a.fits(n, usual) }

func (a *Account) fits(n int64, f factor) bool {
	if a == nil {
		return true
	}
	if !a.owner.laneHasRoom(f) {
		return false
	}
	if (a.kind == Writes || a.kind == States) && isClosed(a.used.Load()) {
		return false // the clients of a deleted virtual host go on for a moment, and a closed account would never fill
	}
	b := a.owner.budget
	return a.allows(a.Used()+n, a.owner.used.Load()+n, b.limit()-b.used.Load()-n, f) || a.fitsItsSource(n)
}

// allows reports whether the account and its owner may hold so many bytes while so many are free.
func (a *Account) allows(held, heldByOwner, free int64, f factor) bool {
	limit := a.owner.budget.limit()
	if heldByOwner <= limit/tinyFraction && free+a.owner.budget.lent.Load() > -limit/overdraftFraction && a.owner.name != Unauthenticated {
		return true
	}
	if heldByOwner > free/modestFraction && free < limit/(2*int64(f)) {
		return false
	}
	if a.owner.name == Unauthenticated {
		heldByOwner *= int64(urgent)
	}
	return free >= 0 && heldByOwner/int64(f) <= free && (a.kind.stored() || held/int64(f/usual) <= free)
}

func (a *Account) refuse(n int64, what string) error {
	o, b := a.owner, a.owner.budget
	b.refused[a.kind].Add(1)
	holder := fmt.Sprintf("user %q", o.name)
	switch {
	case o.lane != 0:
		holder = fmt.Sprintf("links and rules of virtual host %q", o.name)
	case o.host:
		holder = fmt.Sprintf("virtual host %q", o.name)
	case o.name == Unauthenticated:
		holder = "clients that have not logged in"
	case o.name == "":
		holder = "clients without a user"
	}
	// The text is short, because AMQP 0-9-1 cuts it after 255 bytes.
	return errcode.Wrapf(errcode.TooMany, ErrExhausted, "no memory for %s of %s: %s of limits.memoryBudgetBytes (%s) are held by %s, and %s are free",
		what, size(n), size(o.used.Load()), size(b.limit()), holder, size(max(0, b.limit()-b.used.Load())))
}

// size formats a number of bytes for an error.
func size(n int64) string {
	switch {
	case n >= 10<<20:
		return fmt.Sprintf("%d MiB", n>>20)
	case n >= 10<<10:
		return fmt.Sprintf("%d KiB", n>>10)
	}
	return fmt.Sprintf("%d bytes", n)
}

// Owner returns the name of the account's user or virtual host.
func (a *Account) Owner() string { return a.owner.name }

// Used returns how many bytes the account holds.
func (a *Account) Used() int64 {
	if a == nil {
		return 0
	}
	return max(0, a.used.Load())
}

// Close releases all that the account holds. It is idempotent.
func (a *Account) Close() {
	if a == nil {
		return
	}
	a.ReleasePartial(a.partial.Load())
	if held := a.used.Swap(closed); !isClosed(held) {
		a.propagate(-held)
		a.owner.budget.forget(a.owner)
		if a.source != nil {
			a.owner.budget.forget(a.source)
		}
	}
}

// Room returns about how many more bytes the account's owner may store, if the owner releases so many bytes first.
func (a *Account) Room(released int64) int64 {
	if a == nil {
		return 0
	}
	b := a.owner.budget
	limit := b.limit()
	held, free := a.owner.used.Load()-released, limit-b.used.Load()+released
	ordinary := min((int64(usual)*free-held)/int64(usual+1), free-limit/(2*int64(usual)))
	modest := (free - modestFraction*held) / (modestFraction + 1)
	return max(ordinary, modest, limit/tinyFraction-held, 0)
}
