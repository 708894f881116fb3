package raftgroup

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

const (
	checkpointMagic   = "TSNC"
	checkpointVersion = 2  // version 1 has the same layout, and is the only one that Turnstone 0.1.0 reads
	checkpointHeader  = 32 // magic, version u32, group u32, 0 u32, term u64, index u64
)

// CheckpointWriter writes a machine's state. After the first error, which it keeps, it writes nothing.
type CheckpointWriter struct {
	file vfs.File
	buf  []byte
	size int64
	crc  uint32
	err  error
}

const checkpointBuffer = 256 << 10

func (w *CheckpointWriter) header(group uint32, c Checkpoint) {
	b := append(make([]byte, 0, checkpointHeader), checkpointMagic...)
	b = binary.LittleEndian.AppendUint32(b, checkpointVersion)
	b = binary.LittleEndian.AppendUint32(b, group)
	b = binary.LittleEndian.AppendUint32(b, 0)
	b = binary.LittleEndian.AppendUint64(b, c.Term)
	w.Bytes(binary.LittleEndian.AppendUint64(b, c.Index))
}

// Bytes writes bytes as they are.
func (w *CheckpointWriter) Bytes(b []byte) {
	w.buf = append(w.buf, b...)
	w.full()
}

// Uvarint writes a number as unsigned LEB128.
func (w *CheckpointWriter) Uvarint(n uint64) {
	w.buf = binary.AppendUvarint(w.buf, n)
	w.full()
}

// Block writes the length of some bytes and the bytes.
func (w *CheckpointWriter) Block(b []byte) {
	w.Uvarint(uint64(len(b)))
	w.Bytes(b)
}

// Text is Block for a string.
func (w *CheckpointWriter) Text(s string) {
	w.buf = codec.AppendText(w.buf, s)
	w.full()
}

func (w *CheckpointWriter) full() {
	if len(w.buf) >= checkpointBuffer {
		w.flush()
	}
}

func (w *CheckpointWriter) flush() {
	if w.err == nil && len(w.buf) > 0 {
		_, w.err = w.file.WriteAt(w.buf, w.size)
		w.crc = crc32.Update(w.crc, castagnoli, w.buf)
		w.size += int64(len(w.buf))
	}
	w.buf = w.buf[:0]
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// CheckpointReader reads a file of a CheckpointWriter. After the first error everything is zero; Err returns it.
type CheckpointReader struct {
	file  vfs.File
	steps *atomic.Uint64 // of the group; counts the reads
	size  int64
	at    int64 // in the file, of the end of buf
	buf   []byte
	err   error

	version uint32 // of the format
}

func (r *CheckpointReader) header(group uint32, c Checkpoint) error {
	b := r.Bytes(checkpointHeader)
	if r.err != nil {
		return r.err
	}
	if r.version = binary.LittleEndian.Uint32(b[4:]); r.version > checkpointVersion { // the checksum of the file is right
		return fmt.Errorf("its format has version %d, this program reads versions up to %d: %w", r.version, checkpointVersion, feature.ErrNewer)
	}
	if string(b[:4]) != checkpointMagic || binary.LittleEndian.Uint32(b[8:]) != group ||
		binary.LittleEndian.Uint64(b[16:]) != c.Term || binary.LittleEndian.Uint64(b[24:]) != c.Index {
		return fmt.Errorf("it belongs to something else: %w", ErrDamaged)
	}
	return nil
}

// fill reads n bytes into buf if the file has them.
func (r *CheckpointReader) fill(n int) bool {
	if len(r.buf) >= n {
		return true
	}
	if r.err != nil {
		return false
	}
	if int64(n-len(r.buf)) > r.size-r.at {
		r.err = fmt.Errorf("%w: %w", io.ErrUnexpectedEOF, ErrDamaged)
		r.buf = nil
		return false
	}
	next := make([]byte, min(int64(max(n, checkpointBuffer)), int64(len(r.buf))+r.size-r.at))
	have := copy(next, r.buf)
	r.steps.Add(1)
	if k, err := r.file.ReadAt(next[have:], r.at); k < len(next)-have {
		r.err, r.buf = err, nil
		return false
	}
	r.at += int64(len(next) - have)
	r.buf = next
	return true
}

// Bytes returns the next n bytes, which the caller may keep.
func (r *CheckpointReader) Bytes(n int) []byte {
	if n < 0 || !r.fill(n) {
		return nil
	}
	b := r.buf[:n:n]
	r.buf = r.buf[n:]
	return b
}

// Uvarint reads a number.
func (r *CheckpointReader) Uvarint() uint64 {
	if len(r.buf) < binary.MaxVarintLen64 {
		r.fill(int(min(binary.MaxVarintLen64, int64(len(r.buf))+r.size-r.at)))
	}
	v, n := binary.Uvarint(r.buf)
	if n <= 0 {
		r.err = cmp.Or(r.err, fmt.Errorf("a number is cut short: %w", ErrDamaged))
		return 0
	}
	r.buf = r.buf[n:]
	return v
}

// Block reads bytes with their length.
func (r *CheckpointReader) Block() []byte {
	n := r.Uvarint()
	if n > uint64(r.size) {
		r.err = fmt.Errorf("a length of %d: %w", n, ErrDamaged)
		return nil
	}
	return r.Bytes(int(n))
}

// Text reads a string.
func (r *CheckpointReader) Text() string { return string(r.Block()) }

// More reports whether more data follow.
func (r *CheckpointReader) More() bool { return len(r.buf) > 0 || r.at < r.size }

// Err returns the first error.
func (r *CheckpointReader) Err() error { return r.err }

func (r *CheckpointReader) end() error {
	if r.err == nil && r.More() {
		r.err = fmt.Errorf("it has %d bytes of unknown sections: %w", int64(len(r.buf))+r.size-r.at, feature.ErrNewer) // its checksum is right
	}
	return r.err
}
