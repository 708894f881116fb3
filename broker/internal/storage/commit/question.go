package commit

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// question is a call of Ask. It runs after the operations that were taken with it, so that it may call Quiesce.
type question[S State] struct {
	ask      func(S)
	answered chan<- bool
	pipeline *Pipeline[S]
}

func (q *question[S]) Size() int64  { return 0 }
func (q *question[S]) Abandon()     { q.answered <- false }
func (q *question[S]) Run(S, int64) { q.pipeline.questions = append(q.pipeline.questions, q) }

// Ask calls a function on the pipeline's goroutine and returns when it has returned. It returns false if the pipeline has ended.
func (p *Pipeline[S]) Ask(fn func(S)) bool {
	answered := make(chan bool, 1)
	p.Post(&question[S]{ask: fn, answered: answered, pipeline: p})
	return <-answered
}

// groupQuestion is a call of AskGroup.
type groupQuestion[S State] struct{ question[S] }

func (*groupQuestion[S]) expected() {}

// AskGroup is Ask for a function that needs only the group. It does not wait for operations that are held back: the
// end of a congestion may depend on the space that the compactor frees.
func (p *Pipeline[S]) AskGroup(fn func(*raftgroup.Group)) bool {
	answered := make(chan bool, 1)
	p.Post(&groupQuestion[S]{question[S]{ask: func(S) { fn(p.group) }, answered: answered, pipeline: p}})
	return <-answered
}

// answerQuestions runs the pending functions of Ask and AskGroup, including those that arrive during Quiesce.
func (p *Pipeline[S]) answerQuestions() {
	for i := 0; i < len(p.questions); i++ {
		q := p.questions[i]
		q.ask(p.state)
		q.answered <- true
	}
	p.questions = p.questions[:0]
}

// quiesceTimeout is how long Quiesce waits for the log, and with it the state's callers.
const quiesceTimeout = 250 * time.Millisecond

// Quiesce waits until all written entries are applied, while other operations wait: the state then equals the state of
// the log. It returns false when that takes too long. Only a function of Ask may call it: the journal's responses
// must be handled in their order.
func (p *Pipeline[S]) Quiesce() bool {
	over := false
	late := crash.AfterFunc(quiesceTimeout, func() { p.PostToGroup(func(*raftgroup.Group) { over = true }) })
	defer late.Stop()
	for !over {
		if p.open != nil {
			p.open.urgent = true
		}
		p.work(p.now())
		if p.open == nil && len(p.flight) == 0 && !p.group.Pending() {
			return true
		}
		if !over { // a job of Suspend may have taken the timeout
			p.inbox.takeExpected().Run(p.state, p.now())
		}
	}
	return false
}
