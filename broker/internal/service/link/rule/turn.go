package rule

import (
	"context"
	"runtime"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/turn"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A rule can make megabytes of a small message, and their size is known only afterwards. So rules compute in turns, which bounds the memory
// that is not counted yet. A rule keeps its outputs beyond its turn only if the budget has room for them.

const (
	// heavyCost is the time for each message from which a rule is heavy.
	heavyCost = 200 * time.Microsecond
	// modestBytes of outputs are never refused. They count as a part of the rule's object.
	modestBytes = 16 << 10
)

// Turns are shared by all rules of a node.
type Turns struct {
	all   *semaphore.Weighted // one for each processor
	heavy *semaphore.Weighted // half as many, so that heavy rules delay neither clients nor other rules
	// overdrafts let one rule of each lane exceed the budget, which the unsettled messages of the waiting rules may fill.
	overdrafts map[budget.Lane]*semaphore.Weighted
}

// NewTurns returns the turns of a node.
func NewTurns() Turns {
	n := runtime.GOMAXPROCS(0)
	overdrafts := map[budget.Lane]*semaphore.Weighted{budget.Moving: semaphore.NewWeighted(1), budget.Stalled: semaphore.NewWeighted(1), budget.Keeping: semaphore.NewWeighted(1)}
	return Turns{all: semaphore.NewWeighted(int64(max(n, 2))), heavy: semaphore.NewWeighted(int64(max(n/2, 1))), overdrafts: overdrafts}
}

// A batch is the tasks that one turn has made of some messages.
type batch struct {
	tasks              []task
	messages, selected int
}

// A holding counts the outputs that a rule holds.
type holding struct {
	account   *budget.Account
	overdraft *semaphore.Weighted
	overdraws bool
	bytes     int64
}

// take counts outputs, or returns why there is no room for them.
func (h *holding) take(outputBytes int) error {
	n := int64(outputBytes)
	if n <= modestBytes {
		h.account.Add(n)
	} else if err := h.account.TakeUrgent(n, "the outputs of a rule"); err != nil {
		if !h.overdraft.TryAcquire(1) {
			return err
		}
		h.overdraws = true
		h.account.Add(n)
	}
	h.bytes += n
	return nil
}

// check returns the error of take, and counts nothing. The holding must be empty.
func (h *holding) check(outputBytes int) error {
	defer h.release()
	return h.take(outputBytes)
}

// release ends the count.
func (h *holding) release() {
	h.account.Add(-h.bytes)
	h.bytes = 0
	if h.overdraws {
		h.overdraws = false
		h.overdraft.Release(1)
	}
}

// compute returns the batch that a function makes with a round's runner, in place of the runner's earlier outputs. It calls the function
// again while the memory is short. Its error is that ctx has ended.
func (t *target) compute(ctx context.Context, r *round, makeBatch func() batch) (b batch, err error) {
	t.OnCompute(true)
	defer t.OnCompute(false)
	t.holding.release()
	var needed int // for the outputs of the first message, if they were refused
	isRepeated := false
	for pause := (end.Backoff{Longest: object.DefaultLinkRetry}); ; {
		shortage := t.holding.check(needed) // each attempt in vain would make megabytes of garbage
		if shortage == nil {
			if r.maxBytes = maxRoundBytes; !t.holding.account.Fits(2 * maxRoundBytes) {
				r.maxBytes = modestBytes / 2
			}
			if isRepeated {
				r.maxBytes = 0 // only the first message
			}
			r.runner.Reset(2 * r.maxBytes)
			err = t.inTurn(ctx, func() (messages int) {
				b = makeBatch()
				needed = r.runner.Trim()
				if shortage = t.holding.take(needed); shortage != nil {
					clear(b.tasks)
					r.runner.Reset(0)
				}
				return b.messages
			})
		}
		if err != nil || shortage == nil {
			return b, err
		}
		isRepeated = true
		if b.messages > 1 { // the first message alone may fit
			needed = 0
		}
		if t.OnRetry(shortage); !syncs.Sleep(pause.Next(), ctx.Done()) {
			return b, context.Cause(ctx)
		}
	}
}

// inTurn calls a function that runs the statement on some messages and returns their number.
func (t *target) inTurn(ctx context.Context, run func() (messages int)) error {
	if t.isHeavy {
		if t.Turns.heavy.Acquire(ctx, 1) != nil {
			return context.Cause(ctx)
		}
		defer t.Turns.heavy.Release(1)
	}
	if t.Turns.all.Acquire(ctx, 1) != nil {
		return context.Cause(ctx)
	}
	defer t.Turns.all.Release(1)
	turn.AwaitHalt()
	begun := time.Now()
	n := run()
	t.isHeavy = time.Since(begun) >= time.Duration(n)*heavyCost
	return nil
}
