package budget

import (
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Whether a waiting client has stalled shows only when it gets its memory. So the newest and the oldest waiting message take turns. A new
// message does not wait for all stalled clients that came before it, and newer messages cannot keep an old one waiting for ever.

const (
	// longWait is the wait for memory after which a client is on probation; see Stalls.
	longWait = 2 * time.Second
	// roomTimeout is how long a message waits for holders that do not shrink.
	roomTimeout = 30 * time.Second
)

// A partialWait is a call of AwaitPartial.
type partialWait struct {
	account *Account
	bytes   int64
	signal  chan struct{} // holds one signal: the bytes are taken, or roomTimeout has passed
}

func (w *partialWait) raise() {
	syncs.Offer(w.signal, struct{}{})
}

// mayGoOn reports whether takePartial would succeed.
func (w *partialWait) mayGoOn() bool {
	a, n := w.account, w.bytes
	return a.sharesPartial(n) && a.fits(n, factorOf(n)) || a.mayOverdraw(n)
}

// AwaitPartial takes n bytes for a partial message, and waits for them until done is closed. It refuses at once what would not fit even
// if all other accounts were empty, and after roomTimeout what is too large for the room that lasting holders leave. What names the
// bytes in the error, as in "a message".
func (a *Account) AwaitPartial(n int64, what string, done <-chan struct{}) error {
	if a == nil {
		return nil
	}
	b, held := a.owner.budget, a.Used()+n
	if !a.allows(held, held, b.limit()-held, factorOf(n)) {
		return a.refuse(n, what)
	}
	w := &partialWait{account: a, bytes: n, signal: make(chan struct{}, 1)}
	b.partials.join(w)
	began, lowest := time.Now(), b.lasting()
	checked := began
	timer := crash.AfterFunc(roomTimeout, w.raise)
	defer timer.Stop()
	for b.partials.serve(w) {
		isVain := false
		if time.Since(checked) >= roomTimeout {
			lasting := b.lasting()
			isVain = lasting > lowest-b.limit()/tinyFraction && a.isTooLarge(n)
			checked, lowest = time.Now(), min(lowest, lasting)
			timer.Reset(roomTimeout)
		}
		if (isVain || syncs.Closed(done)) && b.partials.leave(w) {
			return a.refuse(n, what)
		}
		b.Wait(w.mayGoOn, done, w.signal)
	}
	if time.Since(began) >= longWait {
		a.probation.Store(probationDue)
	}
	a.awaitHalt(n)
	return nil
}

// lasting returns the memory in use, apart from partial messages and writes. Those two always come back.
func (b *Budget) lasting() int64 {
	return b.used.Load() - b.partials.bytes.Load() - b.byKind[Writes].Load()
}

// isTooLarge reports whether n bytes do not fit beside the lasting memory, although traffic has not filled the budget. While messages
// and connections hold half of the budget, publishers wait whatever the size of their messages.
func (a *Account) isTooLarge(n int64) bool {
	b := a.owner.budget
	traffic := -b.partials.bytes.Load()
	for _, k := range [...]Kind{Connections, Requests, Links, Transient, Backlog} {
		traffic += b.byKind[k].Load()
	}
	return traffic < b.limit()/2 && !a.fitsWithoutPartials(n, b.byKind[Writes].Load())
}

func (p *partials) join(w *partialWait) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = append(p.waiting, w)
}

// leave ends a wait. It returns false if the wait has got its bytes already.
func (p *partials) leave(w *partialWait) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	at := slices.Index(p.waiting, w)
	if at >= 0 {
		p.waiting = slices.Delete(p.waiting, at, at+1)
	}
	return at >= 0
}

// serve takes the bytes of all waits that can go on, and reports whether the caller's own wait continues.
func (p *partials) serve(own *partialWait) (waits bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.serveOneLocked() {
	}
	return slices.Contains(p.waiting, own)
}

// serveOneLocked serves the newest or the oldest wait that can go on, and reports whether there is one.
func (p *partials) serveOneLocked() bool {
	inTurn := slices.Backward(p.waiting)
	if p.oldestIsNext {
		inTurn = slices.All(p.waiting)
	}
	for at, w := range inTurn {
		if w.account.takePartial(w.bytes) {
			p.waiting = slices.Delete(p.waiting, at, at+1)
			p.oldestIsNext = !p.oldestIsNext && len(p.waiting) > 0
			w.raise()
			return true
		}
	}
	return false
}
