package command

import (
	"bytes"
	"unicode/utf16"
	"unicode/utf8"
)

// Java's modified UTF-8 writes NUL as two bytes, and a character above U+FFFF as its two surrogates with three bytes each. Some clients
// send standard UTF-8 instead.

// UTF8 returns a string of OpenWire in UTF-8. The result aliases the string unless the two differ.
func UTF8(text []byte) []byte {
	if utf8.Valid(text) {
		return text
	}
	return AppendUTF8(make([]byte, 0, len(text)), text)
}

// AppendUTF8 appends a string of OpenWire in UTF-8, which is never longer. A surrogate without its partner becomes U+FFFD, and any other
// invalid byte a question mark.
func AppendUTF8(dst, text []byte) []byte {
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		switch first := surrogate(text); {
		case r != utf8.RuneError || size > 1:
		case bytes.HasPrefix(text, []byte{0xc0, 0x80}):
			r, size = 0, 2
		case first == 0:
			r = '?'
		default:
			if r, size = utf16.DecodeRune(first, surrogate(text[3:])), 6; r == utf8.RuneError {
				size = 3
			}
		}
		dst, text = utf8.AppendRune(dst, r), text[size:]
	}
	return dst
}

// surrogate returns the surrogate that a text begins with; zero for none.
func surrogate(text []byte) rune {
	if len(text) < 3 || text[0] != 0xed || text[1]&0xe0 != 0xa0 || text[2]&0xc0 != 0x80 {
		return 0
	}
	return 0xd000 | rune(text[1]&0x3f)<<6 | rune(text[2]&0x3f)
}

// Modified returns any bytes as a string of OpenWire. The result aliases the bytes unless the two differ.
func Modified(text []byte) []byte {
	if isCommon(text) {
		return text
	}
	return AppendModified(make([]byte, 0, len(text)+len(text)/2), text)
}

// IsModified reports whether a text is in modified UTF-8, so that Modified undoes UTF8.
func IsModified(text []byte) bool {
	return isCommon(text) || bytes.Equal(Modified(UTF8(text)), text)
}

// isCommon reports whether a text is the same in both encodings.
func isCommon(text []byte) bool {
	for lead := byte(0xf0); lead <= 0xf4; lead++ {
		if bytes.IndexByte(text, lead) >= 0 {
			return false
		}
	}
	return bytes.IndexByte(text, 0) < 0 && utf8.Valid(text)
}

// AppendModified appends any bytes as a string of OpenWire. A byte that is not UTF-8 becomes a question mark: it would end the
// connection of a Java client.
func AppendModified(dst, text []byte) []byte {
	if isCommon(text) {
		return append(dst, text...)
	}
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		switch {
		case r == 0:
			dst = append(dst, 0xc0, 0x80)
		case r == utf8.RuneError && size == 1:
			dst = append(dst, '?')
		case size == utf8.UTFMax:
			high, low := utf16.EncodeRune(r)
			dst = appendSurrogate(appendSurrogate(dst, high), low)
		default:
			dst = append(dst, text[:size]...)
		}
		text = text[size:]
	}
	return dst
}

func appendSurrogate(dst []byte, r rune) []byte {
	return append(dst, 0xed, 0x80|byte(r>>6)&0x3f, 0x80|byte(r)&0x3f)
}
