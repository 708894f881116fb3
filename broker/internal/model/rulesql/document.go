package rulesql

import (
	"bytes"
	"fmt"
	"iter"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/jsondoc"
)

var errTooDeep = fmt.Errorf("%w: JSON has more than %d levels of nesting", ErrTooCostly, MaxJSONDepth)

// scan returns the value of a scanner's text; undefined if it is not JSON.
func (e *Evaluator) scan(s *scanner) value {
	if !e.spend(len(s.src)) {
		return value{}
	}
	s.out = e.open()
	compact := s.document()
	if e.close(s.out); s.tooDeep {
		return e.fail(errTooDeep)
	}
	if compact == nil {
		return value{}
	}
	return e.decode(compact)
}

// parse returns the value of a text; undefined if it is not JSON.
func (e *Evaluator) parse(b []byte) value { return e.scan(&scanner{src: b, partial: true}) }

// tryDocument returns the payload's value, for which it reads the payload once; undefined if the payload is not JSON.
func (e *Evaluator) tryDocument() value {
	if !e.scanned {
		s := scanner{src: e.payload, index: e.index[:0]}
		e.doc = e.scan(&s)
		if e.index, e.scanned = s.index, e.err == nil; e.doc.kind == dictionary && !s.partial {
			e.doc.origin = indexed
		}
	}
	return e.doc
}

// document returns the payload's value, and fails if the payload is not JSON.
func (e *Evaluator) document() value {
	if e.tryDocument().kind == undefined {
		return e.fail(ErrNotJSON)
	}
	return e.doc
}

// decode returns the value of compact, valid JSON.
func (e *Evaluator) decode(raw []byte) value {
	switch raw[0] {
	case '{':
		return bytesOf(dictionary, raw)
	case '[':
		return bytesOf(array, raw)
	case 't', 'f':
		return booleanOf(raw[0] == 't')
	case 'n':
		return valueOf(null, 0)
	}
	if !e.spend(stepWork + len(raw)) {
		return value{}
	}
	if raw[0] == '"' {
		return textOf(e.unquote(raw))
	}
	return e.number(raw).withBytes(raw)
}

func (e *Evaluator) unquote(raw []byte) []byte {
	if raw = raw[1 : len(raw)-1]; bytes.IndexByte(raw, '\\') < 0 {
		return raw
	}
	return e.close(appendUnescaped(e.open(), raw))
}

// rawElements yields the JSON of an array's elements; nothing for another value. The walks of package jsondoc need compact JSON only.
func (e *Evaluator) rawElements(v value) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if v.kind != array || !e.spend(stepWork) {
			return
		}
		for raw := range jsondoc.Value(v.bytes()).Elements() {
			if !e.spend(stepWork+len(raw)) || !yield(raw) {
				return
			}
		}
	}
}

// rawMembers yields the names of an object's members and the JSON of their values; nothing for another value.
func (e *Evaluator) rawMembers(v value) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, raw []byte) bool) {
		if v.kind != dictionary || !e.spend(stepWork) {
			return
		}
		for name, raw := range jsondoc.Value(v.bytes()).Members() {
			if !e.spend(stepWork+len(name)+len(raw)) || !yield(e.unquote(name), raw) {
				return
			}
		}
	}
}

func (e *Evaluator) elements(v value) iter.Seq[value] {
	return func(yield func(value) bool) {
		for raw := range e.rawElements(v) {
			if !yield(e.decode(raw)) {
				return
			}
		}
	}
}

func (e *Evaluator) members(v value) iter.Seq2[[]byte, value] {
	return func(yield func([]byte, value) bool) {
		for name, raw := range e.rawMembers(v) {
			if !yield(name, e.decode(raw)) {
				return
			}
		}
	}
}

// inside returns what a path steps into. The Message grammar looks into strings that are JSON.
func (e *Evaluator) inside(v value) value {
	switch {
	case v.kind != text || e.grammar != Message:
		return v
	case v.origin == ownPayload:
		return e.document()
	}
	return e.parse(v.bytes())
}

// member returns the last member of an object with a name; otherwise undefined.
func (e *Evaluator) member(v value, name []byte) value {
	if v.origin == indexed {
		e.spend(len(e.index))
		for _, m := range slices.Backward(e.index) {
			if m.colon-m.start == len(name)+2 && e.spend(len(name)) && bytes.Equal(v.bytes()[m.start+1:m.colon-1], name) {
				return e.decode(v.bytes()[m.colon+1 : m.end])
			}
		}
		return value{}
	}
	var found []byte
	for have, raw := range e.rawMembers(v) {
		if bytes.Equal(have, name) {
			found = raw
		}
	}
	if found == nil {
		return value{}
	}
	return e.decode(found)
}

func (e *Evaluator) length(v value) (n int64) {
	for range e.rawElements(v) {
		n++
	}
	return n
}

// element returns the element of an array with an index from 0; otherwise undefined.
func (e *Evaluator) element(v value, i int64) value {
	for raw := range e.rawElements(v) {
		if i == 0 {
			return e.decode(raw)
		}
		i--
	}
	return value{}
}

// fromOne turns an index that counts from 1, or from -1 at the end, into one from 0.
func (e *Evaluator) fromOne(v value, i int64) int64 {
	if i < 0 {
		return e.length(v) + i
	}
	return i - 1
}

// slice returns at most n elements of an array, from an index that counts from 0.
func (e *Evaluator) slice(v value, from, n int64) value {
	out := e.begin('[')
	for raw := range e.rawElements(v) {
		if from > 0 {
			from--
		} else if n > 0 {
			out, n = append(append(out, raw...), ','), n-1
		}
	}
	return e.end(out)
}

// begin opens an array or an object, to which add or addMember append, each with a comma behind it.
func (e *Evaluator) begin(bracket byte) []byte { return append(e.open(), bracket) }

func (e *Evaluator) omits(v value) bool { return v.kind == undefined && e.grammar == Payload }

func (e *Evaluator) add(out []byte, v value) []byte {
	if e.omits(v) || !e.fits(len(out)+len(v.bytes())) {
		return out
	}
	return append(e.appendJSON(out, v), ',')
}

func (e *Evaluator) addMember(out, name []byte, v value) []byte {
	if e.omits(v) || !e.fits(len(out)+len(name)+len(v.bytes())) {
		return out
	}
	return append(e.appendJSON(append(appendQuoted(out, name), ':'), v), ',')
}

// end closes an array or an object.
func (e *Evaluator) end(out []byte) value {
	if len(out) > 1 {
		out = out[:len(out)-1]
	}
	if out = e.close(append(out, out[0]+2)); e.err != nil { // ] and }
		return value{}
	}
	return e.decode(out)
}

// with returns an object in which a path leads to a value. What is in the way and is no object gives way to one.
func (e *Evaluator) with(parent value, path [][]byte, v value) value {
	if len(path) == 0 {
		return v
	}
	if parent.kind == text && e.grammar == Message {
		parent = e.parse(parent.bytes())
	}
	v = e.with(e.member(parent, path[0]), path[1:], v)
	out, placed := e.begin('{'), false
	for name, old := range e.members(parent) {
		if !bytes.Equal(name, path[0]) {
			out = e.addMember(out, name, old)
		} else if !placed {
			out, placed = e.addMember(out, name, v), true
		}
	}
	if !placed {
		out = e.addMember(out, path[0], v)
	}
	return e.end(out)
}
