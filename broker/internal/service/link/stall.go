package link

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/local"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/stream"
)

// A flow stalls when it settles none of its messages for some time. It keeps them while its lane of the budget has room. Otherwise its
// pump ends, and the messages go back to their queue, which counts no failed delivery for that. If the source cannot take them back, they
// go to the disk; see spill.go.
//
// The next pump takes one message at a time, in the lane budget.Stalled. So stalled flows take turns with each other, and delay no other
// flow. With its first settlement the flow returns to the lane budget.Moving.
//
// A slow target looks like a stalled one. So the flow's stall timeout doubles whenever it gives up, until the target has had time to answer.

const (
	minStallTimeout = time.Second
	maxStallTimeout = 2 * time.Hour // longer than any timeout of a request
	// keptBytes is what a stalled flow may hold in any case.
	keptBytes = 1 << 10
)

var errStalled = errors.New("the target takes no message while the memory for links and rules is short: the messages wait in their queue or on the disk")

// A stall watches a flow for a lack of progress. Its methods are safe for concurrent use.
type stall struct {
	// countsAttempts means that the flow gives a message up after some attempts, for which it needs the time.
	countsAttempts bool
	// diskShare returns how many bytes the flow may spill.
	diskShare func() int64

	mu          sync.Mutex      // guards the rest
	account     *budget.Account // of the window
	inbox       *end.Inbox      // nil while the source is closed
	stopPump    func()
	since       time.Time // of the wait for a settlement; zero without messages
	timeout     time.Duration
	isComputing bool // a rule waits for a processor or for memory, and not for its target
	hasFailed   bool // the target has reported a failure during the wait
	isStalled   bool
}

// interruptible returns the contexts for a pump, which also end when the flow gives its messages back. The caller calls stop.
func (s *stall) interruptible(ctx, draining context.Context) (_, _ context.Context, stop func()) {
	ctx, stopMoving := context.WithCancel(ctx)
	draining, stopDraining := context.WithCancel(draining)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopPump = func() {
		stopDraining()
		stopMoving()
	}
	return ctx, draining, s.stopPump
}

// openAccount returns an account for the messages of the flow's next source.
func (f *flow) openAccount() *budget.Account {
	source, isLocal := f.from.(*local.End)
	takesBack := isLocal && source.TakesBack()
	s := &f.stall
	s.mu.Lock()
	defer s.mu.Unlock()
	lane := budget.Moving
	switch {
	case !takesBack:
		lane, s.isStalled = budget.Keeping, false
	case s.isStalled:
		lane = budget.Stalled
	}
	return f.budget.OpenLane(lane, f.vhost)
}

// watch names the account of an empty window, and the source's inbox.
func (s *stall) watch(account *budget.Account, inbox *end.Inbox) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.account, s.inbox, s.since = account, inbox, time.Time{}
}

// takeBuffers returns an account with the memory of the connection by which the flow reads from another broker; nil for a source in this
// broker. A refusal bounds the number of such flows, and so the small batches that they keep beyond their share.
func (f *flow) takeBuffers() (*budget.Account, error) {
	if _, isLocal := f.from.(*local.End); isLocal {
		return nil, nil
	}
	buffers := f.budget.OpenLane(budget.Connected, f.vhost)
	if err := buffers.Take(stream.ReaderBytes, "the connection of a link"); err != nil {
		buffers.Close()
		return nil, err
	}
	return buffers, nil
}

// currentAccount returns the account of the window.
func (s *stall) currentAccount() *budget.Account {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.account
}

// received begins the wait for a settlement, unless the flow waits already.
func (s *stall) received() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.since.IsZero() {
		s.since, s.hasFailed = time.Now(), false
	}
}

// settled records progress. The timeout falls back to a few times what the target has needed.
func (s *stall) settled(hasMore bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.timeout = min(s.timeout, max(4*min(now.Sub(s.since), maxStallTimeout), s.timeout/2))
	s.since, s.hasFailed, s.isStalled = time.Time{}, false, false
	if hasMore {
		s.since = now
	}
}

// failed records a failed attempt at the target.
func (s *stall) failed() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hasFailed = true
}

// compute records the beginning or the end of a time that is not the target's.
func (s *stall) compute(begins bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isComputing, s.since = begins, time.Now()
}

// lasts reports whether the flow has given its messages back, and has settled none since.
func (s *stall) lasts() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isStalled
}

// end ends the stall of a flow that has no messages left, and reports whether there was one.
func (s *stall) end() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.isStalled
	s.isStalled = false
	return was
}

// check interrupts the pump if the flow must give its messages back, or spill them. It returns errStalled if the flow's status has no other
// cause for that.
func (s *stall) check() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inbox == nil {
		return nil
	}
	if s.inbox.Unspilled() > keptBytes && s.inbox.Account().IsCrowded() {
		s.stopPump() // it waits for its target or its turn, and so has not spilled the deliveries that came late
		return nil
	}
	timeout, isVain := max(s.timeout, minStallTimeout), s.hasFailed && !s.countsAttempts
	if isVain {
		timeout = minStallTimeout
	}
	if s.since.IsZero() || s.isComputing || time.Since(s.since) < timeout {
		return nil
	}
	if !s.account.IsCrowded() || !s.canFreeLocked() {
		return nil
	}
	if !isVain {
		s.timeout = min(2*timeout, maxStallTimeout)
	}
	s.since, s.isStalled = time.Time{}, true
	s.stopPump()
	if s.hasFailed {
		return nil
	}
	return errStalled
}

// canFreeLocked reports whether an interruption of the pump frees memory.
func (s *stall) canFreeLocked() bool {
	held := s.account.Used()
	if s.account.Lane() != budget.Keeping {
		return held > keptBytes
	}
	hasReadAhead := !s.inbox.HasRoom() // the source may have further messages
	return (held > keptBytes || hasReadAhead) && held <= s.diskShare()
}
