package backup

import (
	"archive/tar"
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// ErrForeign is the error of a file that is no archive of this package.
var ErrForeign = errors.New("this is no backup of Turnstone")

// ErrIncomplete is the error of an archive that ends early.
var ErrIncomplete = errors.New("the backup is incomplete, it ends early: take another one")

// ErrChanged is the error of an archive that has changed since it was written.
var ErrChanged = errors.New("the backup is damaged, it is not as it was written: take another one")

// Limits of data that are read into memory.
const (
	maxManifest = 64 << 10
	maxChecksum = 256 // bytes of the line of one file
	maxWindow   = 8 * window
)

// Extract writes the files of an archive into a directory and makes them durable. It returns without error only when
// the archive is complete. Progress, if it is not nil, is called now and then with the number of bytes written.
func Extract(r io.Reader, fs vfs.FS, dir string, progress func(m Manifest, written int64)) (Manifest, error) {
	note := NewNoteReader(r)
	from := &source{Reader: note}
	expanded, err := zstd.NewReader(from, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return Manifest{}, err
	}
	defer expanded.Close()
	x := &extraction{fs: fs, dir: dir, source: from, tar: tar.NewReader(expanded), sums: make(map[string]string), buf: make([]byte, window), progress: progress}
	if err := x.begin(); err != nil {
		return x.manifest, err
	}
	for {
		h, err := x.tar.Next()
		if err != nil {
			return x.manifest, x.because(err)
		}
		if h.Name == checksumsName {
			break
		}
		if err := x.file(h); err != nil {
			return x.manifest, err
		}
	}
	if err := x.compare(); err != nil {
		return x.manifest, err
	}
	if _, err := x.tar.Next(); !errors.Is(err, io.EOF) {
		return x.manifest, ErrChanged
	}
	if _, err := io.Copy(io.Discard, expanded); err != nil { // the checksum of the compressed stream is at its end
		return x.manifest, x.because(err)
	}
	x.manifest.Damage = note.Damage()
	return x.manifest, errors.Join(fs.SyncDir(filepath.Join(dir, JournalFolder)), fs.SyncDir(dir))
}

type extraction struct {
	fs       vfs.FS
	dir      string
	source   *source
	tar      *tar.Reader
	manifest Manifest
	sums     map[string]string // by name
	written  int64
	buf      []byte
	progress func(Manifest, int64)
}

// because returns the error of an archive for an error of reading it.
func (x *extraction) because(err error) error {
	ended := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	switch {
	case x.source.err != nil:
		return fmt.Errorf("read the backup: %w", x.source.err)
	case ended && x.manifest.Format == 0:
		return ErrIncomplete
	case ended:
		return fmt.Errorf("%w (%d of %d files are whole)", ErrIncomplete, len(x.sums), x.manifest.Files)
	}
	return fmt.Errorf("%w (%w)", ErrChanged, err)
}

// source remembers the error of reading the archive, which the layers above it would take for damage.
type source struct {
	io.Reader
	err error // nil at the end
}

func (s *source) Read(b []byte) (int, error) {
	n, err := s.Reader.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		s.err = err
	}
	return n, err
}

// begin reads the manifest.
func (x *extraction) begin() error {
	h, err := x.tar.Next()
	switch {
	case errors.Is(err, zstd.ErrMagicMismatch), errors.Is(err, tar.ErrHeader), err == nil && h.Name != manifestName:
		return ErrForeign
	case err != nil:
		return x.because(err)
	case h.Size > maxManifest:
		return fmt.Errorf("%w (its manifest has %d bytes)", ErrChanged, h.Size)
	}
	b, err := io.ReadAll(x.tar)
	if err != nil {
		return x.because(err)
	}
	if err := json.Unmarshal(b, &x.manifest); err != nil {
		return fmt.Errorf("%w (manifest: %w)", ErrChanged, err)
	}
	switch f := x.manifest.Format; f {
	case format, formatWithKeys:
	case 0:
		return fmt.Errorf("%w (manifest)", ErrChanged)
	default:
		return fmt.Errorf("the backup has format %d, this version reads up to %d: restore it with version %s", f, formatWithKeys, x.manifest.Version)
	}
	return x.fs.MkdirAll(filepath.Join(x.dir, JournalFolder))
}

// allowed reports whether an archive may have a file of that name: nothing outside of the directory can be written.
func allowed(name string) bool {
	folder, file := path.Split(name)
	switch folder {
	case "":
		return slices.Contains([]string{".json", ".key", ".crt"}, path.Ext(file))
	case JournalFolder + "/":
		return strings.HasSuffix(file, ".seg") || strings.HasSuffix(file, ".ckpt")
	}
	return false
}

func (x *extraction) file(h *tar.Header) error {
	if h.Typeflag != tar.TypeReg || !allowed(h.Name) || x.sums[h.Name] != "" || len(x.sums) == x.manifest.Files || h.Size > x.manifest.Bytes-x.written {
		return fmt.Errorf("%w (it has %q, which its manifest does not allow)", ErrChanged, h.Name)
	}
	name := filepath.Join(x.dir, filepath.FromSlash(h.Name))
	f, err := x.fs.Create(name)
	if err != nil {
		return err
	}
	sum := sha256.New()
	err = f.Preallocate(h.Size)
	if err == nil {
		err = x.copy(f, io.TeeReader(x.tar, sum))
	}
	if err == nil {
		err = f.Sync()
	}
	x.sums[h.Name] = hex.EncodeToString(sum.Sum(nil))
	return errors.Join(err, f.Close())
}

// copy writes a file in pieces, so that progress can be reported.
func (x *extraction) copy(f vfs.File, content io.Reader) error {
	for at, ended := int64(0), false; !ended; {
		n, err := fill(x.buf, content)
		if ended = errors.Is(err, io.EOF); err != nil && !ended {
			return x.because(err)
		}
		if _, err := f.WriteAt(x.buf[:n], at); err != nil {
			return err
		}
		at += int64(n)
		x.written += int64(n)
		if x.progress != nil {
			x.progress(x.manifest, x.written)
		}
	}
	return nil
}

// fill reads until the buffer is full. Unlike io.ReadFull it returns io.EOF only at the end of the content.
func fill(buf []byte, r io.Reader) (n int, err error) {
	for n < len(buf) && err == nil {
		var more int
		more, err = r.Read(buf[n:])
		n += more
	}
	return n, err
}

// compare reads the checksums and compares them with those of the files.
func (x *extraction) compare() error {
	if len(x.sums) != x.manifest.Files || x.written != x.manifest.Bytes {
		return fmt.Errorf("%w (it has %d files of %d)", ErrChanged, len(x.sums), x.manifest.Files)
	}
	b, err := io.ReadAll(io.LimitReader(x.tar, int64(x.manifest.Files+1)*maxChecksum))
	if err != nil {
		return x.because(err)
	}
	lines := bufio.NewScanner(bytes.NewReader(b))
	for lines.Scan() {
		sum, name, _ := strings.Cut(lines.Text(), "  ")
		if x.sums[name] != sum {
			return fmt.Errorf("%w (the checksum of %s is wrong)", ErrChanged, name)
		}
		delete(x.sums, name)
	}
	if len(x.sums) > 0 {
		return fmt.Errorf("%w (checksums are missing)", ErrChanged)
	}
	return nil
}
