// Package backup writes and reads archives of data directories. An archive is a tar file, compressed with zstd, that has the
// files of the directory under their own names, between a manifest and a list of checksums (docs/development/formats/backup.md).
//
// It does not know the content of the files. The broker writes archives (broker/internal/admin/httpapi), the command restore reads
// them (broker/server).
package backup

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"
)

// The members of an archive that are no files of the data directory.
const (
	manifestName  = "turnstone-backup.json" // the first one
	checksumsName = "SHA256SUMS"            // the last one, as sha256sum writes it
)

// JournalFolder is the folder of the journal in a data directory.
const JournalFolder = "journal"

// The versions of the archive. Another one is refused.
const (
	format         = 1
	formatWithKeys = 2 // it has files that earlier versions refuse
)

// Manifest describes an archive.
type Manifest struct {
	Format      int       `json:"format"`
	Version     string    `json:"version"`     // of the broker
	Incarnation string    `json:"incarnation"` // of its data directory
	Time        time.Time `json:"time"`        // everything that was confirmed before is in the archive, unless Behind is set
	Files       int       `json:"files"`
	Bytes       int64     `json:"bytes"` // of all files
	// HasPeers means that the node was one of several members of a cluster, and cannot serve without them.
	HasPeers bool `json:"hasPeers,omitempty"`
	// Behind is why the node could not catch up with its cluster, and so may lack what other members had confirmed; empty if it could.
	Behind string `json:"behind,omitempty"`
	// HasKeys means that the archive has the encryption keys, and the certificates and keys that the broker has generated.
	HasKeys bool `json:"hasKeys,omitempty"`
	// Lacks names those files, with spaces between them, as far as the data needs them and the archive does not have them.
	Lacks string `json:"lacks,omitempty"`
	// Damage is the note of Writer.NoteDamage; Extract sets it.
	Damage string `json:"-"`
}

// Writer writes an archive. It has no goroutine: one that is not closed can be dropped.
type Writer struct {
	time       time.Time
	below      io.Writer
	compressor *zstd.Encoder
	tar        *tar.Writer
	checksums  bytes.Buffer
}

// window limits the memory of both sides.
const window = 1 << 20

// NewWriter begins an archive. Files and Bytes of the manifest are those of all calls of Add that follow.
func NewWriter(w io.Writer, m Manifest) (*Writer, error) {
	// One level and one goroutine: clients need the CPU.
	compressor, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window))
	if err != nil {
		return nil, err
	}
	m.Format = format
	if m.HasKeys {
		m.Format = formatWithKeys
	}
	b, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	out := &Writer{time: m.Time, below: w, compressor: compressor, tar: tar.NewWriter(compressor)}
	b = append(b, '\n')
	return out, out.put(manifestName, int64(len(b)), bytes.NewReader(b))
}

// Add writes a file. Its name is relative to the data directory and has slashes.
func (w *Writer) Add(name string, size int64, content io.Reader) error {
	sum := sha256.New()
	if err := w.put(name, size, io.TeeReader(content, sum)); err != nil {
		return err
	}
	_, err := fmt.Fprintf(&w.checksums, "%s  %s\n", hex.EncodeToString(sum.Sum(nil)), name)
	return err
}

func (w *Writer) put(name string, size int64, content io.Reader) error {
	const private = 0o600
	h := &tar.Header{Typeflag: tar.TypeReg, Name: name, Size: size, Mode: private, ModTime: w.time.Truncate(time.Second)}
	if err := w.tar.WriteHeader(h); err != nil {
		return fmt.Errorf("write %s into the archive: %w", name, err)
	}
	if n, err := io.Copy(w.tar, content); err != nil {
		return fmt.Errorf("write %s into the archive: %w", name, err)
	} else if n != size {
		return fmt.Errorf("write %s into the archive: %d bytes of %d are there", name, n, size)
	}
	return nil
}

// Close completes the archive. The writer below stays open.
func (w *Writer) Close() error {
	if err := w.put(checksumsName, int64(w.checksums.Len()), &w.checksums); err != nil {
		return err
	}
	if err := w.tar.Close(); err != nil {
		return fmt.Errorf("end the archive: %w", err)
	}
	if err := w.compressor.Close(); err != nil {
		return fmt.Errorf("end the archive: %w", err)
	}
	return nil
}

// MaxSize returns the maximum size of an archive of files with so many bytes.
func MaxSize(files int64) int64 { return files + files/100 + 1<<20 }

// The name of a backup has its time in UTC, so that names are sorted by age, and the beginning of the incarnation of its data.
const nameTime = "20060102T150405.000Z"

var names = regexp.MustCompile(`^turnstone-\d{8}T\d{6}\.\d{3}Z(?:-([0-9a-z]{1,8}))?\.tar\.zst(?:\.age)?$`)

// NameAt returns the name of a backup that was taken at a time. An unknown incarnation is empty.
func NameAt(t time.Time, incarnation string) string {
	name := "turnstone-" + t.UTC().Format(nameTime)
	if data := dataOf(incarnation); data != "" {
		name += "-" + data
	}
	return name + ".tar.zst"
}

// TimeOf returns the time in the name of a backup; zero for another text.
func TimeOf(name string) time.Time {
	if !IsName(name) {
		return time.Time{}
	}
	t, _ := time.Parse(nameTime, strings.TrimPrefix(name, "turnstone-")[:len(nameTime)]) // zero after an error
	return t
}

// DataOf returns the part of a backup's name that is the same for all backups of one incarnation; empty if it has none.
func DataOf(name string) string {
	if found := names.FindStringSubmatch(name); found != nil {
		return found[1]
	}
	return ""
}

// dataOf returns the part of a name that identifies an incarnation.
func dataOf(incarnation string) string {
	const limit = 8
	text := strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' || r >= 'a' && r <= 'z' {
			return r
		}
		return -1
	}, strings.ToLower(incarnation))
	return text[:min(len(text), limit)]
}

// IsName reports whether a string has the form of NameAt's names.
func IsName(s string) bool { return names.MatchString(s) }

// IsOf reports whether a name may belong to a backup of the data with an incarnation. A name without an incarnation fits any data.
func IsOf(name, incarnation string) bool {
	found := names.FindStringSubmatch(name)
	return found != nil && (found[1] == "" || incarnation == "" || found[1] == dataOf(incarnation))
}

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
