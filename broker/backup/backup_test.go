package backup_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/turnstone-mq/turnstone/broker/backup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

// file is a member of an archive.
type file struct{ name, content string }

var files = []file{
	{"passwords.json", "{}\n"},
	{"journal/1-0000000000000002.ckpt", "state"},
	{"journal/0000000000000001.seg", strings.Repeat("a segment ", 20_000)},
	{"journal/0000000000000002.seg", ""},
}

func archive(t *testing.T, files ...file) []byte {
	t.Helper()
	var out bytes.Buffer
	m := backup.Manifest{Version: "1", Incarnation: "i", Time: time.Unix(1000, 5).UTC(), Files: len(files)}
	for _, f := range files {
		m.Bytes += int64(len(f.content))
	}
	w, err := backup.NewWriter(&out, m)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if err := w.Add(f.name, int64(len(f.content)), strings.NewReader(f.content)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// same reports whether the disk has the files.
func same(disk vfs.FS) bool {
	for _, want := range files {
		f, err := disk.Open(filepath.Join("data", want.name))
		if err != nil {
			return false
		}
		size, _ := f.Size()
		got, err := io.ReadAll(io.NewSectionReader(f, 0, size))
		if err != nil || string(got) != want.content {
			return false
		}
	}
	return true
}

func TestExtract(t *testing.T) {
	disk, reported := vfs.NewMemory(), int64(0)
	m, err := backup.Extract(bytes.NewReader(archive(t, files...)), disk, "data", func(m backup.Manifest, written int64) {
		if written < reported || written > m.Bytes {
			t.Errorf("%d bytes of %d are written after %d", written, m.Bytes, reported)
		}
		reported = written
	})
	if err != nil {
		t.Fatal(err)
	}
	if want := (backup.Manifest{Format: 1, Version: "1", Incarnation: "i", Time: time.Unix(1000, 5).UTC(), Files: len(files), Bytes: reported}); m != want {
		t.Errorf("manifest %+v, wanted %+v", m, want)
	}
	if !same(disk) {
		t.Error("the files are others")
	}
}

// TestExtractRefusesParts: an archive that was cut anywhere is refused.
func TestExtractRefusesParts(t *testing.T) {
	whole := archive(t, files...)
	for n := 0; n < len(whole); n += 7 {
		_, err := backup.Extract(bytes.NewReader(whole[:n]), vfs.NewMemory(), "data", nil)
		if !errors.Is(err, backup.ErrIncomplete) {
			t.Errorf("%d bytes of %d: %v", n, len(whole), err)
		}
	}
}

// TestExtractRefusesChanges: an archive with another byte is refused, unless the byte has no influence on the files.
func TestExtractRefusesChanges(t *testing.T) {
	whole := archive(t, files...)
	for i := 0; i < len(whole); i += 5 {
		changed := bytes.Clone(whole)
		changed[i] ^= 1 << (i % 8)
		disk := vfs.NewMemory()
		_, err := backup.Extract(bytes.NewReader(changed), disk, "data", nil)
		switch {
		case err == nil && same(disk):
		case errors.Is(err, backup.ErrChanged), errors.Is(err, backup.ErrForeign), errors.Is(err, backup.ErrIncomplete):
		default:
			t.Errorf("byte %d of %d is another: %v", i, len(whole), err)
		}
	}
}

// tarball is a compressed tar file with one member.
func tarball(t *testing.T, h tar.Header, content string) []byte {
	t.Helper()
	var out bytes.Buffer
	z, err := zstd.NewWriter(&out)
	if err != nil {
		t.Fatal(err)
	}
	w := tar.NewWriter(z)
	h.Size = int64(len(content))
	if err := w.WriteHeader(&h); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(w, content); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(w.Close(), z.Close()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestExtractNamesTheFault(t *testing.T) {
	manifest := tar.Header{Name: "turnstone-backup.json"}
	for _, c := range []struct {
		name    string
		archive []byte
		want    string
	}{
		{"text", []byte("a text that somebody wrote"), "no backup of Turnstone"},
		{"another tar file", tarball(t, tar.Header{Name: "etc/passwd"}, "root"), "no backup of Turnstone"},
		{"a later format", tarball(t, manifest, `{"format":3,"version":"9.1"}`), "format 3, this version reads up to 2: restore it with version 9.1"},
		{"a manifest without end", tarball(t, manifest, strings.Repeat(" ", 1<<20)), "damaged"},
		{"a file outside", archive(t, file{"journal/../../x.seg", "x"}), "damaged"},
		{"a file of another kind", archive(t, file{"journal/x.sh", "x"}), "damaged"},
		{"a file twice", archive(t, files[0], files[0]), "damaged"},
	} {
		disk := vfs.NewMemory()
		_, err := backup.Extract(bytes.NewReader(c.archive), disk, "data", nil)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, wanted %q", c.name, err, c.want)
		}
		if outside, _ := disk.List("."); len(outside) > 0 {
			t.Errorf("%s: there are files outside of the directory: %v", c.name, outside)
		}
	}
}

// TestExtractPassesErrorsOn: an error of the disk or the network is no damage of the archive.
func TestExtractPassesErrorsOn(t *testing.T) {
	whole := archive(t, files...)
	broken := errors.New("connection reset")
	for _, n := range []int{0, 10, len(whole) / 2, len(whole) - 1} {
		from := io.MultiReader(bytes.NewReader(whole[:n]), iotest.ErrReader(broken))
		if _, err := backup.Extract(from, vfs.NewMemory(), "data", nil); !errors.Is(err, broken) {
			t.Errorf("a source that fails after %d bytes: %v", n, err)
		}
	}
	for _, op := range []vfstest.Op{vfstest.OpCreate, vfstest.OpPreallocate, vfstest.OpWrite, vfstest.OpSync, vfstest.OpSyncDir} {
		disk := vfstest.NewFaulty(vfs.NewMemory())
		disk.Inject(vfstest.Fault{Op: op, After: 1, Err: syscall.ENOSPC})
		if _, err := backup.Extract(bytes.NewReader(whole), disk, "data", nil); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("a disk that fails to %s: %v", op, err)
		}
	}
}
