package rule

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/ruleplan"
	"github.com/turnstone-mq/turnstone/broker/internal/model/rulesql"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/turn"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

const (
	// A round takes no further message when it has so many tasks, so many calls for each lane, so many bytes, or has computed for so long.
	maxRoundTasks = 2048
	maxLaneCalls  = 16
	maxRoundBytes = 512 << 10
	roundTimeout  = 5 * time.Millisecond
	// sendTimeout is how long one Send begins rounds. The messages are settled only when it has returned.
	sendTimeout = 100 * time.Millisecond
)

// A target is an end.Target.
type target struct {
	*End
	client    *inproc.Client
	outcomes  *end.Outcomes
	publisher *publisher // nil before the first Send, whose context ends its waits
	answered  uint64     // the number of the last message that has its answer
	isHeavy   bool
	holding   holding // of the present Send
}

// A task is one action for one message.
type task struct {
	ruleplan.Output
	action     *ruleplan.Action // nil for the failure of the statement
	message    *message.Message
	index      int             // of the message in its round
	service    dialect.Service // takes the messages to the topic; nil for none
	state      taskState
	attempts   int
	isRepeated bool  // also after the broker's own trouble, which is no attempt
	err        error // of a task that has ended
}

type taskState uint8

const (
	toPublish taskState = iota
	toCall
	ended
)

// A round has the tasks of some messages. Rules share rounds through a pool, so an idle rule keeps no memory.
type round struct {
	runner   ruleplan.Runner
	input    rulesql.Input
	current  *message.Message // of the input
	tasks    []task
	filtered []int // indexes of the messages that have not passed WHERE
	calls    int
	maxBytes int     // of outputs, after which it takes no further message
	awaited  []*task // see publisher.publish
	property []byte  // scratch
}

var rounds = sync.Pool{New: func() any {
	r := new(round)
	r.input.Properties = func() packet.Properties { return mapping.AppendMQTT(mapping.AppendExpiry(nil, r.current), r.current) }
	return r
}}

func (r *round) reset() {
	clear(r.tasks)
	clear(r.awaited[:cap(r.awaited)])
	r.tasks, r.calls, r.current, r.input = r.tasks[:0], 0, nil, rulesql.Input{Properties: r.input.Properties}
	r.runner.Reset(2 * maxRoundBytes)
}

// Send implements end.Target. It has answered all messages when it returns nil; those left after sendTimeout are skipped.
func (t *target) Send(ctx context.Context, messages []*message.Message) error {
	if t.publisher == nil {
		t.publisher = newPublisher(ctx, t)
	}
	r := rounds.Get().(*round)
	defer rounds.Put(r)
	account := t.Account()
	t.holding = holding{account: account, overdraft: t.Turns.overdrafts[account.Lane()]}
	defer t.holding.release()
	for begun := time.Now(); len(messages) > 0 && time.Since(begun) < sendTimeout; {
		n, err := t.runRound(ctx, r, messages)
		if err != nil {
			return err
		}
		messages, t.answered = messages[n:], t.answered+uint64(n)
	}
	t.outcomes.AnswerRange(t.answered+1, t.answered+uint64(len(messages)), end.ErrSkipped)
	t.answered += uint64(len(messages))
	return nil
}

// runRound handles and answers the first messages, and returns their number.
func (t *target) runRound(ctx context.Context, r *round, messages []*message.Message) (int, error) {
	defer r.reset()
	b, err := t.compute(ctx, r, func() batch { return t.evaluate(r, messages) })
	if err != nil {
		return 0, err
	}
	t.Counts.matched.Add(uint64(b.messages))
	t.Counts.selected.Add(uint64(b.selected))
	if err := t.perform(ctx, r, b.tasks); err != nil {
		return 0, err
	}
	for failed := failuresIn(b.tasks); len(failed) > 0; {
		if failed, err = t.handleFailures(ctx, r, failed); err != nil {
			return 0, err
		}
	}
	for _, n := range r.filtered {
		t.outcomes.Answer(t.answered+1+uint64(n), end.ErrFiltered)
	}
	t.outcomes.AnswerRange(t.answered+1, t.answered+uint64(b.messages), nil)
	return b.messages, nil
}

// failuresIn reduces tasks to those that have failed, and their outputs to their targets.
func failuresIn(tasks []task) []task {
	failed := slices.DeleteFunc(tasks, func(k task) bool { return k.err == nil })
	for i := range failed {
		failed[i].Output = ruleplan.Output{Target: failed[i].Target}
	}
	return failed
}

// evaluate makes the tasks of the first messages.
func (t *target) evaluate(r *round, messages []*message.Message) (b batch) {
	r.tasks, r.filtered, r.calls = r.tasks[:0], r.filtered[:0], 0
	begun, maxCalls, traced := time.Now(), maxLaneCalls*t.concurrency(), t.Host.Traces.On()
	for n := 0; n == 0 || n < len(messages) && len(r.tasks) < maxRoundTasks && r.calls < maxCalls && r.hasRoom(begun); n++ {
		m := messages[n]
		b.messages++
		ok, err := t.run(r, m, begun)
		if traced && err == nil && !ok {
			t.Trace(m, "it does not pass WHERE")
		}
		if err != nil {
			r.tasks = append(r.tasks, task{message: m, index: n, state: ended, err: err})
		} else if ok {
			b.selected++
			for _, a := range t.Plan.Actions {
				turn.AwaitHalt() // each output may have megabytes
				r.tasks = append(r.tasks, task{action: a, message: m, index: n})
				k := &r.tasks[len(r.tasks)-1]
				r.begin(k, r.runner.Fill(a, &k.Output))
			}
		} else {
			r.filtered = append(r.filtered, n)
		}
	}
	b.tasks = r.tasks
	return b
}

func (r *round) hasRoom(begun time.Time) bool {
	return r.runner.Size() < r.maxBytes && time.Since(begun) < roundTimeout
}

// begin sets the first state of a task, whose output was filled with an error or without.
func (r *round) begin(k *task, err error) {
	if err != nil {
		k.state, k.err = ended, err
	} else if k.action.Document != nil || k.action.History != nil || k.action.Webhook != nil {
		k.state = toCall
		r.calls++
	}
}

// run runs the statement on a message.
func (t *target) run(r *round, m *message.Message, now time.Time) (selected bool, err error) {
	in := &r.input
	if r.current == nil || m.Publisher != r.current.Publisher {
		s := t.senderOf(m)
		in.ClientID, in.User, in.Address, in.Credential, in.Received = s.ClientID, s.User, s.Address, s.Credential, s.Time
		in.Now, in.Node, in.Rule, in.Account = now.UnixMilli(), t.Hub.Node().NodeName(), t.Plan.Name, t.account
		if s.Time == 0 {
			in.Received = in.Now
		}
	}
	intake := t.intakeOf(m)
	r.current, in.Topic, in.Payload, in.QoS, in.Retain, in.Event = m, t.seen, mapping.Payload(m), m.QoS, m.Retain, nil
	if intake == ruleplan.AsEvent {
		in.Event = new(events.Event)
		err = json.Unmarshal(in.Payload, in.Event)
	}
	selected, failure := r.runner.Run(t.Plan, in)
	return selected, errors.Join(err, failure)
}

// perform ends some tasks, and counts their outcomes. Its error is that ctx has ended.
func (t *target) perform(ctx context.Context, r *round, tasks []task) error {
	if err := t.publisher.publishAll(ctx, r, tasks); err != nil {
		return err
	}
	if err := t.callAll(ctx, tasks); err != nil {
		return err
	}
	traced := t.Host.Traces.On()
	for i := range tasks {
		k := &tasks[i]
		if traced {
			t.Trace(k.message, k.outcome())
		}
		if k.err == nil {
			t.Counts.actions[k.action.Index].succeeded.Add(1)
		} else if k.action != nil {
			t.Counts.actions[k.action.Index].failed.Add(1)
		}
	}
	return nil
}

// handleFailures runs the error action for the first messages of some failed tasks, and returns the other tasks. It refuses the messages
// that no error action has taken.
func (t *target) handleFailures(ctx context.Context, r *round, failed []task) (rest []task, err error) {
	var causes []error
	b, err := t.compute(ctx, r, func() (b batch) {
		rest, causes = failed, nil
		for begun := time.Now(); b.messages == 0 || len(rest) > 0 && r.hasRoom(begun); b.messages++ {
			n := 1
			for n < len(rest) && rest[n].index == rest[0].index {
				n++
			}
			b.tasks, causes, rest = append(b.tasks, t.report(r, rest[:n], begun)), append(causes, rest[0].describe()), rest[n:]
		}
		return b
	})
	reports := b.tasks
	if err == nil && t.Plan.ErrorAction != nil {
		err = t.perform(ctx, r, reports)
	}
	if err != nil {
		return nil, err
	}
	t.Counts.failed.Add(uint64(len(reports)))
	for i, k := range reports {
		switch number := t.answered + 1 + uint64(k.index); {
		case k.action == nil:
			t.outcomes.Answer(number, end.Final(causes[i]))
		case k.err != nil:
			t.outcomes.Answer(number, end.Final(fmt.Errorf("%w; and the error action: %w", causes[i], k.err)))
		default:
			t.OnFailure(causes[i])
		}
	}
	return rest, nil
}

// report returns the task of the error action for the failed tasks of one message. It has no action if the rule has none.
func (t *target) report(r *round, failed []task, now time.Time) task {
	k := task{action: t.Plan.ErrorAction, message: failed[0].message, index: failed[0].index}
	if k.action == nil {
		return k
	}
	var failures []ruleplan.Failure
	for _, f := range failed {
		failures = append(failures, f.failure())
	}
	t.run(r, k.message, now) //nolint:errcheck // it is known; the templates need the message
	r.begin(&k, r.runner.FillReport(failures, &k.Output))
	return k
}

func (k *task) failure() ruleplan.Failure {
	if k.action == nil {
		return ruleplan.Failure{Action: ruleplan.StatementLabel, Error: k.err.Error()}
	}
	return k.action.Failure(&k.Output, k.err)
}

// outcome returns the end of a task for a trace.
func (k *task) outcome() string {
	if k.err != nil {
		return fmt.Sprintf("%s has failed: %v", k.failure().Action, k.err)
	}
	return fmt.Sprintf("%s to %q has succeeded", k.action.Label(), k.action.Resource(&k.Output))
}

// describe returns the error of a task for the rule's status.
func (k *task) describe() error {
	return fmt.Errorf("%s, for a message to %.200q: %w", k.failure().Action, k.message.Topic(), k.err)
}

// tryAgain records the failure of a task's attempt, and reports whether another follows. The broker's own trouble is no attempt.
func (t *target) tryAgain(k *task, err error) bool {
	k.err = err
	refusal, mayPass := errors.AsType[*end.Refusal](err)
	if !isPassing(err) {
		if k.attempts++; !mayPass || refusal.Final || k.attempts == t.Plan.Spec.Attempts() {
			k.state = ended
			return false
		}
	}
	if t.Counts.actions[k.action.Index].retried.Add(1); !k.isRepeated && t.Host.Traces.On() {
		t.Trace(k.message, k.outcome()+"; it is tried again, and later messages wait")
	}
	k.isRepeated = true
	return true
}

// isPassing reports whether an error means that the broker cannot store anything at the moment.
func isPassing(err error) bool {
	if _, isFull := errors.AsType[queue.FullError](err); isFull {
		return false
	}
	return errcode.CodeOf(err) == errcode.Unavailable || errors.Is(err, errcode.ErrClosed) || errors.Is(err, budget.ErrExhausted)
}
