// Package console formats names, tables and messages for a terminal, so that text from clients cannot act on it. The
// broker's command line and the kubectl plugin use it. It makes no requests.
package console

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// Visible returns s with escapes in place of control characters, bidirectional controls and bytes that are not UTF-8.
// The escapes of characters are those of JSON.
func Visible(s string) string {
	if utf8.ValidString(s) && !strings.ContainsFunc(s, isControl) {
		return s
	}
	var b strings.Builder
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case isControl(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
		s = s[size:]
	}
	return b.String()
}

// isControl reports whether a character can move the cursor, begin an escape sequence or reorder the text around it.
func isControl(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// Bytes returns a number of bytes for people, such as "1.5 KiB".
func Bytes(n int64) string {
	const step, units = 1024, "KMGTPE"
	if n < step {
		return fmt.Sprintf("%d B", n)
	}
	f, unit := float64(n)/step, 0
	for ; f >= step; f /= step {
		unit++
	}
	return fmt.Sprintf("%.1f %ciB", f, units[unit])
}

// Terminal returns the file descriptor of a reader or writer, and whether it is a terminal.
func Terminal(stream any) (fd int, ok bool) {
	f, ok := stream.(interface{ Fd() uintptr })
	if !ok {
		return 0, false
	}
	return int(f.Fd()), term.IsTerminal(int(f.Fd()))
}

// IsTerminal reports whether w writes to a terminal.
func IsTerminal(w io.Writer) bool {
	_, ok := Terminal(w)
	return ok
}
