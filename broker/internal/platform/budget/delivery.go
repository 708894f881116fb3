package budget

import (
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Deliveries wait in their queues while their connection has no memory for them. The waiting ones of a user form a line: if all of them
// tried again whenever memory is released, a message to a thousand consumers would cost a million attempts.

// SmallDelivery is how many bytes a connection may be given at a time without asking MayDeliver.
const SmallDelivery = smallRequest

// spareFraction is the part of the budget that deliveries leave to the logins and small requests of their user.
const spareFraction = 128

// waitingBytes is the memory of a place in a line, with the consumer that it keeps alive.
const waitingBytes = 1 << 10

// keptWaiting is for how many deliveries a line keeps room while any wait.
const keptWaiting = 16

// MayDeliver reports whether a connection may be given n bytes to send. It also says yes if they could never fit: waiting would be in
// vain, and the connection's refusal tells the client why.
func (a *Account) MayDeliver(n int64) bool {
	if a == nil {
		return true
	}
	if a.kind == Peers {
		return a.HasRoom()
	}
	if !a.owner.laneHasRoom(usual) || a.isHalted(n) {
		return isClosed(a.used.Load())
	}
	limit := a.owner.budget.limit()
	n += n / 4                                          // a buffer grows by a quarter
	if a.owner.used.Load()+n > limit/(2*tinyFraction) { // a tiny owner has the other half of its exemption to spare
		n += limit / spareFraction
	}
	return a.fits(n, urgent) || !a.allows(n, n, limit-n, urgent) || isClosed(a.used.Load())
}

// Promise counts the bytes of deliveries from MayDeliver until they are copied, which takes long enough for others to use up the
// room. A negative n ends what is left of the promise.
func (a *Account) Promise(n int64) {
	switch {
	case a == nil:
	case n < 0:
		a.Add(-a.redeem(-n))
	default:
		a.promised.Add(int32(n))
		a.Add(n)
		collector.MakeRoom(int(n))
	}
}

// redeem ends the promise of up to n bytes, which stay counted, and returns how many they are.
func (a *Account) redeem(n int64) int64 {
	for {
		promised := a.promised.Load()
		if n := min(n, int64(promised)); n == 0 || a.promised.CompareAndSwap(promised, promised-int32(n)) {
			return n
		}
	}
}

// TakeUnsent is TakeUrgent for a buffer with data for the client. The copy of promised deliveries takes their place, and is not refused.
func (a *Account) TakeUnsent(n int64) error {
	if a != nil && n > 0 && n <= 2*int64(a.promised.Load()) { // a buffer may be half empty
		a.Add(n - a.redeem(n))
		return nil
	}
	return a.TakeUrgent(n, "unsent data")
}

// WhenMayDeliver counts a refusal, and calls resume on another goroutine when MayDeliver(n) is true, after the earlier calls for
// the same owner have returned. If the account is closed first, resume may never be called.
func (a *Account) WhenMayDeliver(n int64, resume func()) {
	if a.kind != Peers { // its waits are short, and no client's doing
		a.owner.budget.refused[a.kind].Add(1)
	}
	a.Add(a.placeBytes())
	if l := &a.owner.line; l.add(waitingDelivery{a, n, resume}) {
		crash.Go(l.serve) // ends when none waits, so at the latest when the owner's accounts are closed
	}
}

// placeBytes returns what a place in a line counts as. The places of links count as a part of their objects: they could fill their lane.
// So could the places in a stage, which count as a part of their consumers.
func (a *Account) placeBytes() int64 {
	if a.kind == Links || a.kind == Peers {
		return 0
	}
	return waitingBytes
}

// AwaitPromise waits in the line of WhenMayDeliver, and promises n bytes. It returns false if stop is closed first; the caller must then
// close the account.
func (a *Account) AwaitPromise(n int64, stop <-chan struct{}) bool {
	promised := make(chan struct{})
	a.WhenMayDeliver(n, func() {
		a.Promise(n) // here, so that the next in line sees it
		close(promised)
	})
	select {
	case <-promised:
		return true
	case <-stop:
		return false
	}
}

// A line has the waiting deliveries of an owner, the oldest first.
type line struct {
	mu      sync.Mutex
	waiting []waitingDelivery // guarded by mu
	served  bool              // guarded by mu; a goroutine runs serve
	// favoursSmall means that the smallest delivery was served last; see alternateLocked. It is guarded by mu.
	favoursSmall bool
}

type waitingDelivery struct {
	account *Account
	bytes   int64
	resume  func()
}

// add adds a delivery, and reports whether the caller must have the line served.
func (l *line) add(d waitingDelivery) (first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) == cap(l.waiting) {
		l.waiting = slices.DeleteFunc(l.waiting, func(d waitingDelivery) bool { return isClosed(d.account.used.Load()) })
		l.waiting = slices.Grow(l.waiting, len(l.waiting))
	}
	l.waiting = append(l.waiting, d)
	first, l.served = !l.served, true
	return first
}

func (l *line) serve() {
	for d, ok := l.next(); ok; d, ok = l.next() {
		d.account.awaitHalt(d.bytes) // its end would not wake the next wait
		d.account.owner.budget.Wait(func() bool { return d.account.MayDeliver(d.bytes) }, nil, nil)
		d.account.Add(-d.account.placeBytes())
		d.resume()
	}
}

// next removes the oldest delivery. If there is none, the line is served no longer.
func (l *line) next() (d waitingDelivery, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.served = len(l.waiting) > 0; !l.served {
		l.waiting = nil
		return d, false
	}
	if l.waiting[0].account.kind == Links {
		l.alternateLocked()
	}
	d, l.waiting[0] = l.waiting[0], d
	l.waiting = capacity.Trim(l.waiting[1:], keptWaiting)
	return d, true
}
