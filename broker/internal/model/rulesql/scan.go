package rulesql

import (
	"encoding/hex"
	"unicode/utf16"
	"unicode/utf8"
)

// A scanner checks JSON (RFC 8259), removes its white space and notes where the members of the outermost object are, in one pass and
// without allocation. The standard library needs several times as long for the check alone: see BenchmarkScan.
//
// Its methods take an index into src and return the index behind what they have read, or bad.
type scanner struct {
	src []byte
	// out is src[:copied] without white space. Compact JSON is never copied.
	out    []byte
	copied int
	// index has all members of the outermost object, unless partial is set.
	index   []span
	partial bool
	escaped bool // the last string had an escape
	tooDeep bool
}

// A span is a member in the compact text: its name with the quotes is [start:colon], and its value [colon+1:end].
type span struct{ start, colon, end int }

const (
	bad        = -1
	maxIndexed = 128
)

func isSpace(c byte) bool { return c == ' ' || c == '\n' || c == '\t' || c == '\r' }

// document returns the compact form of src; nil if it is not JSON.
func (s *scanner) document() []byte {
	for len(s.src) > 0 && isSpace(s.src[0]) {
		s.src = s.src[1:]
	}
	for len(s.src) > 0 && isSpace(s.src[len(s.src)-1]) {
		s.src = s.src[:len(s.src)-1]
	}
	switch {
	case s.value(0, 0) != len(s.src):
		return nil
	case s.copied == 0:
		return s.src
	}
	s.out = append(s.out, s.src[s.copied:]...)
	return s.out
}

// at returns a byte, and 0 at the end.
func (s *scanner) at(i int) byte {
	if uint(i) < uint(len(s.src)) {
		return s.src[i]
	}
	return 0
}

// place returns where a byte will be in the compact text.
func (s *scanner) place(i int) int { return len(s.out) + i - s.copied }

func (s *scanner) space(i int) int {
	if i < len(s.src) && s.src[i] <= ' ' {
		return s.dropSpace(i)
	}
	return i
}

func (s *scanner) dropSpace(i int) int {
	s.out = append(s.out, s.src[s.copied:i]...)
	for isSpace(s.at(i)) {
		i++
	}
	s.copied = i
	return i
}

func (s *scanner) value(i, depth int) int {
	switch c := s.at(i); c {
	case '"':
		return s.text(i)
	case '{', '[':
		return s.container(i, depth+1, c+2) // } and ]
	case 't':
		return s.word(i, "true")
	case 'f':
		return s.word(i, "false")
	case 'n':
		return s.word(i, "null")
	case '-':
		i++
	}
	if end := endOfNumber(s.src, i); end > i && (s.src[i] != '0' || !isDigit(s.at(i+1))) {
		return end
	}
	return bad
}

func (s *scanner) word(i int, word string) int {
	if end := i + len(word); end <= len(s.src) && string(s.src[i:end]) == word {
		return end
	}
	return bad
}

func (s *scanner) container(i, depth int, closing byte) int {
	if s.tooDeep = depth > MaxJSONDepth; s.tooDeep {
		return bad
	}
	if i = s.space(i + 1); s.at(i) == closing {
		return i + 1
	}
	for {
		if closing == '}' {
			i = s.member(i, depth)
		} else {
			i = s.value(i, depth)
		}
		if i == bad {
			return bad
		}
		switch i = s.space(i); s.at(i) {
		case closing:
			return i + 1
		case ',':
			i = s.space(i + 1)
		default:
			return bad
		}
	}
}

func (s *scanner) member(i, depth int) int {
	if s.at(i) != '"' {
		return bad
	}
	start := s.place(i)
	if i = s.text(i); i == bad {
		return bad
	}
	colon, escaped := s.place(i), s.escaped
	if i = s.space(i); s.at(i) != ':' {
		return bad
	}
	if i = s.value(s.space(i+1), depth); depth == 1 {
		if s.partial = s.partial || escaped || len(s.index) == maxIndexed; !s.partial {
			s.index = append(s.index, span{start, colon, s.place(i)})
		}
	}
	return i
}

// plain has the ASCII characters that stand for themselves in a string.
var plain = func() (table [256]bool) {
	for c := ' '; c < utf8.RuneSelf; c++ {
		table[c] = c != '"' && c != '\\'
	}
	return table
}()

// unescaped has the characters of the short escapes.
var unescaped = [256]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t'}

func (s *scanner) text(i int) int {
	src := s.src
	s.escaped = false
	for i++; ; {
		for uint(i) < uint(len(src)) && plain[src[i]] {
			i++
		}
		switch c := s.at(i); {
		case c == '"':
			return i + 1
		case c == '\\' && unescaped[s.at(i+1)] != 0:
			i, s.escaped = i+2, true
		case c == '\\' && codeUnit(src[i:]) != bad:
			i, s.escaped = i+len(`\u0000`), true
		case c < utf8.RuneSelf:
			return bad
		default:
			_, size := utf8.DecodeRune(src[i:])
			if size == 1 {
				return bad
			}
			i += size
		}
	}
}

// codeUnit returns the value of the escape \uXXXX at the beginning of b, or bad.
func codeUnit(b []byte) rune {
	var unit [2]byte
	if len(b) < len(`\u0000`) || b[0] != '\\' || b[1] != 'u' {
		return bad
	}
	if _, err := hex.Decode(unit[:], b[2:6]); err != nil {
		return bad
	}
	return rune(unit[0])<<8 | rune(unit[1])
}

// appendUnescaped appends the text between the quotes of a valid string. Half a surrogate pair becomes U+FFFD.
func appendUnescaped(dst, b []byte) []byte {
	for len(b) > 0 {
		switch {
		case b[0] != '\\':
			dst, b = append(dst, b[0]), b[1:]
		case b[1] != 'u':
			dst, b = append(dst, unescaped[b[1]]), b[2:]
		default:
			r := codeUnit(b)
			b = b[len(`\u0000`):]
			if pair := utf16.DecodeRune(r, codeUnit(b)); pair != utf8.RuneError {
				r, b = pair, b[len(`\u0000`):]
			}
			dst = utf8.AppendRune(dst, r)
		}
	}
	return dst
}

// escapes has the letters of the short escapes.
var escapes = [256]byte{'"': '"', '\\': '\\', '\b': 'b', '\f': 'f', '\n': 'n', '\r': 'r', '\t': 't'}

// appendQuoted appends a JSON string. Bytes that are not UTF-8 stay, so that binary data survives in an array; output replaces them.
func appendQuoted(dst, b []byte) []byte {
	dst = append(dst, '"')
	start := 0
	for i, c := range b {
		if plain[c] || c >= utf8.RuneSelf {
			continue
		}
		if dst, start = append(dst, b[start:i]...), i+1; escapes[c] != 0 {
			dst = append(dst, '\\', escapes[c])
		} else {
			dst = hex.AppendEncode(append(dst, `\u00`...), b[i:i+1])
		}
	}
	return append(append(dst, b[start:]...), '"')
}
