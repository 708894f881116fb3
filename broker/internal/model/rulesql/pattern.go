package rulesql

import (
	"bytes"
	"fmt"
	"regexp"
	"regexp/syntax"
)

// A pattern is a compiled regular expression.
type pattern struct {
	*regexp.Regexp
	// byteWork is the most that a search does for one byte of its text.
	byteWork int
}

const (
	// instructionWork is the price of compiling one instruction.
	instructionWork = 256
	// workPerPatternByte converts the price of compiling a regular expression to its memory.
	workPerPatternByte = 4
)

// parseWork returns the price of parsing a regular expression. Classes of Unicode are long, and ranges without regard to case are
// expanded character by character.
func parseWork(source []byte) int {
	const byteWork, classWork, foldedRangeWork = 256, 64 << 10, 1 << 20
	work := byteWork*len(source) + classWork*(bytes.Count(source, []byte(`\p`))+bytes.Count(source, []byte(`\P`)))
	if bytes.Contains(source, []byte("(?")) && bytes.Contains(source, []byte("i")) && wideCharacter.Match(source) {
		work += foldedRangeWork * bytes.Count(source, []byte("-"))
	}
	return work
}

var wideCharacter = regexp.MustCompile(`\\x\{|[^\x00-\x7f]`)

// sizeOf estimates the instructions of an expression without expanding its repetitions.
func sizeOf(re *syntax.Regexp) int {
	size := 1
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	}
	for _, sub := range re.Sub {
		size += sizeOf(sub)
	}
	if re.Op == syntax.OpRepeat {
		size *= max(re.Min, re.Max, 1)
	}
	return size
}

// compile compiles a regular expression, for as long as pay agrees.
func compile(source []byte, pay func(work int) bool) (*pattern, error) {
	if len(source) > MaxPatternBytes {
		return nil, fmt.Errorf("the regular expression has more than %d bytes", MaxPatternBytes)
	}
	if !pay(parseWork(source)) {
		return nil, errCostlyPatterns
	}
	tree, err := syntax.Parse(string(source), syntax.Perl)
	if err != nil {
		return nil, err
	}
	size := sizeOf(tree)
	if size > MaxPatternSize {
		return nil, fmt.Errorf("the regular expression has more than %d instructions", MaxPatternSize)
	}
	if !pay(size * instructionWork) {
		return nil, errCostlyPatterns
	}
	re, err := regexp.Compile(string(source))
	return &pattern{re, (size + 2) * (2 + tree.MaxCap()/4)}, err
}

var errCostlyPatterns = fmt.Errorf("the regular expressions need more than %d units of work to compile", MaxWork)

// pattern compiles a literal argument of a call.
func (p *parser) pattern(call token, source []byte) *pattern {
	compiled, err := compile(source, func(work int) bool {
		p.patternWork += work
		return p.patternWork <= MaxWork
	})
	if err != nil {
		p.fail(call.at, "%s: %v", call.text, err)
	}
	return compiled
}

// compile compiles an argument that is no literal, and reports whether it is valid.
func (e *Evaluator) compile(source []byte) bool {
	var err error
	if e.pattern, err = compile(source, e.spend); err != nil {
		e.wrong("%.200v", err)
	}
	return err == nil
}

// searchWork returns the most that one search in a text does.
func (e *Evaluator) searchWork(b []byte) int {
	return int(min(int64(e.pattern.byteWork)*int64(len(b)+1), MaxWork+1))
}

func matches(e *Evaluator, a []value) value {
	return booleanOf(e.spend(e.searchWork(a[0].bytes())) && e.pattern.Match(a[0].bytes()))
}

func firstMatch(e *Evaluator, a []value) value {
	if !e.spend(e.searchWork(a[0].bytes())) {
		return value{}
	}
	return textOf(e.pattern.Find(a[0].bytes()))
}

func groups(e *Evaluator, a []value) value {
	if !e.spend(e.searchWork(a[0].bytes())) {
		return value{}
	}
	out := e.begin('[')
	for i, group := range e.pattern.FindSubmatch(a[0].bytes()) {
		if i > 0 {
			out = e.add(out, textOf(group))
		}
	}
	return e.end(out)
}

// replaceMatches pays for a search of the whole text for each match, because each search may read to the end.
func replaceMatches(e *Evaluator, a []value) value {
	b, replacement := a[0].bytes(), a[2].bytes()
	work := e.searchWork(b) + len(replacement)
	if !e.spend(work) {
		return value{}
	}
	found := e.pattern.FindAllSubmatchIndex(b, e.work/work+1)
	if !e.spend(work * len(found)) {
		return value{}
	}
	out, done := e.open(), 0
	for _, match := range found {
		out, done = e.expand(e.extend(out, b[done:match[0]]), replacement, b, match), match[1]
	}
	return textOf(e.close(e.extend(out, b[done:])))
}

// expand appends a replacement. Groups are \1 and & in the Message grammar, and $1 and $0 in the other; a backslash escapes.
func (e *Evaluator) expand(out, replacement, b []byte, match []int) []byte {
	mark := [...]byte{Message: '\\', Payload: '$'}[e.grammar]
	for i := 0; i < len(replacement) && e.fits(len(out)); i++ {
		group, more := 0, i+1 < len(replacement)
		switch c := replacement[i]; {
		case c == mark && more && isDigit(replacement[i+1]):
			i++
			group = int(replacement[i] - '0')
		case c == '\\' && more:
			i++
			fallthrough
		case c != '&' || e.grammar != Message:
			out = append(out, replacement[i])
			continue
		}
		if 2*group < len(match) && match[2*group] >= 0 {
			out = e.extend(out, b[match[2*group]:match[2*group+1]])
		}
	}
	return out
}
