package backup

import (
	"bytes"
	"encoding/binary"
	"io"
	"strings"
)

// Damage is found while the files are copied, long after the manifest was sent. So its note is a skippable frame of zstd
// (RFC 8878 §3.1.2) at the end of the archive, which other readers ignore:
//
//	0            4        8
//	| noteMagic | length | text … |
const (
	noteMagic    = "\x5d\x2a\x4d\x18"
	noteHeader   = len(noteMagic) + 4
	maxNoteBytes = 1024 // of the text
)

// NoteDamage ends an archive, after Close, with a description of the damage that its files had in the data directory.
func (w *Writer) NoteDamage(text string) error {
	text = strings.ToValidUTF8(text[:min(len(text), maxNoteBytes)], "")
	_, err := w.below.Write(append(binary.LittleEndian.AppendUint32([]byte(noteMagic), uint32(len(text))), text...))
	return err
}

// A NoteReader passes an archive on unchanged, and finds the note of Writer.NoteDamage in it.
type NoteReader struct {
	from io.Reader
	tail []byte // the last bytes that were read
}

// NewNoteReader returns a NoteReader for an archive.
func NewNoteReader(archive io.Reader) *NoteReader { return &NoteReader{from: archive} }

func (r *NoteReader) Read(b []byte) (int, error) {
	const keep = noteHeader + maxNoteBytes
	n, err := r.from.Read(b)
	r.tail = append(r.tail, b[max(n-keep, 0):n]...)
	r.tail = r.tail[:copy(r.tail, r.tail[max(len(r.tail)-keep, 0):])]
	return n, err
}

// Damage returns the note of an archive that was read to its end; it is empty if there is none.
func (r *NoteReader) Damage() string {
	for rest := r.tail; len(rest) > noteHeader; rest = rest[1:] {
		if bytes.HasPrefix(rest, []byte(noteMagic)) && int64(binary.LittleEndian.Uint32(rest[len(noteMagic):])) == int64(len(rest)-noteHeader) {
			return string(rest[noteHeader:])
		}
	}
	return ""
}
