package end

import (
	"time"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A link cannot renew the locks of another broker, and a lock that ends counts as a failed delivery there. So a source gives its
// deliveries back before the oldest lock ends.

// minLockTimeout is the shortest time for which a locked delivery is kept. The peer's clock may be behind.
const minLockTimeout = 500 * time.Millisecond

// A lock is the time at which some deliveries must go back to their source.
type lock struct {
	upTo uint64 // the number of the last one among the inbox's deliveries
	due  time.Time
}

// locks is the part of an inbox that watches locks.
type locks struct {
	held          []lock
	put, released uint64 // counts of deliveries
	timer         *time.Timer
	giveBack      func()
}

// OnLocksEnding sets the function that returns the unsettled deliveries to the peer, and ends the source. It is called at most once,
// on any goroutine, when the inbox has failed with ErrLockEnded.
func (in *Inbox) OnLocksEnding(giveBack func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.locks.giveBack = giveBack
}

// watchLocksLocked counts deliveries, of which the first has the earliest lock. A lock that seems to have ended is ignored.
func (in *Inbox) watchLocksLocked(deliveries []Delivery) {
	l := &in.locks
	l.put += uint64(len(deliveries))
	if len(deliveries) == 0 || deliveries[0].LockedUntil == 0 || l.giveBack == nil {
		return
	}
	left := time.Until(time.UnixMilli(deliveries[0].LockedUntil))
	if left <= 0 {
		return
	}
	keep := max(left-left/4, minLockTimeout)
	l.held = append(l.held, lock{l.put, time.Now().Add(keep)})
	if l.timer == nil {
		l.timer = crash.AfterFunc(keep, in.checkLocks)
	}
}

func (l *locks) release(deliveries int) {
	l.released += uint64(deliveries)
	for len(l.held) > 0 && l.held[0].upTo <= l.released {
		l.held = l.held[1:]
	}
}

func (in *Inbox) checkLocks() {
	if giveBack := in.failIfDue(); giveBack != nil {
		giveBack()
	}
}

// failIfDue fails the inbox if its oldest lock is due, and then returns the function of OnLocksEnding.
func (in *Inbox) failIfDue() (giveBack func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	switch l := &in.locks; {
	case len(l.held) == 0 || in.err != nil:
		l.timer = nil
	case time.Now().Before(l.held[0].due):
		l.timer.Reset(time.Until(l.held[0].due))
	default:
		in.err, giveBack = ErrLockEnded, l.giveBack
		in.wake.Raise()
	}
	return giveBack
}
