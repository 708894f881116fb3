package definitions

import (
	"fmt"
	"maps"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/pattern"
)

// excluding is an expression that matches every name but those with certain beginnings or endings. RabbitMQ's manual and its users write
// ^(?!amq\.).* to leave out the broker's own queues. RE2 has no lookahead.
var excluding = regexp.MustCompile(`^\^\(\?!(.+)\)(|\.\*|\.\+)\$?$`)

// withoutLookahead returns an expression of RE2 that matches the same names; ok is false for other expressions.
func withoutLookahead(expression string) (same string, ok bool) {
	if len(expression) > pattern.MaxLength {
		return "", false
	}
	m := excluding.FindStringSubmatch(expression)
	if m == nil || m[2] == "" && strings.HasSuffix(expression, "$") {
		return "", false
	}
	tree, err := syntax.Parse(m[1], syntax.Perl)
	if err != nil {
		return "", false
	}
	if endings, ok := endingsOf(tree); ok {
		// PCRE's $ also matches before a final line break, with which a name must not evade the exclusion.
		rest := others(append(endings, []rune{'\n'}), m[2] != ".+", backward)
		return "(?:" + rest + ")$", rest != ""
	}
	words, ok := wordsOf(tree)
	if !ok {
		return "", false
	}
	rest := others(words, m[2] != ".+", forward)
	return "^(?:" + rest + ")", rest != ""
}

// Expression returns a regular expression of RabbitMQ without its lookahead; unchanged if it has none that can be translated.
func Expression(e string) string {
	if same, ok := withoutLookahead(e); ok {
		return same
	}
	return e
}

// endingsOf returns the reversed endings that an expression such as .*\.(dlq|retry)$ stands for; ok is false for other expressions.
func endingsOf(e *syntax.Regexp) (endings [][]rune, ok bool) {
	if e.Op == syntax.OpCapture || e.Op == syntax.OpAlternate {
		for _, sub := range e.Sub {
			more, ok := endingsOf(sub)
			if endings = append(endings, more...); !ok || len(endings) > maxWords {
				return nil, false
			}
		}
		return endings, true
	}
	if e.Op != syntax.OpConcat || !isAnyText(e.Sub[0]) {
		return nil, false
	}
	words, ok := combinations(e.Sub[1:])
	for _, w := range words {
		if len(w) == 0 || slices.Index(w, endOfName) != len(w)-1 {
			return nil, false
		}
		slices.Reverse(w)
		endings = append(endings, w[1:])
	}
	return endings, ok
}

// isAnyText reports whether an expression is .*.
func isAnyText(e *syntax.Regexp) bool {
	return e.Op == syntax.OpStar && e.Sub[0].Op == syntax.OpAnyCharNotNL
}

// endOfName stands for the end of a name in a word.
const endOfName = rune(-1)

// maxWords bounds how many words an expression may stand for.
const maxWords = 256

// wordsOf returns the beginnings that an expression stands for; ok is false if it is not just a choice of some.
func wordsOf(e *syntax.Regexp) (words [][]rune, ok bool) {
	switch e.Op {
	case syntax.OpLiteral:
		return [][]rune{e.Rune}, e.Flags&syntax.FoldCase == 0
	case syntax.OpEndText:
		return [][]rune{{endOfName}}, true
	case syntax.OpCharClass:
		for i := 0; i < len(e.Rune); i += 2 {
			for r := e.Rune[i]; r <= e.Rune[i+1]; r++ {
				if words = append(words, []rune{r}); len(words) > maxWords {
					return nil, false
				}
			}
		}
		return words, true
	case syntax.OpCapture, syntax.OpAlternate:
		for _, sub := range e.Sub {
			more, ok := wordsOf(sub)
			if words = append(words, more...); !ok || len(words) > maxWords {
				return nil, false
			}
		}
		return words, true
	case syntax.OpConcat:
		return combinations(e.Sub)
	}
	return nil, false
}

// combinations returns the beginnings that a sequence of expressions matches. The rest does not count if it may be
// anything.
func combinations(row []*syntax.Regexp) (words [][]rune, ok bool) {
	if isAnyText(row[len(row)-1]) {
		row = row[:len(row)-1]
	}
	words = [][]rune{nil}
	for _, e := range row {
		next, ok := wordsOf(e)
		if !ok || len(words)*len(next) > maxWords {
			return nil, false
		}
		var longer [][]rune
		for _, w := range words {
			for _, n := range next {
				longer = append(longer, slices.Concat(w, n))
			}
		}
		words = longer
	}
	return words, true
}

// classEscaper completes regexp.QuoteMeta for a character in a class.
var classEscaper = strings.NewReplacer("-", `\-`, "\n", `\n`)

// A direction is the order in which an expression looks at the characters of a name.
type direction struct {
	end  string // matches where no character is left
	step string // the format of a character and the expression of the remaining ones
}

var (
	forward  = direction{"$", "%[1]s(?:%[2]s)"}
	backward = direction{"^", "(?:%[2]s)%[1]s"}
)

// others returns an expression of the texts that, read in a direction, begin with none of the words; empty if there are none.
// Without mayEnd, the empty text is not among them.
func others(words [][]rune, mayEnd bool, d direction) string {
	next := make(map[rune][][]rune)
	for _, w := range words {
		if len(w) == 0 {
			return ""
		}
		next[w[0]] = append(next[w[0]], w[1:])
	}
	var choices []string
	if _, excluded := next[endOfName]; mayEnd && !excluded {
		choices = append(choices, d.end)
	}
	delete(next, endOfName)
	if len(next) == 0 {
		return strings.Join(append(choices, "(?s:.)"), "|")
	}
	var class string
	for _, r := range slices.Sorted(maps.Keys(next)) {
		literal := classEscaper.Replace(regexp.QuoteMeta(string(r)))
		class += literal
		if rest := others(next[r], true, d); rest != "" {
			choices = append(choices, fmt.Sprintf(d.step, literal, rest))
		}
	}
	return strings.Join(append(choices, "[^"+class+"]"), "|")
}
