package rulesql

import (
	"bytes"

	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
)

// An operator stands between two operands.
type operator struct {
	level int
	apply func(e *Evaluator, a, b value) value
}

// An outcome is a set of results of a comparison.
type outcome uint8

const (
	less outcome = 1 << iota
	same
	greater
)

func (o outcome) has(order int) value { return booleanOf(o&(1<<(order+1)) != 0) }

var operators = [...]map[string]operator{
	Message: withComparisons(compareTerms, map[string]operator{
		"OR": {level: orLevel}, "AND": {level: andLevel}, // the parser builds them, because they may skip their right side
		"=~":  {comparisonLevel, matchesFilter},
		"+":   {sumLevel, plus},
		"-":   {sumLevel, arithmetic('-')},
		"*":   {productLevel, arithmetic('*')},
		"/":   {productLevel, divideFloats},
		"DIV": {productLevel, ofIntegers('/')},
		"MOD": {productLevel, ofIntegers('%')},
	}),
	Payload: withComparisons(compareConverted, map[string]operator{
		"OR":  {orLevel, logic(func(a, b bool) bool { return a || b })},
		"AND": {andLevel, logic(func(a, b bool) bool { return a && b })},
		"+":   {sumLevel, plus},
		"-":   {sumLevel, arithmetic('-')},
		"*":   {productLevel, arithmetic('*')},
		"/":   {productLevel, arithmetic('/')},
		"%":   {productLevel, arithmetic('%')},
	}),
}

func withComparisons(compare func(*Evaluator, outcome, value, value) value, table map[string]operator) map[string]operator {
	for symbol, o := range map[string]outcome{
		"=": same, "<>": less | greater, "!=": less | greater, "<": less, "<=": less | same, ">": greater, ">=": greater | same,
	} {
		table[symbol] = operator{comparisonLevel, func(e *Evaluator, a, b value) value { return compare(e, o, a, b) }}
	}
	return table
}

func (o outcome) isEquality() bool { return o == same || o == less|greater }

// compareConverted compares in the Payload grammar: equality converts nothing, and order is that of numbers.
func compareConverted(e *Evaluator, o outcome, a, b value) value {
	if !o.isEquality() {
		a, b = e.toNumber(a), e.toNumber(b)
	}
	switch {
	case a.kind == undefined || b.kind == undefined:
		return value{}
	case o.isEquality():
		return booleanOf(e.equal(a, b) == (o == same))
	}
	return o.has(e.compareNumbers(a, b))
}

// compareTerms compares in the Message grammar: a string beside a number must be one, and a Boolean or null equals its name. Other values
// of different kinds are unequal, and have no order.
func compareTerms(e *Evaluator, o outcome, a, b value) value {
	isWord := func(v value) bool { return v.kind == boolean || v.kind == null }
	switch {
	case a.kind == undefined || b.kind == undefined:
		return booleanOf(a.kind == b.kind && o == same)
	case (a.isNumber() || a.kind == text) && (b.isNumber() || b.kind == text) && (a.kind != text || b.kind != text):
		if a, b = e.toNumber(a), e.toNumber(b); a.kind == undefined || b.kind == undefined {
			return e.wrong("cannot compare a number with a string that is no number")
		}
		return o.has(e.compareNumbers(a, b))
	case a.kind != b.kind && !o.isEquality():
		return booleanOf(false)
	case (isWord(a) || a.kind == text) && (isWord(b) || b.kind == text):
		if !e.spend(min(len(a.bytes()), len(b.bytes()))) {
			return value{}
		}
		return o.has(bytes.Compare(e.toText(a).bytes(), e.toText(b).bytes()))
	case a.kind != b.kind:
		return booleanOf(o != same)
	case o.isEquality():
		return booleanOf(e.equal(a, b) == (o == same))
	}
	return e.wrong("%v has no order", a.kind)
}

func matchesFilter(e *Evaluator, name, filter value) value {
	if name.kind != text || filter.kind != text || !e.spend(callWork+len(name.bytes())+len(filter.bytes())) {
		return booleanOf(false)
	}
	f := string(filter.bytes())
	return booleanOf(topic.CheckFilter(f, 0) == nil && topic.Match(f, string(name.bytes())))
}

func logic(combine func(a, b bool) bool) func(*Evaluator, value, value) value {
	return func(e *Evaluator, a, b value) value {
		if a, b = e.toBoolean(a), e.toBoolean(b); a.kind == undefined || b.kind == undefined {
			return value{}
		}
		return booleanOf(combine(a.isTrue(), b.isTrue()))
	}
}

// operand returns a number or undefined. The Payload grammar reads a string as a decimal.
func (e *Evaluator) operand(v value) value {
	if v.kind == text && e.grammar == Payload {
		if v = e.toNumber(v); v.kind == integer && -maxExact < v.n && v.n < maxExact {
			return floatOf(v.float())
		}
	}
	return v
}

func arithmetic(op byte) func(*Evaluator, value, value) value {
	return func(e *Evaluator, a, b value) value {
		if a, b = e.operand(a), e.operand(b); !a.isNumber() || !b.isNumber() {
			return e.wrong("needs numbers, not %v and %v", a.kind, b.kind)
		}
		return e.calculate(op, a, b)
	}
}

var sum, quotient = arithmetic('+'), arithmetic('/')

// plus adds numbers, and joins a string with anything.
func plus(e *Evaluator, a, b value) value {
	if a.kind == text || b.kind == text {
		return e.join(a, b)
	}
	return sum(e, a, b)
}

func divideFloats(e *Evaluator, a, b value) value {
	if a.isWhole() && b.isWhole() {
		a = floatOf(a.float())
	}
	return quotient(e, a, b)
}

func ofIntegers(op byte) func(*Evaluator, value, value) value {
	return func(e *Evaluator, a, b value) value {
		if !a.isWhole() || !b.isWhole() {
			return e.wrong("needs integers, not %v and %v", a.kind, b.kind)
		}
		return e.calculate(op, a, b)
	}
}
