package selector

import (
	"cmp"
	"math"
	"math/bits"
	"unsafe"
)

// Kind is the type of a value.
type Kind uint8

// The kinds of JMS 2.0 §3.8.1.1. Absent is NULL: there is no such property, or it has a type that selectors do not know.
const (
	Absent Kind = iota
	Boolean
	Exact       // an integer of 64 bits
	Approximate // an IEEE 754 number of 64 bits
	Text
	Instant // in milliseconds since 1970; only in the SQL grammar
	Span    // in milliseconds; only in the SQL grammar
)

// Value is the value of a name in a message; the zero Value is NULL. Integers above 1<<63 - 1 are given as approximate. The
// text may alias the message: nothing of it is kept after the evaluation.
type Value struct {
	kind   Kind
	number uint64 // the bits of the boolean or number
	text   string
}

// Bool returns a boolean value.
func Bool(b bool) Value {
	if b {
		return Value{kind: Boolean, number: 1}
	}
	return Value{kind: Boolean}
}

// Int returns an exact number.
func Int(i int64) Value { return Value{kind: Exact, number: uint64(i)} }

// Float returns an approximate number.
func Float(f float64) Value { return Value{kind: Approximate, number: math.Float64bits(f)} }

// String returns a text.
func String(s string) Value { return Value{kind: Text, text: s} }

// Bytes returns a text that aliases b: it may be used as long as b stays as it is, which is no longer than Matches where
// Properties answer it.
func Bytes(b []byte) Value {
	return Value{kind: Text, text: unsafe.String(unsafe.SliceData(b), len(b))}
}

// Time returns an instant, from milliseconds since 1970.
func Time(ms int64) Value { return Value{kind: Instant, number: uint64(ms)} }

// Duration returns a span of milliseconds.
func Duration(ms int64) Value { return Value{kind: Span, number: uint64(ms)} }

// Null returns the value of a property that exists and is NULL. Only EXISTS of the SQL grammar tells it from the zero Value.
func Null() Value { return Value{number: 1} }

// AsBool returns a Boolean.
func (v Value) AsBool() bool { return v.bool() }

// AsInt returns an Exact number, or the milliseconds of an Instant or a Span.
func (v Value) AsInt() int64 { return v.int() }

// AsFloat returns a number of either kind.
func (v Value) AsFloat() float64 { return v.approximate() }

// AsText returns a Text.
func (v Value) AsText() string { return v.text }

// Equals reports whether = is true for two values.
func (v Value) Equals(w Value) bool { return compareSQL(opEqual, v, w) == yes }

// Kind returns the type of v.
func (v Value) Kind() Kind { return v.kind }

func (v Value) bool() bool     { return v.number != 0 }
func (v Value) int() int64     { return int64(v.number) }
func (v Value) float() float64 { return math.Float64frombits(v.number) }

func (v Value) isNumber() bool { return v.kind == Exact || v.kind == Approximate }

// approximate returns a number by Java's promotion of a long to a double.
func (v Value) approximate() float64 {
	if v.kind == Exact {
		return float64(v.int())
	}
	return v.float()
}

// truth is one of three values. In their order AND is the least of its operands, OR the greatest, and NOT the sign.
type truth int8

const (
	no      truth = -1
	unknown truth = 0
	yes     truth = 1
)

func truthOf(b bool) truth {
	if b {
		return yes
	}
	return no
}

// compareNumbers is exact for all kinds: 1<<53 + 1 is no float64. It returns false for NaN, which has no place in the
// order.
func compareNumbers(a, b Value) (order int, ok bool) {
	switch {
	case a.kind == Exact && b.kind == Exact:
		return cmp.Compare(a.int(), b.int()), true
	case a.kind == Exact:
		return compareMixed(a.int(), b.float())
	case b.kind == Exact:
		order, ok = compareMixed(b.int(), a.float())
		return -order, ok
	}
	x, y := a.float(), b.float()
	return cmp.Compare(x, y), !math.IsNaN(x) && !math.IsNaN(y)
}

func compareMixed(i int64, f float64) (order int, ok bool) {
	switch {
	case f != f:
		return 0, false
	case f >= 1<<63:
		return -1, true
	case f < -1<<63:
		return 1, true
	}
	whole := math.Trunc(f)
	if order = cmp.Compare(i, int64(whole)); order == 0 {
		order = cmp.Compare(whole, f)
	}
	return order, true
}

// compute is arithmetic. Its result is NULL where there is none: an operand is no number, a divisor is zero, or the result
// has no place in the type.
func compute(op operator, a, b Value) Value {
	switch {
	case !a.isNumber() || !b.isNumber():
		return Value{}
	case a.kind == Exact && b.kind == Exact:
		if i, ok := computeExact(op, a.int(), b.int()); ok {
			return Int(i)
		}
		return Value{}
	}
	f := computeApproximate(op, a.approximate(), b.approximate())
	if math.IsInf(f, 0) || math.IsNaN(f) {
		return Value{}
	}
	return Float(f)
}

func computeExact(op operator, a, b int64) (result int64, ok bool) {
	switch op {
	case opAdd:
		result = a + b
		return result, (result > a) == (b > 0)
	case opSubtract:
		result = a - b
		return result, (result < a) == (b > 0)
	case opMultiply:
		return multiply(a, b)
	case opDivide:
		if b == 0 || a == math.MinInt64 && b == -1 {
			return 0, false
		}
		return a / b, true
	}
	if b == 0 {
		return 0, false
	}
	return a % b, true
}

func multiply(a, b int64) (result int64, ok bool) {
	high, low := bits.Mul64(magnitude(a), magnitude(b))
	if negative := (a < 0) != (b < 0); negative {
		return -int64(low), high == 0 && low <= 1<<63
	}
	return int64(low), high == 0 && low < 1<<63
}

func magnitude(i int64) uint64 {
	if i < 0 {
		return -uint64(i)
	}
	return uint64(i)
}

func computeApproximate(op operator, a, b float64) float64 {
	switch op {
	case opAdd:
		return a + b
	case opSubtract:
		return a - b
	case opMultiply:
		return a * b
	case opDivide:
		return a / b // by zero: an infinity or NaN
	}
	return math.Mod(a, b)
}

func negate(v Value) Value {
	switch v.kind {
	case Exact:
		if v.int() == math.MinInt64 {
			return Value{}
		}
		return Int(-v.int())
	case Approximate:
		return Float(-v.float())
	}
	return Value{}
}
