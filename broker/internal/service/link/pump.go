package link

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A pump is the goroutine that moves a flow's messages. Its invariants:
//
//   - A delivery is settled only when the target or the dead-letter queue has confirmed it, the spec says to leave it out, or
//     it is set aside.
//   - Deliveries are settled in their order. Messages are sent in that order, also when they are sent again.
//   - The source is opened only while the target is open. When the target fails, the source stays open, and its messages wait in the
//     window. Giving them back would count against the source queue's delivery limit with each attempt, and end in their loss.
//     Only a queue of this broker takes them back for free, which the flow uses when memory is short; see stall.go and spill.go.
//   - When the source ends that wait, as after its consumer timeout, it stays closed until the target has taken a copy of the first
//     message; see probe.go.
//   - When a volatile source fails, its messages are still sent. It opens again after the last of them.
//   - After a refusal nothing is sent until all answers are in, and a pause has passed. Then the refused message goes alone.
//   - When the target ends twice without a confirmation, the messages in flight go one at a time: it may end for their number.
//
// Each turn of run does all that can be done without waiting, for all messages at once.
type pump struct {
	*flow
	window
	account *budget.Account // of the source's messages
	buffers *budget.Account // of the source's connection; nil for a source in this broker

	stopping <-chan struct{}
	declared bool
	source   end.Source // nil while closed
	inbox    *end.Inbox
	stopped  bool // the source delivers no more, and closes when the window has nothing that can move
	target   end.Target
	outcomes *end.Outcomes
	letters  *deadLetters
	copies   copies
	spill    *spill   // nil while the window has all deliveries
	dropper  *dropper // nil unless the peer is away

	pause   end.Backoff
	retryAt time.Time // nothing is opened or sent before
	failing bool      // the last attempt has failed
	blocked bool      // the window has an unreadable message
	diverts bool      // the window may have diverted messages
	probing bool      // the window has only copies of messages that are back at their source
	refused bool      // nothing is sent until all answers are in
	stalled bool      // the target has ended with messages in flight, and has confirmed none since

	wish     wish
	askAt    time.Time
	unasked  int // messages sent since the demand was asked
	moved    int // messages confirmed since the progress was updated
	inFlight int // as the progress has it

	// Scratch.
	deliveries []end.Delivery
	batch      []*message.Message
	answers    []error
	tags       []uint64
	skips      []uint64
}

const (
	// askInterval is how often a flow asks its demand, and askHeldInterval how often while the answer is hold.
	askInterval     = 250 * time.Millisecond
	askHeldInterval = 10 * time.Millisecond
	// trimTimeout is how long a pump without messages keeps the memory for them.
	trimTimeout = 5 * time.Second
)

func newPump(f *flow) *pump {
	p := &pump{flow: f, pause: end.Backoff{Longest: f.spec.Retry()}, letters: &deadLetters{queue: f.dead, userIDs: f.userIDs}}
	if f.demand != nil || f.spec.Paused {
		p.wish = release
	}
	if s := f.spec; s.Paused && s.Source.Predeclared && s.Source.Queue != "" && s.Source.Exchange == "" && len(s.Topics) == 0 {
		p.declared = true // nothing is to be made or bound, and a missing queue does not matter yet
	}
	return p
}

// run moves messages until ctx ends, and then settles those in flight until draining ends.
func (p *pump) run(ctx, draining context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	defer p.settle(draining)
	defer p.takeAnswers(draining)
	var lastSend time.Time // of a pump that ends; it leaves time for the answers
	p.stopping = ctx.Done()
	for stop := p.stopping; ; {
		ending := ctx.Err() != nil || p.isDone()
		if draining.Err() != nil { // a stall ends it before ctx, and must not stop the source
			return
		}
		if ending && lastSend.IsZero() {
			lastSend = time.Now().Add(drainTimeout / 2)
		}
		p.takeAnswers(draining)
		p.settle(draining)
		if ending || p.wish == release || p.hasRecovered() {
			p.stopSource(draining)
		}
		p.takeDeliveries(draining)
		if p.dropper != nil && p.peerIsBack.Swap(false) {
			p.retryAt = time.Time{}
		}
		if now := time.Now(); !now.Before(p.retryAt) && (!ending || now.Before(lastSend)) && p.mayAct() {
			if !ending {
				p.open(ctx)
			}
			p.load(draining)
			p.divert(draining)
			p.send(draining)
		}
		quiet := p.source == nil || p.stopped && len(p.awaited) == 0 && len(p.settled()) == 0
		if quiet && ending {
			p.awaitOpposite(draining)
			p.finished.Store(p.isDone())
			return
		}
		if quiet && !p.hasOrphans() && (!p.blocked || p.source != gone{}) {
			p.closeSource()
		}
		p.report()
		if len(p.settled()) > 0 || !ending && p.isDone() {
			continue
		}
		if timer.Reset(p.untilDue()); ending {
			stop = nil
			timer.Stop()
		}
		select {
		case <-p.wake:
		case <-timer.C:
			p.trim()
		case <-stop:
		case <-draining.Done():
		}
	}
}

// untilDue returns the time until the pump has something to do that no end wakes it for.
func (p *pump) untilDue() time.Duration {
	switch wait := time.Until(p.retryAt); {
	case wait > 0:
		return wait
	case p.demand != nil && p.target != nil:
		return time.Until(p.askAt)
	case !p.declared || !p.spec.Paused && (p.target == nil || p.source == nil && len(p.awaited) == 0):
		return 0
	case p.standby != nil:
		return time.Until(p.standby.due)
	case p.memory != nil:
		return trimTimeout
	}
	return time.Hour
}

// hasRecovered reports whether the source was opened for a stall that has ended.
func (p *pump) hasRecovered() bool {
	return p.source != nil && p.account.Lane() == budget.Stalled && !p.stall.lasts()
}

// trim frees the memory of a pump that has no messages.
func (p *pump) trim() {
	if len(p.entries) == 0 {
		p.entries, p.memory, p.deliveries, p.batch, p.answers = nil, nil, nil, nil, nil
		p.tags, p.skips = nil, nil
	}
}

// isDone reports whether a flow of mode object.LinkOnce has taken its messages, and settled them.
func (p *pump) isDone() bool {
	return p.spec.Mode == object.LinkOnce && !p.spec.Paused && p.unsettled() == 0 && (p.remaining == 0 || p.spec.MaxMessages == 0 && p.drained.Load())
}

// fail records a failed attempt, and begins a pause.
func (p *pump) fail(what string, err error) {
	if syncs.Closed(p.stopping) {
		p.retryAt = time.Now().Add(drainTimeout)
		return
	}
	wait := p.pause.Next()
	if refusal, ok := errors.AsType[*end.Refusal](err); ok {
		wait = max(wait, min(refusal.RetryAfter, time.Hour))
	}
	p.failing, p.retryAt = true, time.Now().Add(wait)
	p.stall.failed()
	p.progress.fail(fmt.Errorf("%s: %w", what, err))
}

// open opens what is closed and wanted. A failure begins a pause.
func (p *pump) open(ctx context.Context) {
	what, err := "source", p.declare(ctx)
	if err == nil && !p.spec.Paused {
		if what, err = "target", p.openTarget(ctx); err == nil {
			err = p.ask(ctx)
		}
	}
	if err == nil && p.wish == move {
		what, err = "source", p.openSource(ctx)
	}
	if err == nil && p.standby != nil {
		what, err = "standbyFor", p.standby.trim(ctx, p.flow)
	}
	if p.demand != nil && p.source == nil {
		p.demand.released()
	}
	switch {
	case err != nil:
		p.fail(what, err)
	case p.unsettled() == 0:
		p.failing = false
	}
}

// declare makes the source's queue before the target is tried, so that messages gather there from the start.
func (p *pump) declare(ctx context.Context) error {
	queue, ok := p.from.(end.Queue)
	if !ok || p.declared {
		p.declared = true
		return nil
	}
	err := queue.Declare(ctx)
	if err == nil && p.spec.Mode == object.LinkOnce && p.remaining < 0 {
		var counts end.Counts
		if counts, err = queue.Count(ctx); err == nil {
			p.remaining = int64(counts.Ready)
		}
	}
	p.declared = err == nil
	return err
}

func (p *pump) openTarget(ctx context.Context) (err error) {
	if p.target != nil {
		return nil
	}
	p.outcomes = end.NewOutcomes(p.wake)
	target, err := p.to.OpenTarget(ctx, p.outcomes)
	if err != nil {
		p.beginDropping(ctx)
		return err
	}
	p.endDropping()
	p.target = target
	return nil
}

func (p *pump) ask(ctx context.Context) (err error) {
	if p.demand == nil || time.Now().Before(p.askAt) && p.unasked < p.spec.InFlight() && (p.source != nil || p.wish != move) {
		return nil
	}
	p.wish, err = p.demand.ask(ctx)
	if p.askAt, p.unasked = time.Now().Add(askInterval), 0; p.wish == hold {
		p.askAt = time.Now().Add(askHeldInterval)
	}
	if err != nil {
		p.closeTarget() // its next opening declares a queue that was deleted
	}
	return err
}

func (p *pump) openSource(ctx context.Context) error {
	if p.source != nil || p.remaining == 0 || len(p.awaited) > 0 { // a target that owes answers takes no further messages
		return nil
	}
	limit := p.spec.InFlight()
	if p.remaining > 0 {
		limit = int(min(int64(limit), p.remaining))
	}
	buffers, err := p.takeBuffers()
	if err != nil {
		return err
	}
	account := p.openAccount()
	if account.Lane() == budget.Stalled {
		limit = 1
	}
	inbox := end.NewInbox(limit, account, p.wake)
	source, err := p.from.OpenSource(ctx, inbox)
	if err != nil {
		account.Close()
		buffers.Close()
		p.declared = false
		return err
	}
	p.source, p.inbox, p.account, p.buffers = source, inbox, account, buffers
	p.stall.watch(account, inbox)
	if p.opposite != nil && p.spec.DropWhileAway != "" {
		p.opposite.peerIsBack.Store(true)
		p.opposite.wake.Raise()
	}
	return nil
}

// stopSource ends the source's deliveries. Those that it has made are still sent, so that none counts as delivered twice.
func (p *pump) stopSource(ctx context.Context) {
	if p.source == nil || p.stopped {
		return
	}
	if p.source.Stop(ctx) == nil {
		p.takeDeliveries(ctx)
	}
	p.stopped = p.source != nil
}

func (p *pump) takeDeliveries(ctx context.Context) {
	if p.source == nil || p.stopped {
		return
	}
	if warning := p.inbox.TakeWarning(); warning != nil {
		p.progress.warn(fmt.Errorf("source: %w", warning))
	}
	var err error
	if p.deliveries, err = p.inbox.Take(p.deliveries); err == nil && p.stale.Swap(false) {
		err = p.from.(checker).Check()
	}
	if _, volatile := p.source.(end.Volatile); err == nil || volatile {
		p.admit()
	}
	if err != nil {
		p.failSource(ctx, err)
	}
}

// admit moves the deliveries that were taken into the window, or into the spill if there is one.
func (p *pump) admit() {
	if len(p.deliveries) == 0 {
		return
	}
	loops, first := 0, len(p.entries)
	for _, d := range p.deliveries {
		if p.remaining == 0 {
			break // the source gets the others back
		}
		e := p.add(d)
		if d.Unreadable != nil {
			p.refuseUnreadable(e, d.Unreadable)
			continue
		}
		switch v := p.prepare(&e.message, d.Redelivered); {
		case p.copies.take(d.Message):
			e.state = accepted
		case v == skip:
			e.state = skipped
			continue
		case v == looped:
			p.putAside(e, errLooped)
			loops++
		}
		if p.remaining > 0 {
			p.remaining--
		}
	}
	if clear(p.deliveries); loops > 0 {
		p.progress.loop(loops)
	}
	if p.spill != nil {
		p.spillFrom(first)
		p.inbox.Spill()
	} else {
		p.stall.received()
	}
}

// refuseUnreadable rejects a message that the source could not take, or keeps it and all behind it until the link is changed.
func (p *pump) refuseUnreadable(e *entry, why error) {
	why = fmt.Errorf("a message of the source cannot be read: %w", why)
	if e.state = rejected; p.spec.DropRefused {
		p.progress.giveUp(why)
		return
	}
	e.state, p.blocked = unreadable, true
	p.progress.fail(fmt.Errorf("%w; the messages behind it wait until the link has dropRefused", why))
}

func (p *pump) send(ctx context.Context) {
	if p.target == nil || p.wish == hold || p.refused {
		return
	}
	if p.batch = p.appendUnsent(p.batch[:0]); len(p.batch) == 0 {
		return
	}
	p.answered.CompareAndSwap(0, time.Now().UnixNano())
	p.unasked += len(p.batch)
	p.outcomes.Expect(len(p.batch))
	p.inbox.Watch(p.entries[0].original)
	p.report() // Send may take long
	if err := p.target.Send(ctx, p.batch); err != nil {
		p.failing = true // the next report comes before the failure is taken
		p.outcomes.Fail(err)
	}
	clear(p.batch)
}

func (p *pump) takeAnswers(ctx context.Context) {
	if p.target == nil {
		return
	}
	var failure, first error
	p.answers, failure = p.outcomes.Take(p.answers[:0])
	if _, isRefusal := errors.AsType[*end.Refusal](failure); isRefusal && len(p.awaited) == len(p.answers)+1 {
		p.answers = append(p.answers, failure) // no other message can have caused it
	}
	confirmed := p.answer(p.answers, func(e *entry, refusal error) {
		if err := p.giveUp(ctx, e, refusal); err != nil && first == nil {
			first = err
		}
	})
	if p.moved += confirmed; len(p.answers) > 0 {
		p.answered.Store(time.Now().UnixNano())
	}
	if confirmed > 0 {
		p.stalled = false
	}
	switch {
	case failure != nil:
		if _, isRefusal := errors.AsType[*end.Refusal](failure); isRefusal || p.stalled {
			p.suspectAwaited()
		}
		p.stalled = p.stalled || len(p.awaited) > 0
		p.closeTarget()
		p.fail("target", failure)
	case first != nil && !p.refused:
		p.refused = true
		p.fail("target refuses a message", first)
	case confirmed > 0 && !p.refused:
		p.failing = false
		p.pause.Reset()
	}
	if len(p.awaited) == 0 {
		if p.answered.Store(0); p.refused {
			p.refused = false
			p.retryFirst()
		}
	}
}

// giveUp counts a refusal of a message, and ends the message as the spec says if that was its last attempt. It returns an error if the
// message must be sent again.
func (p *pump) giveUp(ctx context.Context, e *entry, err error) error {
	e.attempts++
	refusal, _ := errors.AsType[*end.Refusal](err)
	final := refusal != nil && refusal.Final
	switch {
	case !final && (p.spec.MaxAttempts == 0 || e.attempts < p.spec.MaxAttempts):
		return err
	case p.spec.DropRefused:
		e.state = rejected
	case p.setsAside:
		p.putAside(e, err)
	case p.spec.DeadLetterQueue == "":
		return fmt.Errorf("%w; the messages behind it wait until the link has a deadLetterQueue or dropRefused", err)
	default:
		if failed := p.letters.put(ctx, e.message, err); failed != nil {
			return fmt.Errorf("%w; and the dead-letter queue does not take it: %w", err, failed)
		}
		e.state = accepted
	}
	p.progress.giveUp(err)
	return nil
}

func (p *pump) settle(ctx context.Context) {
	if len(p.settled()) > 0 && p.source != (gone{}) && errors.Is(p.inbox.Err(), end.ErrLockEnded) { // a settlement would have no effect
		p.failSource(ctx, end.ErrLockEnded)
	}
	for done := p.settled(); len(done) > 0; done = p.settled() {
		how, bytes := end.Accept, int64(0)
		if done[0].state == rejected {
			how = end.Reject
		}
		keeper, isKeeper := p.source.(end.Keeper)
		p.tags, p.skips = p.tags[:0], p.skips[:0]
		for i := range done {
			e := &done[i]
			bytes += e.size
			switch {
			case e.state == accepted && p.probing:
				p.copies.add(e.original, p.spec.InFlight())
			case e.state == setAside:
				keeper.SetAside(e.tag, shorten(e.reason))
			case e.state == skipped && isKeeper:
				p.skips = append(p.skips, e.tag)
			default:
				p.tags = append(p.tags, e.tag)
			}
		}
		p.remove(len(done))
		p.stall.settled(len(p.entries) > 0)
		if p.spill != nil {
			p.settleSpilled(len(done))
		}
		p.inbox.Release(len(done), bytes)
		if len(p.skips) > 0 {
			keeper.Skip(p.skips)
		}
		if err := p.source.Settle(ctx, p.tags, how); err != nil {
			p.failSource(ctx, err)
		}
	}
}

// report brings the flow's progress up to date.
func (p *pump) report() {
	if p.moved > 0 || p.inFlight != p.unsettled() || p.remaining >= 0 {
		p.progress.update(func(c *client.LinkProgress) {
			if c.Moved, c.InFlight = c.Moved+uint64(p.moved), p.unsettled(); p.remaining >= 0 {
				c.Remaining = new(p.remaining + int64(p.unsettled()))
			}
		})
		p.moved, p.inFlight = 0, p.unsettled()
	}
	switch {
	case p.failing || p.blocked || p.hasOrphans() || p.stall.lasts():
	case p.source != nil && p.target != nil:
		p.progress.enter(client.LinkRunning)
	case p.declared && p.wish != move && (p.target != nil || p.spec.Paused):
		p.progress.enter(client.LinkIdle)
	}
}

func (p *pump) failSource(ctx context.Context, err error) {
	if source, volatile := p.source.(end.Volatile); volatile && source.Stop(ctx) == nil {
		p.deliveries, _ = p.inbox.Take(p.deliveries) // the failure is known
		p.admit()
		p.source, p.stopped = gone{}, true
		source.Close()
	} else if p.failing || p.blocked || errors.Is(err, end.ErrLockEnded) {
		p.probe()
	} else {
		p.closeSource()
	}
	p.declared = false
	p.fail("source", err)
}

// gone stands in for a source that has failed, while its messages are sent.
type gone struct{}

func (gone) Settle(context.Context, []uint64, end.Settlement) error { return nil }
func (gone) Stop(context.Context) error                             { return nil }
func (gone) Close()                                                 {}

// hasOrphans reports whether the pump has messages that can still be sent, and whose source is gone.
func (p *pump) hasOrphans() bool {
	return p.source == gone{} && p.unsettled() > 0 && (len(p.entries) == 0 || p.entries[0].state != unreadable)
}

// closeSource closes the source, which delivers the window's messages again.
func (p *pump) closeSource() {
	if p.source == nil {
		return
	}
	if p.remaining >= 0 && !p.probing {
		p.remaining += int64(p.unsettled())
	}
	source := p.source
	p.source, p.stopped, p.blocked, p.probing = nil, false, false, false
	p.remove(len(p.entries))
	p.closeSpill()
	p.stall.watch(p.account, nil)
	defer p.buffers.Close()
	defer p.account.Close()
	if source.Close(); p.demand != nil {
		p.demand.released()
	}
}

func (p *pump) closeTarget() {
	if target := p.target; target != nil {
		p.target = nil
		p.abandon()
		p.answered.Store(0)
		target.Close()
	}
}

func (p *pump) close() {
	defer p.letters.close()
	defer p.closeTarget()
	p.endDropping()
	p.closeSource()
	p.report()
}
