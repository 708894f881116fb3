package rulesql

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// A function has signatures, between bars, with a letter for each parameter. A * repeats the letter before it, also no times.
//
//	s a string    t anything, as a string   r a regular expression   v anything
//	n a number    w an integer              i an integer of 64 bits
//	a an array    o an object
//
// The Payload grammar converts arguments to strings and numbers, and rounds numbers down to integers.
type function struct {
	signatures string
	apply      implementation
}

// An implementation gets arguments that fit its signature. They are paid for as if it read each a few times.
type implementation = func(e *Evaluator, a []value) value

// readWork is the price of a byte of an argument.
const readWork = 4

// parameters returns the letters for a number of arguments.
func (f function) parameters(n int) (letters string, ok bool) {
	for signature := range strings.SplitSeq(f.signatures, "|") {
		if fixed := len(signature) - 2; strings.HasSuffix(signature, "*") && n >= fixed {
			return signature[:fixed] + strings.Repeat(signature[fixed:fixed+1], n-fixed), true
		} else if len(signature) == n {
			return signature, true
		}
	}
	return "", false
}

// arity says how many arguments the function takes.
func (f function) arity() string {
	if strings.HasSuffix(f.signatures, "*") {
		return fmt.Sprintf("%d or more arguments", len(f.signatures)-2)
	}
	var counts []string
	for signature := range strings.SplitSeq(f.signatures, "|") {
		counts = append(counts, strconv.Itoa(len(signature)))
	}
	if slices.Equal(counts, []string{"1"}) {
		return "1 argument"
	}
	return strings.Join(counts, " or ") + " arguments"
}

// call parses a function's name and its arguments.
func (p *parser) call() *node {
	t := p.next()
	name := strings.ToLower(t.text)
	p.next()
	if name == "cast" && p.grammar == Payload {
		return p.cast()
	}
	f, known := functions[p.grammar][name]
	if _, inOther := functions[Message+Payload-p.grammar][name]; !known && inOther {
		p.fail(t.at, "the function %.64s is not supported in this grammar, only in the other", t.text)
	} else if !known {
		p.fail(t.at, "the function %.64s is not supported", t.text)
	}
	arguments := p.list(")")
	letters, ok := f.parameters(len(arguments))
	if !ok {
		p.fail(t.at, "%s takes %s, not %d", t.text, f.arity(), len(arguments))
	}
	var compiled *pattern
	for i, letter := range letters {
		switch argument := arguments[i]; {
		case letter == 's' && argument.isStar: // the bytes as they came
			arguments[i] = &node{eval: func(e *Evaluator) value { return textOf(e.payload) }}
		case letter == 'r' && argument.literal.kind == text:
			compiled = p.pattern(t, argument.literal.bytes())
		}
	}
	if (name == "encode" || name == "decode") && known && ok && !strings.EqualFold(string(arguments[1].literal.bytes()), "base64") {
		p.fail(t.at, "%s supports only the scheme 'base64'", t.text)
	}
	at := p.site(t)
	return p.node(func(e *Evaluator) (v value) {
		base, a := e.arguments(arguments)
		if e.site, e.pattern = at, compiled; e.prepare(letters, a) {
			v = f.apply(e, a)
		}
		e.pop(base)
		return v
	})
}

var parameterNames = map[byte]string{
	's': "a string", 'r': "a string", 'n': "a number", 'w': "an integer", 'i': "an integer", 'a': "an array", 'o': "an object",
}

// prepare converts arguments in place and pays for them. It reports whether they fit.
func (e *Evaluator) prepare(letters string, a []value) bool {
	for i, given := range a {
		letter := letters[i]
		if letter == 'v' {
			continue
		}
		if a[i] = e.convert(letter, given); a[i].kind == undefined {
			e.wrong("argument %d must be %s, not %v", i+1, parameterNames[letter], given.kind)
			return false
		}
		if a[i].kind == large {
			e.spend(bigWork)
		}
		if !e.spend(readWork*len(a[i].bytes())) || letter == 'r' && e.pattern == nil && !e.compile(a[i].bytes()) {
			return false
		}
	}
	return e.spend(callWork)
}

// convert returns a value as a parameter wants it, or undefined.
func (e *Evaluator) convert(letter byte, v value) value {
	var fits bool
	switch lenient := e.grammar == Payload; letter {
	case 's', 'r', 't':
		if lenient || letter == 't' {
			v = e.toText(v)
		}
		fits = v.kind == text
	case 'n', 'w', 'i':
		if lenient {
			v = e.toNumber(v)
		}
		if lenient && letter == 'i' && v.isNumber() && v.kind != integer { // a count or an index, for which all large values are alike
			v = integerOf(int64(math.Floor(max(-maxExact, min(v.float(), maxExact)))))
		} else if lenient && letter == 'w' {
			v = e.rounded(v, math.Floor)
		}
		fits = v.kind == integer || v.kind == large && letter != 'i' || v.kind == float && letter == 'n'
	case 'a':
		fits = v.kind == array
	case 'o':
		v = e.inside(v)
		fits = v.kind == dictionary
	}
	if !fits {
		return value{}
	}
	return v
}

// option returns the index of an optional argument among some words, and 0 if the call lacks it.
func (e *Evaluator) option(a []value, i int, words ...string) int {
	if i >= len(a) {
		return 0
	}
	found := slices.IndexFunc(words, a[i].is)
	if found < 0 {
		e.wrong("argument %d must be one of %s", i+1, strings.Join(words, ", "))
	}
	return max(found, 0)
}

// casts are the types of cast.
var casts = map[string]func(*Evaluator, value) value{
	"string": (*Evaluator).toText, "nvarchar": (*Evaluator).toText, "text": (*Evaluator).toText, "ntext": (*Evaluator).toText,
	"varchar": (*Evaluator).toText, "int": castInteger, "integer": castInteger, "double": castFloat, "decimal": castDecimal,
	"bool": castBoolean, "boolean": castBoolean,
}

// cast parses the rest of cast(VALUE AS TYPE).
func (p *parser) cast() *node {
	operand := p.expression()
	p.expect("AS")
	to := casts[strings.ToLower(p.token.text)]
	if to == nil {
		p.unexpected("String, Int, Double, Decimal or Boolean")
	}
	p.next()
	p.expect(")")
	return p.node(func(e *Evaluator) value {
		e.spend(callWork)
		return to(e, operand.eval(e))
	})
}

// castNumber returns a number, also for a string and a Boolean; otherwise undefined.
func castNumber(e *Evaluator, v value) value {
	if v.kind == boolean {
		return integerOf(v.n)
	}
	return e.toNumber(v)
}

func castInteger(e *Evaluator, v value) value { return e.rounded(castNumber(e, v), math.Floor) }

func castFloat(e *Evaluator, v value) value {
	if v = castNumber(e, v); v.kind == undefined {
		return v
	}
	return e.finite(v.float())
}

// castDecimal keeps the digits of an integer that a float cannot hold.
func castDecimal(e *Evaluator, v value) value {
	if v = castNumber(e, v); v.kind == integer && math.Abs(v.float()) < maxExact {
		return floatOf(v.float())
	}
	return v
}

func castBoolean(e *Evaluator, v value) value {
	if v.isNumber() {
		return booleanOf(v.kind == large || v.float() != 0)
	}
	return e.toBoolean(v)
}
