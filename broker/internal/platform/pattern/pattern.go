// Package pattern compiles the regular expressions that clients supply in policies, permissions and filters of lists. No other
// package does. A short expression can stand for a huge program, so its size is computed from its syntax before it is compiled.
package pattern

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

const (
	// MaxLength is how long an expression may be, in bytes.
	MaxLength = 4096
	// maxSize is how much memory a compiled expression may need, in bytes.
	maxSize = 4 << 20
)

// A Pattern is a compiled regular expression in RE2 syntax. It is safe for concurrent use.
type Pattern struct {
	program *regexp.Regexp
	prefix  string // with which every match begins the name
	part    string // that every match contains
	size    int64
}

// Check returns the error of Compile, without compiling.
func Check(text string) error {
	_, err := parse(text)
	return err
}

// Compile compiles an expression, unless it is too long or its program too large.
func Compile(text string) (*Pattern, error) {
	tree, err := parse(text)
	if err != nil {
		return nil, err
	}
	return compile(text, tree), nil
}

// CompileExpanded is Compile for an expression of any length: names have replaced its placeholders.
func CompileExpanded(text string) (*Pattern, error) {
	tree, err := parseBounded(text)
	if err != nil {
		return nil, err
	}
	return compile(text, tree), nil
}

// Stored compiles an expression of the catalogue. It has no limit, since the version that has stored it may have had none.
func Stored(text string) *Pattern { return compile(text, parseStored(text)) }

// SizeOf returns the Size that an expression of the catalogue has when it is compiled.
func SizeOf(text string) int64 { return programOf(parseStored(text)).size() }

// Match reports whether the pattern matches a name or a part of it.
func (p *Pattern) Match(name string) bool {
	return strings.HasPrefix(name, p.prefix) && strings.Contains(name, p.part) && p.program.MatchString(name)
}

// Prefix returns a text with which all matching names begin. It may be empty.
func (p *Pattern) Prefix() string { return p.prefix }

// Part returns a text that all matching names contain. It may be empty.
func (p *Pattern) Part() string { return p.part }

// Size returns an upper estimate of the pattern's memory, in bytes.
func (p *Pattern) Size() int64 { return p.size }

// lookaround matches the beginning of a lookahead or lookbehind of PCRE.
var lookaround = regexp.MustCompile(`\(\?<?[!=]`)

func parse(text string) (*syntax.Regexp, error) {
	if len(text) > MaxLength {
		return nil, fmt.Errorf("is %d bytes long, the maximum is %d", len(text), MaxLength)
	}
	return parseBounded(text)
}

func parseBounded(text string) (*syntax.Regexp, error) {
	tree, err := syntax.Parse(text, syntax.Perl)
	switch {
	case err != nil && lookaround.MatchString(text):
		return nil, fmt.Errorf("%q is not a regular expression (RE2 syntax), which has no lookahead or lookbehind: "+
			"list the names that match, as in ^(orders|billing), or give a policy's exceptions a policy of higher priority", text)
	case err != nil:
		return nil, fmt.Errorf("%q is not a regular expression (RE2 syntax): %w", text, err)
	}
	if size := programOf(tree).size(); size > maxSize {
		return nil, fmt.Errorf("needs %d KiB when it is compiled, the maximum is %d: write * or + in place of counts such as {1000}, and fewer groups", size>>10, maxSize>>10)
	}
	return tree, nil
}

func parseStored(text string) *syntax.Regexp {
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		panic(fmt.Sprintf("catalogue contains an invalid expression: %v", err))
	}
	return tree
}

// compile cannot fail: package regexp refuses only what does not parse.
func compile(text string, tree *syntax.Regexp) *Pattern {
	parts := programOf(tree)
	p := &Pattern{part: requiredText(tree), size: parts.size()}
	if parts.onePassBytes() > maxOnePassBytes {
		// Only a program that begins with ^ gets the one-pass form. The group can exceed the parser's limit of depth.
		p.program, _ = regexp.Compile("()" + text)
	}
	if p.program == nil {
		p.program = regexp.MustCompile(text)
	}
	if tree.Op == syntax.OpConcat && tree.Sub[0].Op == syntax.OpBeginText {
		p.prefix = leadingText(tree.Sub[1])
	}
	return p
}

// leadingText returns a text with which every match of an expression begins.
func leadingText(e *syntax.Regexp) string {
	if e.Op == syntax.OpConcat || e.Op == syntax.OpCapture {
		return leadingText(e.Sub[0])
	}
	return literal(e)
}

// requiredText returns the longest literal that every match of an expression contains.
func requiredText(e *syntax.Regexp) (longest string) {
	if e.Op != syntax.OpConcat && e.Op != syntax.OpCapture && e.Op != syntax.OpPlus {
		return literal(e)
	}
	for _, sub := range e.Sub {
		if text := requiredText(sub); len(text) > len(longest) {
			longest = text
		}
	}
	return longest
}

// literal returns the only text that an expression matches; empty if there are others.
func literal(e *syntax.Regexp) string {
	if e.Op != syntax.OpLiteral || e.Flags&syntax.FoldCase != 0 {
		return ""
	}
	text := string(e.Rune)
	if strings.ContainsRune(text, utf8.RuneError) { // it also matches every byte that is not UTF-8
		return ""
	}
	return text
}
