package link

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/local"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/scratch"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

const (
	// drainTimeout is how long a flow that stops waits for the answers to what it has sent.
	drainTimeout = 2 * time.Second
	// countInterval is how often the source's queue is counted, while messages may wait there.
	countInterval = time.Second
	// silenceTimeout is how long a target may keep an answer before the status shows that.
	silenceTimeout = 30 * time.Second
)

// A flow moves the messages of one source to one target. It has the state that outlasts a pump.
type flow struct {
	key      flowKey
	spec     *object.LinkSpec
	from, to end.End
	prepare  prepareFunc
	mayAct   func() bool // precedes each connection and each batch
	demand   demand      // nil for a flow that always moves
	standby  *standby    // nil unless the link is paused and has StandbyFor
	dead     end.End     // takes refused messages; nil without a dead-letter queue
	userIDs  userIDs     // that it takes
	shelf    *shelf      // nil for a flow that sets aside only at its source
	budget   *budget.Budget
	scratch  *scratch.Store
	vhost    string
	stall    stall
	logger   *slog.Logger
	progress progress
	opposite *flow // may share its connection with this one; nil for none
	// isPatient means that the target says itself why it keeps an answer.
	isPatient bool
	// setsAside means that a message which the target refuses for good does not hold up the others.
	setsAside bool

	stop       context.CancelCauseFunc
	running    sync.WaitGroup
	wake       end.Signal
	quiet      end.Signal   // raised when the flow stops and has nothing in flight
	stale      atomic.Bool  // the user's rights have changed since the source was checked
	peerIsBack atomic.Bool  // the opposite flow has connected, so this one must not go on dropping
	drained    atomic.Bool  // the source's queue was empty while nothing was in flight
	finished   atomic.Bool  // a flow of mode object.LinkOnce has moved its messages
	answered   atomic.Int64 // when the target last answered or began to owe an answer, in nanoseconds since 1970; zero while it owes nothing
	// remaining is how many messages a flow of mode object.LinkOnce still moves; negative until that is known, and in other modes.
	remaining int64
}

func (r *run) newFlow(key flowKey, from, to end.End) *flow {
	f := &flow{key: key, spec: &r.spec, from: from, to: to, mayAct: r.mayAct, budget: r.Hub.Budget(), logger: r.Logger, wake: end.NewSignal(), quiet: end.NewSignal(), remaining: -1}
	f.vhost, f.stall.countsAttempts = r.object.VirtualHost, r.spec.MaxAttempts > 0
	f.scratch, f.stall.diskShare = r.Hub.Storage().Scratch(), r.host.DiskShare
	if federated := key.exchange + key.queue; federated != "" {
		f.logger = f.logger.With("federated", federated)
	}
	if r.spec.DeadLetterQueue != "" {
		f.dead, f.userIDs = r.localEnd(object.LinkEnd{Queue: r.spec.DeadLetterQueue}), r.userIDs()
	}
	if r.spec.Paused && len(r.spec.StandbyFor.URLs) > 0 && key.queue == "" { // a federated queue is not the link's own
		f.standby = &standby{isServed: r.isServedElsewhere}
	}
	if r.spec.MaxMessages > 0 {
		f.remaining = r.spec.MaxMessages
	}
	f.progress.begin(f.logger, r.own.noun)
	return f
}

// start begins the flow's goroutines, which end after stop, or when ctx does.
func (f *flow) start(ctx context.Context) {
	ctx, f.stop = context.WithCancelCause(ctx)
	// Messages are sent and settled in a context that outlasts the stop by drainTimeout.
	draining, abort := context.WithCancel(context.WithoutCancel(ctx))
	f.running.Go(func() {
		defer crash.Contain(f)
		defer abort()
		for pause := (end.Backoff{Longest: f.spec.Retry()}); !f.pump(ctx, draining) && syncs.Sleep(pause.Next(), ctx.Done()); {
		}
	})
	f.running.Go(func() {
		defer crash.Contain(f)
		defer abort()
		f.observe(ctx)
		if !errors.Is(context.Cause(ctx), errLost) {
			syncs.Sleep(drainTimeout, draining.Done())
		}
	})
}

// pump runs a pump to its end. It returns false after a panic, and if the pump has given its messages back.
func (f *flow) pump(ctx, draining context.Context) (ended bool) {
	defer crash.Contain(f)
	p := newPump(f)
	defer p.close()
	for p.runUntilStall(ctx, draining) {
		if p.source == nil || p.account.Lane() != budget.Keeping {
			return false
		}
		p.spillWindow(draining)
	}
	return true
}

// runUntilStall is run, and reports whether a stall has interrupted it.
func (p *pump) runUntilStall(ctx, draining context.Context) (interrupted bool) {
	moving, settling, stop := p.stall.interruptible(ctx, draining)
	defer stop()
	p.run(moving, settling)
	return settling.Err() != nil && ctx.Err() == nil
}

// awaitOpposite keeps a flow that stops from closing a connection on which the opposite flow still settles.
func (f *flow) awaitOpposite(ctx context.Context) {
	if f.opposite == nil {
		return
	}
	f.quiet.Raise()
	select {
	case <-f.opposite.quiet:
	case <-ctx.Done():
	}
}

// Stop reports a panic. It implements crash.Owner.
func (f *flow) Stop(cause error) {
	crash.Log(f.logger, "link starts again because of an internal error; please report it", cause)
	f.progress.fail(cause)
}

// A checker is a source in this broker. Check returns an error if the link's user may no longer read it.
type checker interface{ Check() error }

// recheck has the flow check its source before it takes further messages.
func (f *flow) recheck() {
	if _, ok := f.from.(checker); ok {
		f.stale.Store(true)
		f.wake.Raise()
	}
}

// observe counts the source's queue and watches the target's answers, until ctx ends. A flow that keeps up costs its source no counts.
func (f *flow) observe(ctx context.Context) {
	queue, counts := f.from.(end.Queue)
	isUnbound := false
	for waiting := 1; syncs.Sleep(countInterval, ctx.Done()); {
		if since := f.answered.Load(); since != 0 && !f.isPatient && time.Since(time.Unix(0, since)) >= silenceTimeout {
			f.answered.CompareAndSwap(since, time.Now().UnixNano())
			f.progress.fail(fmt.Errorf("the target has confirmed nothing for %v: it may block its publishers", silenceTimeout))
		}
		if err := f.stall.check(); err != nil {
			f.progress.fail(err)
		}
		if own, ok := queue.(*local.End); ok {
			err := own.Rebind(ctx)
			if err != nil && ctx.Err() == nil {
				f.progress.fail(fmt.Errorf("source: %w", err))
			} else if isUnbound {
				f.wake.Raise() // the pump reports that it runs again
			}
			isUnbound = err != nil
		}
		before := f.progress.snapshot()
		if !counts || waiting+before.InFlight == 0 && before.State == client.LinkRunning && f.spec.Mode != object.LinkOnce {
			continue
		}
		if own, ok := queue.(*local.End); ok && (own.Buffer != "" || !f.spec.Paused) {
			own.Renew()
		}
		now, err := queue.Count(ctx)
		if buffer, ok := queue.(*local.End); ok && buffer.Buffer != "" && errcode.CodeOf(err) == errcode.NotFound && buffer.IsCurrent() {
			buffer.Declare(ctx) //nolint:errcheck // a pump that waits for its target does not notice the deletion; the next count tries again
		}
		if err != nil {
			continue // the pump reports what is wrong with the source
		}
		waiting = now.Ready
		f.progress.setReady(waiting)
		if waiting+before.InFlight+f.progress.snapshot().InFlight == 0 && f.stall.end() {
			f.wake.Raise()
		}
		if after := f.progress.snapshot(); waiting+before.InFlight+after.InFlight == 0 && before.Moved == after.Moved && after.State == client.LinkRunning {
			f.drained.Store(true)
			f.wake.Raise()
		}
	}
}
