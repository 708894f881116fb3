package activemq

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
)

// A pattern matches the names of destinations, which are words between dots.
type pattern struct {
	words  []string // each is literal, or anyWord
	isOpen bool     // any number of words may follow, also none
}

// anyWord matches one word. No literal word has a dot.
const anyWord = "."

var everything = pattern{isOpen: true}

func literal(name string) pattern { return pattern{words: strings.Split(name, ".")} }

// parsePattern reads a pattern with the wildcards for one word and for the rest. If it has no exact form, the result matches more names.
func parsePattern(text, one, rest string) (p pattern, isExact bool) {
	words := strings.Split(text, ".")
	isExact = true
	for n, word := range words {
		switch {
		case strings.Contains(word, rest), hasPlaceholder(word):
			p.isOpen = true
			return p, isExact && word == rest && n == len(words)-1
		case strings.Contains(word, one):
			isExact = isExact && word == one
			word = anyWord
		}
		p.words = append(p.words, word)
	}
	return p, isExact
}

func (p pattern) isLiteral() bool { return !p.isOpen && !slices.Contains(p.words, anyWord) }

// covers reports whether p matches every name that o matches.
func (p pattern) covers(o pattern) bool {
	if len(o.words) < len(p.words) || !p.isOpen && (o.isOpen || len(o.words) > len(p.words)) {
		return false
	}
	return slices.EqualFunc(p.words, o.words[:len(p.words)], func(own, other string) bool { return own == anyWord || own == other })
}

// overlaps reports whether both patterns match some name.
func (p pattern) overlaps(o pattern) bool {
	if len(p.words) > len(o.words) {
		p, o = o, p
	}
	agree := func(a, b string) bool { return a == anyWord || b == anyWord || a == b }
	return (p.isOpen || len(p.words) == len(o.words)) && slices.EqualFunc(p.words, o.words[:len(p.words)], agree)
}

// meet returns the pattern of the names that two overlapping patterns both match.
func (p pattern) meet(o pattern) pattern {
	if len(p.words) < len(o.words) {
		p, o = o, p
	}
	both := pattern{slices.Clone(p.words), p.isOpen && o.isOpen}
	for n, word := range o.words {
		if word != anyWord {
			both.words[n] = word
		}
	}
	return both
}

// key returns the pattern as the key of a binding.
func (p pattern) key() string {
	words := slices.Clone(p.words)
	for n, word := range words {
		if word == anyWord {
			words[n] = "*"
		}
	}
	if p.isOpen {
		words = append(words, "#")
	}
	return strings.Join(words, ".")
}

// specialInFilter matches what the filter of a role does not take literally.
var specialInFilter = regexp.MustCompile(`[+#*]|%[uc]|\{certificate`)

// filter returns the pattern as the filter of a role. If it has no exact form, the result matches more topics.
func (p pattern) filter() (filter string, isExact bool) {
	var levels []string
	isExact = true
	for _, word := range p.words {
		if word == anyWord || specialInFilter.MatchString(word) {
			isExact = isExact && word == anyWord
			word = "+"
		}
		levels = append(levels, topic.Swap(word))
	}
	if p.isOpen {
		levels = append(levels, "#")
	}
	return strings.Join(levels, "/"), isExact
}

// A rule allows or denies names. In a list, the first rule that matches a name decides, and a name without a rule is denied.
type rule struct {
	pattern
	allows bool
}

// maxSteps bounds the work for one list of rules, which can grow exponentially with their wildcards.
const maxSteps = 1 << 22

// expressions returns regular expressions, without anchors, that together match the names which the rules allow and which begin with none
// of the prefixes. A prefix has a dot only at its end. It returns false if the rules are too intricate.
//
// RE2 cannot say "but not", so the exceptions are spelled out. The first word of a name is either a literal of some rule, or any other
// word. Each case leaves a shorter list of rules for the rest of the name.
func expressions(rules []rule, prefixes []string) ([]string, bool) {
	steps := 0
	found := expressionsOf(rules, prefixes, &steps)
	return found, steps <= maxSteps
}

func expressionsOf(rules []rule, prefixes []string, steps *int) (found []string) {
	if len(rules) > 0 && len(rules[0].words) == 0 && rules[0].isOpen && rules[0].allows && len(prefixes) == 0 {
		return []string{".+"}
	}
	literals := make(map[string]bool)
	for _, r := range rules {
		if len(r.words) > 0 && r.words[0] != anyWord {
			literals[r.words[0]] = true
		}
	}
	others, excluded := endings(rules, anyWord, steps), slices.Clone(prefixes)
	for _, word := range slices.Sorted(maps.Keys(literals)) {
		own := endings(rules, word, steps)
		if slices.Equal(own, others) || slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(word+".", p) }) {
			continue
		}
		excluded = append(excluded, word+".")
		for _, ending := range own {
			found = append(found, regexp.QuoteMeta(word)+ending)
		}
	}
	for _, ending := range others {
		found = append(found, wordExcept(excluded)+ending)
	}
	return found
}

// endings returns the expressions for what may follow a first word.
func endings(rules []rule, word string, steps *int) (found []string) {
	if *steps += len(rules); *steps > maxSteps {
		return nil
	}
	var rest []rule
	for _, r := range rules {
		if len(r.words) > 0 && (r.words[0] == word || r.words[0] == anyWord) {
			r.words = r.words[1:]
		} else if len(r.words) > 0 || !r.isOpen {
			continue
		}
		if rest = append(rest, r); len(r.words) == 0 && r.isOpen {
			break
		}
	}
	if !slices.ContainsFunc(rest, func(r rule) bool { return r.allows }) {
		return nil
	}
	last := slices.IndexFunc(rest, func(r rule) bool { return len(r.words) == 0 })
	mayEnd := last >= 0 && rest[last].allows
	if end := rest[len(rest)-1]; len(end.words) == 0 && end.isOpen && !slices.ContainsFunc(rest, func(r rule) bool { return !r.allows }) {
		return []string{`(\..+)?`}
	}
	if mayEnd {
		found = append(found, "")
	}
	for _, e := range expressionsOf(rest, nil, steps) {
		found = append(found, `\.`+e)
	}
	if len(found) == 2 && mayEnd {
		return []string{"(" + found[1] + ")?"}
	}
	return found
}

// wordExcept returns an expression for a word that begins with none of the prefixes. A prefix that ends with a dot is a whole word.
func wordExcept(prefixes []string) string {
	next := make(map[rune][]string)
	for _, prefix := range prefixes {
		if first := []rune(prefix)[0]; first != '.' {
			next[first] = append(next[first], prefix[len(string(first)):])
		}
	}
	if len(next) == 0 {
		return "[^.]+"
	}
	class, branches := "", ""
	for _, first := range slices.Sorted(maps.Keys(next)) {
		quoted := regexp.QuoteMeta(string(first))
		class += strings.ReplaceAll(quoted, "-", `\-`)
		if slices.Contains(next[first], "") {
			continue
		}
		if branches += "|" + quoted + wordExcept(next[first]); !slices.Contains(next[first], ".") {
			branches += "?"
		}
	}
	return "([^." + class + "][^.]*" + branches + ")"
}

// anchored returns one expression for whole names; empty, which matches nothing, for no alternatives.
func anchored(alternatives []string) string {
	if len(alternatives) == 0 {
		return ""
	}
	return "^(" + strings.Join(alternatives, "|") + ")$"
}
