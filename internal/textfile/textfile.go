// Package textfile decodes hand-edited text files: with a byte-order mark, in UTF-16 as PowerShell's ">" writes it, cut off, or
// with comments in JSON. The result is that of a clean file, or an error that names the line and the remedy. It opens no files.
package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

const byteOrderMark = "\ufeff"

// ErrCutOff is the cause of errors about files that end too early.
var ErrCutOff = errors.New("the file was cut off: save or download it again")

// signatures are the first bytes of files that are no text, with a remedy for each. UTF-32 comes before UTF-16, whose mark it
// begins with.
var signatures = []struct{ begin, problem string }{
	{"\x1f\x8b", "the file is compressed with gzip: unpack it first"},
	{"PK\x03\x04", "the file is a ZIP archive: unpack it first"},
	{"\xff\xfe\x00\x00", "the file is in UTF-32: save it as UTF-8"},
	{"\x00\x00\xfe\xff", "the file is in UTF-32: save it as UTF-8"},
}

// Decode returns the text of a file in UTF-8, without byte-order marks. It may return a part of file.
func Decode(file []byte) ([]byte, error) {
	for _, s := range signatures {
		if bytes.HasPrefix(file, []byte(s.begin)) {
			return nil, errors.New(s.problem)
		}
	}
	if order := utf16Order(file); order != nil {
		var err error
		if file, err = decodeUTF16(file, order); err != nil {
			return nil, err
		}
	}
	file = bytes.TrimPrefix(file, []byte(byteOrderMark))
	if joined := []byte("\n" + byteOrderMark); bytes.Contains(file, joined) { // by "cat A B" or "copy A+B"
		file = bytes.ReplaceAll(file, joined, []byte("\n"))
	}
	return file, check(file)
}

// utf16Order returns the byte order of a file in UTF-16, nil for other files. Without a byte-order mark, a file in UTF-16 is known
// by the zero in its first character, which is ASCII in every format that this package is for.
func utf16Order(file []byte) binary.ByteOrder {
	if len(file) < 2 {
		return nil
	}
	switch first, second := file[0], file[1]; {
	case first == 0xff && second == 0xfe, first != 0 && second == 0:
		return binary.LittleEndian
	case first == 0xfe && second == 0xff, first == 0 && second != 0:
		return binary.BigEndian
	}
	return nil
}

func decodeUTF16(file []byte, order binary.ByteOrder) ([]byte, error) {
	text := make([]byte, 0, len(file)/2)
	for len(file) >= 2 {
		r := rune(order.Uint16(file))
		file = file[2:]
		if utf16.IsSurrogate(r) {
			if len(file) < 2 {
				return nil, atLine(text, len(text), ErrCutOff)
			}
			if r = utf16.DecodeRune(r, rune(order.Uint16(file))); r == unicode.ReplacementChar {
				return nil, atLine(text, len(text), errors.New("the file is damaged: half a character of UTF-16"))
			}
			file = file[2:]
		}
		text = utf8.AppendRune(text, r)
	}
	if len(file) > 0 {
		return nil, atLine(text, len(text), ErrCutOff)
	}
	return text, nil
}

// check reports the first byte that no text in UTF-8 has.
func check(text []byte) error {
	if nul := bytes.IndexByte(text, 0); nul >= 0 {
		return atLine(text, nul, errors.New("a zero byte: the file is damaged, or is no text"))
	}
	if utf8.Valid(text) {
		return nil
	}
	at := 0
	for {
		r, size := utf8.DecodeRune(text[at:])
		if r == utf8.RuneError && size == 1 {
			break
		}
		at += size
	}
	if !utf8.FullRune(text[at:]) {
		return atLine(text, at, ErrCutOff)
	}
	return atLine(text, at, fmt.Errorf("byte 0x%02X is not UTF-8, so the file is in another encoding, such as Windows-1252: save it as UTF-8", text[at]))
}

// atLine adds the line of a place in a text to an error.
func atLine(text []byte, at int, err error) error {
	return fmt.Errorf("line %d: %w", 1+bytes.Count(text[:at], []byte("\n")), err)
}
