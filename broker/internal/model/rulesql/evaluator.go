package rulesql

import (
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/model/template"
)

// The prices of what is not a byte, in units of MaxWork.
const (
	stepWork      = 16   // an element, a member, or a node of a nested query
	floatWork     = 64   // to write a float
	callWork      = 256  // a function
	bigWork       = 1024 // an operation on integers beyond 64 bits
	longFloatWork = 4096 // a conversion that may need long division
)

const (
	// slotBytes is the size of a column, and more than that of a value on the stack.
	slotBytes = 72
	// maxKeptBytes bounds the messages whose memory an evaluator keeps for the next one.
	maxKeptBytes = 64 << 10
)

var (
	errWork   = fmt.Errorf("%w: it needs more than %d units of work", ErrTooCostly, MaxWork)
	errMemory = fmt.Errorf("%w: it makes more than %d bytes", ErrTooCostly, MaxMadeBytes)
)

// An Evaluator runs statements. The zero value is ready. It belongs to one goroutine, and must not be copied after its first use.
type Evaluator struct {
	// Memory that serves one message after the other.
	arena    []byte
	stack    []value  // the arguments of the calls under way
	columns  []column // of the objects under way; after a Run, of the result
	index    []span   // of the payload
	template template.Input

	run
}

// A run is the state for one message.
type run struct {
	in      *Input
	payload []byte
	grammar Grammar

	err        error
	work       int    // left
	made, room int    // bytes; room is left
	free       []byte // the empty rest of the arena

	doc     value // the payload's, once it is scanned
	scanned bool
	id      []byte // the message's, once it is asked for

	scope   scope    // of the innermost nested query
	site    *site    // of the operator or function that is being applied
	pattern *pattern // the argument of that function

	selected value
	result   []byte
	failed   bool
}

// Run runs a statement for a message, and reports whether WHERE holds.
func (e *Evaluator) Run(s *Statement, in *Input) (selected bool, err error) {
	if e.Trim(); e.made > cap(e.arena) {
		e.arena = make([]byte, 0, 2*e.made)
	}
	e.run = run{in: in, payload: in.Payload, grammar: s.grammar, free: e.arena, work: MaxWork, room: MaxMadeBytes}
	e.columns = e.columns[:0]
	if in.Event != nil && in.Payload == nil && s.grammar == Payload {
		e.payload, e.err = json.Marshal(in.Event)
	}
	if s.grammar == Payload && s.query.isStar() {
		selected, e.result = s.query.holds(e), e.payload
	} else if e.selected, selected = s.query.run(e); selected && !e.omits(e.selected) {
		e.result = e.output(e.json(e.selected))
	}
	if e.failed = e.err != nil; e.failed || !selected {
		e.result = nil
		return false, e.err
	}
	return true, nil
}

// Trim frees the memory of the last Run if that is much. The result and the templates of that Run are no longer valid.
func (e *Evaluator) Trim() {
	if e.made+len(e.payload) > maxKeptBytes {
		*e = Evaluator{}
	}
}

// Result returns the JSON that the last Run selected, or the payload for a lone * in the Payload grammar. It is valid until the next Run.
func (e *Evaluator) Result() []byte { return e.result }

// Template returns the input for the templates of the last Run's statement, and gives them a budget of their own. After a Run that failed,
// placeholders read the message, and those that fail have no value.
func (e *Evaluator) Template() *template.Input {
	e.work, e.room, e.template.Source = MaxWork, MaxMadeBytes, e
	return &e.template
}

// output replaces the bytes of JSON that are not UTF-8.
func (e *Evaluator) output(b []byte) []byte {
	if utf8.Valid(b) || !e.fits(len(b)) {
		return b
	}
	out := e.open()
	for _, r := range string(b) {
		out = utf8.AppendRune(out, r)
	}
	return e.close(out)
}

// fail keeps the first error, and returns undefined.
func (e *Evaluator) fail(err error) value {
	if e.err == nil {
		e.err = err
	}
	return value{}
}

// wrong answers an operand or an argument that does not fit: with an error in the Message grammar, and with Undefined in the other.
func (e *Evaluator) wrong(format string, arguments ...any) value {
	if e.grammar == Message && e.err == nil && e.site != nil {
		e.err = errorAt(e.site.source, e.site.at, e.site.name+": "+fmt.Sprintf(format, arguments...))
	}
	return value{}
}

// spend pays for work, and reports whether to go on.
func (e *Evaluator) spend(work int) bool {
	if e.work -= work; e.work < 0 && e.err == nil {
		e.err = errWork
	}
	return e.err == nil
}

// fits reports whether so many bytes may still be made.
func (e *Evaluator) fits(bytes int) bool {
	if bytes > e.room {
		e.fail(errMemory)
	}
	return e.err == nil
}

// open lends the free memory, to append to it and to give it to close. Who opens meanwhile gets none, and so allocates.
func (e *Evaluator) open() (out []byte) {
	out, e.free = e.free, nil
	return out
}

// close pays for what was appended, and returns it.
func (e *Evaluator) close(out []byte) []byte {
	n := len(out)
	e.fits(n)
	e.spend(n)
	e.free, e.made, e.room = out[n:], e.made+n, e.room-n
	return out[:n:n]
}

// grow pays for one more slot in a list with a length.
func (e *Evaluator) grow(length int) bool {
	e.made = max(e.made, length*slotBytes)
	return e.fits(length * slotBytes)
}

// push puts a value on the stack. Loops that push end when the stack is too large, because their next payment fails.
func (e *Evaluator) push(v value) {
	e.grow(len(e.stack))
	e.stack = append(e.stack, v)
}

func (e *Evaluator) pop(base int) { e.stack = e.stack[:base] }

// arguments evaluates nodes onto the stack, from which the caller pops them.
func (e *Evaluator) arguments(nodes []*node) (base int, values []value) {
	base = len(e.stack)
	for _, n := range nodes {
		e.push(n.eval(e))
	}
	return base, e.stack[base:]
}
