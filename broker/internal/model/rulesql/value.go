package rulesql

import (
	"bytes"
	"math"
	"strconv"
	"unsafe"
)

// A kind is the type of a value.
type kind uint8

const (
	undefined kind = iota
	integer
	large // an integer beyond 64 bits
	float
	boolean
	null
	dictionary
	array
	text
)

var kindNames = [...]string{
	undefined: "undefined", integer: "an integer", large: "an integer beyond 64 bits", float: "a float", boolean: "a Boolean", null: "null",
	dictionary: "an object", array: "an array", text: "a string",
}

func (k kind) String() string { return kindNames[k] }

// An origin marks the few values that are more than their bytes.
type origin uint8

const (
	_          origin = iota
	ownTopic          // the message's topic
	ownPayload        // the payload as a string
	indexed           // the payload as an object, whose members are in the evaluator's index
	encoded           // a string that is known to be JSON
)

// A value is the result of an expression. The zero value is undefined.
//
// It has four fields in four words at most, because the compiler keeps only such structs in registers. With a slice in it, BenchmarkRule
// takes half as long again.
type value struct {
	// n is an integer, the bits of a float, or 1 for true.
	n    int64
	data *byte
	size uint32
	tag
}

type tag struct {
	kind   kind
	origin origin
}

// bytes returns the bytes of a string, which need not be UTF-8; the compact JSON of an array or an object; the digits of a large integer;
// and the text of a number that was read from JSON, which therefore passes through unchanged. The caller must not change the bytes.
func (v value) bytes() []byte { return unsafe.Slice(v.data, v.size) }

func (v value) withBytes(b []byte) value {
	v.data, v.size = unsafe.SliceData(b), uint32(len(b))
	return v
}

func (v value) from(o origin) value {
	v.origin = o
	return v
}

func valueOf(k kind, n int64) value  { return value{n: n, tag: tag{kind: k}} }
func bytesOf(k kind, b []byte) value { return valueOf(k, 0).withBytes(b) }
func textOf(b []byte) value          { return bytesOf(text, b) }
func stringOf(s string) value        { return textOf(unsafe.Slice(unsafe.StringData(s), len(s))) }
func integerOf(n int64) value        { return valueOf(integer, n) }
func countOf(n int) value            { return integerOf(int64(n)) }
func floatOf(f float64) value        { return valueOf(float, int64(math.Float64bits(f))) }

func booleanOf(b bool) value {
	if b {
		return valueOf(boolean, 1)
	}
	return valueOf(boolean, 0)
}

func (v value) isWhole() bool  { return v.kind == integer || v.kind == large }
func (v value) isNumber() bool { return v.isWhole() || v.kind == float }
func (v value) isTrue() bool   { return v.kind == boolean && v.n == 1 }
func (v value) isAbsent() bool { return v.kind == undefined || v.kind == null }

// is reports whether the value is a certain string.
func (v value) is(s string) bool { return v.kind == text && string(v.bytes()) == s }

// appendJSON appends a value as JSON. Undefined is the string of that name, as in EMQX; the Payload grammar omits it beforehand.
func (e *Evaluator) appendJSON(dst []byte, v value) []byte {
	switch {
	case v.kind == text:
		return appendQuoted(dst, v.bytes())
	case v.bytes() != nil:
		return append(dst, v.bytes()...)
	case v.kind == integer:
		return strconv.AppendInt(dst, v.n, 10)
	case v.kind == float:
		e.spend(floatWork)
		return appendFloat(dst, v.float(), e.grammar)
	case v.kind == boolean:
		return strconv.AppendBool(dst, v.isTrue())
	case v.kind == null:
		return append(dst, "null"...)
	}
	return append(dst, `"undefined"`...)
}

// json returns a value as JSON.
func (e *Evaluator) json(v value) []byte {
	if v.kind != text && v.bytes() != nil {
		return v.bytes()
	}
	return e.close(e.appendJSON(e.open(), v))
}

// Undefined is the text of a missing value in the Message grammar.
const Undefined = "undefined"

var undefinedText = []byte(Undefined)

// strDecimals is how many decimals a float keeps when the Message grammar makes a string of it.
const strDecimals = 10

// toText converts a value to a string. In the Payload grammar null and Undefined give Undefined.
func (e *Evaluator) toText(v value) value {
	switch {
	case v.kind == text:
		return v
	case e.grammar == Payload && v.isAbsent():
		return value{}
	case v.kind == undefined:
		return textOf(undefinedText)
	case e.grammar == Message && v.kind == float:
		return e.fixed(v.float(), strDecimals)
	}
	return textOf(e.json(v))
}

// toBoolean returns a Boolean, or in the Payload grammar its name in any case; otherwise undefined.
func (e *Evaluator) toBoolean(v value) value {
	switch {
	case v.kind == boolean:
		return v
	case e.grammar == Payload && v.kind == text && (bytes.EqualFold(v.bytes(), []byte("true")) || bytes.EqualFold(v.bytes(), []byte("false"))):
		return booleanOf(len(v.bytes()) == len("true"))
	}
	return value{}
}

// equal compares two values without converting them. The order of an object's members does not count.
func (e *Evaluator) equal(a, b value) bool {
	switch {
	case !e.spend(stepWork + min(len(a.bytes()), len(b.bytes()))):
		return false
	case a.isNumber() && b.isNumber():
		return e.compareNumbers(a, b) == 0
	case a.kind != b.kind:
		return false
	case bytes.Equal(a.bytes(), b.bytes()):
		return a.n == b.n
	case a.kind == array:
		return e.equalElements(a, b)
	case a.kind == dictionary:
		return e.equalMembers(a, b)
	}
	return false
}

func (e *Evaluator) equalElements(a, b value) bool {
	base := len(e.stack)
	defer e.pop(base)
	for v := range e.elements(a) {
		e.push(v)
	}
	next, end := base, len(e.stack)
	for v := range e.elements(b) {
		if next == end || !e.equal(e.stack[next], v) {
			return false
		}
		next++
	}
	return next == end
}

func (e *Evaluator) equalMembers(a, b value) bool {
	for name, v := range e.members(a) {
		if !e.equal(v, e.member(b, name)) {
			return false
		}
	}
	for name := range e.members(b) {
		if e.member(a, name).kind == undefined {
			return false
		}
	}
	return true
}
