// Package textfile decodes hand-edited text files: with a byte-order mark, in UTF-16 as PowerShell's ">" writes it, cut off, or
// with comments in JSON. Such a file gives the same text as a clean file, or an error that names the line and the remedy.
package textfile

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const byteOrderMark = "\ufeff"

// ErrCutOff is the cause of errors about files that end too early.
var ErrCutOff = errors.New("the file was cut off: save or download it again")

// Decode returns the text of a file in UTF-8, without byte-order marks. Only such a mark makes it read UTF-16.
func Decode(file []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), file)
	if err != nil {
		return nil, err
	}
	if at := bytes.IndexRune(text, utf8.RuneError); at >= 0 && utf8.Valid(text) && !utf8.Valid(file) { // the decoder has replaced something
		return nil, atLine(text, at, errors.New("the file was cut off, or has a character that does not fit its byte-order mark: save it as UTF-8"))
	}
	text = bytes.ReplaceAll(text, []byte("\n"+byteOrderMark), []byte("\n")) // by "cat A B" or "copy A+B"
	return text, check(text)
}

// PEM returns a file of certificates or keys in UTF-8, without the byte-order marks that would hide its blocks from package pem.
// It leaves the text between the blocks unchecked, and a file in DER unchanged.
func PEM(file []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), file) // the decoders replace what is invalid
	return bytes.ReplaceAll(text, []byte(byteOrderMark+"-----BEGIN"), []byte("-----BEGIN"))
}

// KeyPair reads a certificate and its private key from two files in PEM form.
func KeyPair(dir fs.FS, certificateFile, keyFile string) (tls.Certificate, error) {
	certificate, err := fs.ReadFile(dir, certificateFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := fs.ReadFile(dir, keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(PEM(certificate), PEM(key))
}

// Secret returns the bytes of a file with a secret. A text in UTF-8 loses the byte-order mark and the final line ends that editors add.
// Nothing is converted, since any bytes can be a key.
func Secret(file []byte) ([]byte, error) {
	if wideASCII.Match(bytes.ToValidUTF8(file, []byte("?"))) {
		return nil, errors.New("the file is in UTF-16, as PowerShell writes it: save it as UTF-8")
	}
	if check(file) != nil {
		return file, nil
	}
	return bytes.TrimRight(bytes.TrimPrefix(file, []byte(byteOrderMark)), "\r\n"), nil
}

// wideASCII matches a text in UTF-16 whose byte-order mark was replaced by a question mark. Random bytes of a key's length do not match.
var wideASCII = regexp.MustCompile(`^\?(([ -~\r\n]\x00){4,}|(\x00[ -~\r\n]){4,})$`)

// check reports the first byte that no text in UTF-8 has.
func check(text []byte) error {
	if nul := bytes.IndexByte(text, 0); nul >= 0 {
		return atLine(text, nul, errors.New("a zero byte: the file is damaged, compressed with gzip, a ZIP archive, or in UTF-32 or UTF-16 without a byte-order mark: unpack it, or save it as UTF-8"))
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

// A LineError is an error at a place in a text. The line and the column count from 1.
type LineError struct {
	Line, Column int
	Err          error
}

func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }
func (e *LineError) Unwrap() error { return e.Err }

// Position returns the line and the column of an offset in a text.
func Position(text []byte, at int) (line, column int) {
	before := text[:at]
	return 1 + bytes.Count(before, []byte("\n")), 1 + utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:])
}

// atLine adds a place in a text to an error.
func atLine(text []byte, at int, err error) error {
	line, column := Position(text, at)
	return &LineError{line, column, err}
}
