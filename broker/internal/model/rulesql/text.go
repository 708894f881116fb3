package rulesql

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"unicode"
	"unicode/utf8"
)

// maxBlanks bounds lpad and rpad, as their manual does.
const maxBlanks = 1000

var blank = []byte(" ")

func byteCount(b []byte) int { return len(b) }

func measure(size func([]byte) int) function {
	return function{"s", func(_ *Evaluator, a []value) value { return countOf(size(a[0].bytes())) }}
}

func mapping(change func(rune) rune) function {
	return function{"s", func(e *Evaluator, a []value) value {
		out := e.open()
		for _, r := range string(a[0].bytes()) {
			out = utf8.AppendRune(out, change(r))
		}
		return textOf(e.close(out))
	}}
}

func trimming(trim func([]byte, func(rune) bool) []byte) function {
	return function{"s", func(_ *Evaluator, a []value) value { return textOf(trim(a[0].bytes(), unicode.IsSpace)) }}
}

// extend appends bytes if they may still be made.
func (e *Evaluator) extend(out, b []byte) []byte {
	if !e.fits(len(out) + len(b)) {
		return out
	}
	return append(out, b...)
}

// join returns values as one string.
func (e *Evaluator) join(values ...value) value {
	for i, v := range values {
		if values[i] = e.toText(v); values[i].kind == undefined {
			return value{}
		}
	}
	out := e.open()
	for _, v := range values {
		out = e.extend(out, v.bytes())
	}
	return textOf(e.close(out))
}

func concatenate(e *Evaluator, a []value) value { return e.join(a...) }

// concatenateAny makes one array if an argument is an array, and otherwise one string.
func concatenateAny(e *Evaluator, a []value) value {
	if len(a) == 0 {
		return value{}
	}
	if !slices.ContainsFunc(a, func(v value) bool { return v.kind == array }) {
		return e.join(a...)
	}
	out := e.begin('[')
	for _, v := range a {
		if v.kind != array {
			out = e.add(out, v)
		}
		for element := range e.elements(v) {
			out = e.add(out, element)
		}
	}
	return e.end(out)
}

func joinToString(e *Evaluator, a []value) value {
	separator, base := textOf([]byte(", ")), len(e.stack)
	if len(a) == 2 {
		separator = a[0]
	}
	for v := range e.elements(a[len(a)-1]) {
		if len(e.stack) > base {
			e.push(separator)
		}
		e.push(v)
	}
	return e.join(e.stack[base:]...)
}

func firstCode(e *Evaluator, a []value) value {
	if len(a[0].bytes()) == 0 {
		return e.wrong("the string is empty")
	}
	return integerOf(int64(a[0].bytes()[0]))
}

func character(e *Evaluator, a []value) value {
	if a[0].n < 0 || a[0].n > unicode.MaxASCII {
		return value{}
	}
	return textOf(e.close(append(e.open(), byte(a[0].n))))
}

func reverse(e *Evaluator, a []value) value {
	out := e.open()
	for b := a[0].bytes(); len(b) > 0; {
		_, size := utf8.DecodeLastRune(b)
		out, b = append(out, b[len(b)-size:]...), b[:len(b)-size]
	}
	return textOf(e.close(out))
}

// skip returns the index behind n characters, or behind all.
func skip(b []byte, n int64) (i int) {
	for ; n > 0 && i < len(b); n-- {
		_, size := utf8.DecodeRune(b[i:])
		i += size
	}
	return i
}

// characters returns at most n characters from an index that counts from 0.
func characters(b []byte, from, n int64) value {
	b = b[skip(b, from):]
	return textOf(b[:skip(b, n)])
}

// substr takes a start and a length.
func substr(e *Evaluator, a []value) value {
	n := int64(math.MaxInt64)
	if len(a) == 3 {
		n = a[2].n
	}
	if a[1].n < 0 || n < 0 {
		return e.wrong("the start and the length must not be negative")
	}
	return characters(a[0].bytes(), a[1].n, n)
}

// substring takes a start and an end.
func substring(_ *Evaluator, a []value) value {
	from, to := max(a[1].n, 0), int64(math.MaxInt64)
	if len(a) == 3 {
		to = max(a[2].n, 0)
	}
	return characters(a[0].bytes(), from, to-from)
}

// search returns the index of the first or the last occurrence of a part, or -1.
func (e *Evaluator) search(b, part []byte, last bool) int {
	const alwaysLinear = 32 // bytes; the search for longer parts trusts a hash that a publisher can defeat
	index := bytes.Index
	if last {
		index = bytes.LastIndex
	}
	if len(part) > alwaysLinear && !e.spend(len(b)*(len(part)/alwaysLinear)) {
		return -1
	}
	return index(b, part)
}

func indexOf(e *Evaluator, a []value) value {
	i := e.search(a[0].bytes(), a[1].bytes(), false)
	if i < 0 {
		return countOf(-1)
	}
	return countOf(utf8.RuneCount(a[0].bytes()[:i]))
}

func find(e *Evaluator, a []value) value {
	if i := e.search(a[0].bytes(), a[1].bytes(), e.option(a, 2, "leading", "trailing") == 1); i >= 0 {
		return textOf(a[0].bytes()[i:])
	}
	return textOf(nil)
}

// The occurrences of a separator that count.
const (
	everywhere = iota
	leading
	trailing
)

// pieces calls a function with the text around the separators. The empty separator occurs nowhere.
func (e *Evaluator) pieces(b, separator []byte, where int, visit func(piece []byte, last bool)) {
	for more := len(separator) > 0; more && e.spend(stepWork); more = where == everywhere {
		i := e.search(b, separator, where == trailing)
		if i < 0 {
			break
		}
		visit(b[:i], false)
		b = b[i+len(separator):]
	}
	visit(b, true)
}

func replace(e *Evaluator, a []value) value {
	where := e.option(a, 3, "all", "leading", "trailing")
	out := e.open()
	e.pieces(a[0].bytes(), a[1].bytes(), where, func(piece []byte, last bool) {
		if out = e.extend(out, piece); !last {
			out = e.extend(out, a[2].bytes())
		}
	})
	return textOf(e.close(out))
}

func split(e *Evaluator, a []value) value {
	option := e.option(a, 2, "all", "leading", "trailing", "notrim", "leading_notrim", "trailing_notrim")
	out := e.begin('[')
	e.pieces(a[0].bytes(), a[1].bytes(), option%3, func(piece []byte, _ bool) {
		if len(piece) > 0 || option >= 3 {
			out = e.add(out, textOf(piece))
		}
	})
	return e.end(out)
}

func tokens(e *Evaluator, a []value) value {
	lines := len(a) == 3 && e.option(a, 2, "nocrlf") == 0
	if !e.spend(len(a[0].bytes()) * (readWork + len(a[1].bytes())/stepWork)) {
		return value{}
	}
	out := e.begin('[')
	separates := func(r rune) bool { return bytes.ContainsRune(a[1].bytes(), r) || lines && (r == '\r' || r == '\n') }
	for piece := range bytes.FieldsFuncSeq(a[0].bytes(), separates) {
		out = e.add(out, textOf(piece))
	}
	return e.end(out)
}

// padded repeats a filler before and behind a text.
func (e *Evaluator) padded(b, filler []byte, before, behind int64) value {
	out := e.open()
	repeat := func(n int64) {
		for ; n > 0 && len(filler) > 0 && e.spend(readWork); n-- {
			out = e.extend(out, filler)
		}
	}
	repeat(before)
	out = e.extend(out, b)
	repeat(behind)
	return textOf(e.close(out))
}

func pad(e *Evaluator, a []value) value {
	filler, missing := blank, max(a[1].n, 0)-int64(utf8.RuneCount(a[0].bytes()))
	if len(a) == 4 {
		filler = a[3].bytes()
	}
	before := [...]int64{0, missing, missing / 2}[e.option(a, 2, "trailing", "leading", "both")]
	return e.padded(a[0].bytes(), filler, before, missing-before)
}

var cEscapes = [256]byte{
	'n': '\n', 't': '\t', 'r': '\r', 'b': '\b', 'f': '\f', 'v': '\v', 'a': '\a', '\'': '\'', '"': '"', '?': '?', '\\': '\\',
}

// unescape reads the escapes of C.
func unescape(e *Evaluator, a []value) value {
	out := e.open()
	for b := a[0].bytes(); len(b) > 0; {
		switch {
		case b[0] != '\\':
			out, b = append(out, b[0]), b[1:]
		case len(b) > 1 && cEscapes[b[1]] != 0:
			out, b = append(out, cEscapes[b[1]]), b[2:]
		case len(b) > 1 && b[1] == 'x':
			rest := bytes.TrimLeft(b[2:], "0123456789abcdefABCDEF")
			code, err := strconv.ParseInt(string(b[2:len(b)-len(rest)]), 16, 32)
			if err != nil || !utf8.ValidRune(rune(code)) {
				return e.wrong(`\x needs the code of a character`)
			}
			out, b = utf8.AppendRune(out, rune(code)), rest
		default:
			return e.wrong("the string has an unknown escape")
		}
	}
	return textOf(e.close(out))
}

// sprintf knows the plain control sequences of Erlang's formats, and a precision for floats.
func sprintf(e *Evaluator, a []value) value {
	format, arguments, base := a[0].bytes(), a[1:], len(e.stack)
	for e.err == nil {
		literal, rest, found := bytes.Cut(format, []byte("~"))
		if e.push(textOf(literal)); !found {
			break
		}
		decimals := 6
		if end := endOfDigits(rest, 1); 1 < end && end <= 3 && end < len(rest) && rest[0] == '.' && rest[end] == 'f' {
			decimals, rest = int(e.number(rest[1:end]).n), rest[end:]
		}
		if rest = bytes.TrimPrefix(rest, []byte("t")); len(rest) == 0 {
			return e.wrong("the format ends within a control sequence")
		}
		switch format = rest[1:]; {
		case rest[0] == '~':
			e.push(textOf(rest[:1]))
		case rest[0] == 'n':
			e.push(stringOf("\n"))
		case len(arguments) == 0:
			return e.wrong("the format needs more arguments")
		default:
			e.push(e.formatted(rest[0], decimals, arguments[0]))
			arguments = arguments[1:]
		}
	}
	if len(arguments) > 0 {
		return e.wrong("the format needs fewer arguments")
	}
	return e.join(e.stack[base:]...)
}

func (e *Evaluator) formatted(control byte, decimals int, v value) value {
	switch {
	case control == 'f' && v.isNumber():
		return textOf(e.close(strconv.AppendFloat(e.open(), v.float(), 'f', decimals, 64)))
	case (control == 'p' || control == 'w') && v.kind == float:
		return textOf(e.json(v))
	case control == 's', control == 'p', control == 'w', control|0x20 == 'b' && v.isWhole():
		return v
	}
	return e.wrong("cannot write %v with the control sequence %q; there are ~s, ~p, ~w, ~b, ~f, ~.2f, ~n and ~~", v.kind, control)
}
