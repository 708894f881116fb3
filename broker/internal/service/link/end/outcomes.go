package end

import (
	"errors"
	"sync"
	"time"
)

// A Refusal is a target's answer that it has not taken a message. Any other error counts as a Refusal that is not Final.
type Refusal struct {
	Err error
	// Final means that the target would refuse the message again, such as one that is too large. A full queue is not final.
	Final bool
	// RetryAfter is how long the target has asked the link to wait; zero if it has not.
	RetryAfter time.Duration
}

func (r *Refusal) Error() string { return r.Err.Error() }
func (r *Refusal) Unwrap() error { return r.Err }

// Final returns a refusal that is final.
func Final(err error) error { return &Refusal{Err: err, Final: true} }

// ErrSkipped is the answer for a message that was not tried, because earlier ones were refused or took long. It counts as no attempt.
var ErrSkipped = errors.New("the message was not tried")

// ErrFiltered is the answer for a message that the target is done with, because it has not selected it.
var ErrFiltered = errors.New("the message was not selected")

// Outcomes carries the answers of one Target to the engine, in the order of the messages. The answers may come in any order, and the
// first for a message counts. Answers for messages that were never sent are ignored. The methods are safe for concurrent use, and none blocks.
type Outcomes struct {
	wake Signal

	mu      sync.Mutex // guards the rest
	taken   uint64     // messages whose answers Take has returned
	pending []answer   // for the messages behind those
	head    int        // pending[:head] are known
	err     error
}

type answer struct {
	refusal error
	known   bool
}

// NewOutcomes returns the outcomes of a new target. They raise a signal when Take has news.
func NewOutcomes(wake Signal) *Outcomes { return &Outcomes{wake: wake} }

// Expect announces further messages, before they are sent.
func (o *Outcomes) Expect(messages int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.pending = append(o.pending, make([]answer, messages)...)
}

// Answer records the answer for the message of a number: nil if the target has confirmed it, or else why it has not.
func (o *Outcomes) Answer(number uint64, refusal error) { o.AnswerRange(number, number, refusal) }

// AnswerRange is Answer for the messages from one number to another, both included.
func (o *Outcomes) AnswerRange(from, to uint64, refusal error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err != nil {
		return
	}
	for n := max(from, o.taken+uint64(o.head)+1); n <= min(to, o.taken+uint64(len(o.pending))); n++ {
		if a := &o.pending[n-o.taken-1]; !a.known {
			*a = answer{refusal, true}
		}
	}
	for o.head < len(o.pending) && o.pending[o.head].known {
		o.head++
	}
	if o.head > 0 {
		o.wake.Raise()
	}
}

// Fail reports that the target has ended. The first error counts, and later answers do not.
func (o *Outcomes) Fail(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err == nil {
		o.err = err
	}
	o.wake.Raise()
}

// Take appends the answers for the next messages, as far as none is missing, and returns the error of Fail.
func (o *Outcomes) Take(refusals []error) ([]error, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.head == 0 {
		return refusals, o.err
	}
	for _, a := range o.pending[:o.head] {
		refusals = append(refusals, a.refusal)
	}
	o.pending = o.pending[:copy(o.pending, o.pending[o.head:])]
	o.taken, o.head = o.taken+uint64(o.head), 0
	return refusals, o.err
}
