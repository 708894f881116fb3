package vfs_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

// TestImplementationsAgree runs the same operations on each file system.
func TestImplementationsAgree(t *testing.T) {
	for name, fs := range map[string]vfs.FS{"os": vfs.OS, "memory": vfs.NewMemory(), "crash": vfstest.NewCrash(), "faulty": vfstest.NewFaulty(vfs.NewMemory()), "bounded": vfs.NewBounded(vfs.OS, 0)} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			a, b := filepath.Join(dir, "a"), filepath.Join(dir, "b")
			if _, err := fs.Open(a); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("open of a missing file gives %v", err)
			}
			f := must.Get(fs.Create(a))
			if _, err := fs.Create(a); !errors.Is(err, os.ErrExist) {
				t.Errorf("a second create gives %v", err)
			}
			must.Get(f.WriteAt([]byte("text"), 2))
			err := errors.Join(f.Preallocate(10), f.Sync(), fs.Rename(a, b), fs.SyncDir(dir), f.Close())
			if err != nil {
				t.Fatal(err)
			}
			g := must.Get(fs.Open(b))
			buf := make([]byte, 12)
			n, err := g.ReadAt(buf, 1)
			if got := string(buf[:n]); got != "\x00text\x00\x00\x00\x00" || err == nil || must.Get(g.Size()) != 10 {
				t.Errorf("read %q, %v", got, err)
			}
			if names := must.Get(fs.List(dir)); fmt.Sprint(names) != "[b]" {
				t.Errorf("the directory holds %v", names)
			}
			if err := errors.Join(g.Close(), fs.Remove(b)); err != nil {
				t.Error(err)
			}
			if err := fs.Remove(b); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("a second remove gives %v", err)
			}
		})
	}
}

// TestPowerLoss looks at the states that many seeds give: synced data is always there, the rest sometimes, by sectors.
func TestPowerLoss(t *testing.T) {
	fs := vfstest.NewCrash()
	f := must.Get(fs.Create("d/f"))
	must.Get(f.WriteAt([]byte("sure"), 0))
	if err := errors.Join(f.Sync(), fs.SyncDir("d")); err != nil {
		t.Fatal(err)
	}
	late := make([]byte, 1024)
	late[0], late[512] = 1, 1
	must.Get(f.WriteAt(late, 512))
	if err := fs.Rename("d/f", "d/g"); err != nil {
		t.Fatal(err)
	}
	seen := make(map[string]int)
	for seed := range uint64(200) {
		left := fs.PowerLoss(seed)
		names := must.Get(left.List("d"))
		buf := make([]byte, 1536)
		must.Get(must.Get(left.Open(filepath.Join("d", names[0]))).Size())
		if _, err := must.Get(left.Open(filepath.Join("d", names[0]))).ReadAt(buf, 0); string(buf[:4]) != "sure" {
			t.Fatalf("seed %d lost synced data: %q, %v", seed, buf[:4], err)
		}
		seen[fmt.Sprint(names, buf[512], buf[1024])]++
	}
	if len(seen) != 8 {
		t.Errorf("not every state was seen: %v", seen)
	}
}

func TestFaultsCount(t *testing.T) {
	fs := vfstest.NewFaulty(vfs.NewMemory())
	f := must.Get(fs.Create("f"))
	fs.Inject(vfstest.Fault{Op: vfstest.OpWrite, After: 1, Times: 2, Err: syscall.EIO, Short: 3})
	for i, want := range []error{nil, syscall.EIO, syscall.EIO, nil} {
		n, err := f.WriteAt([]byte("text"), 0)
		if !errors.Is(err, want) || want != nil && n != 3 {
			t.Errorf("write %d writes %d, %v", i, n, err)
		}
	}
}

// counting is a file system that counts its open files.
type counting struct {
	vfs.FS
	open, peak int
}

type countedFile struct {
	vfs.File
	fs *counting
}

func (c *counting) add(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	c.open++
	c.peak = max(c.peak, c.open)
	return countedFile{f, c}, nil
}

func (c *counting) Open(name string) (vfs.File, error)   { return c.add(c.FS.Open(name)) }
func (c *counting) Create(name string) (vfs.File, error) { return c.add(c.FS.Create(name)) }

func (f countedFile) Close() error {
	f.fs.open--
	return f.File.Close()
}

// TestBoundedFiles uses many files in a random order while few may be open.
func TestBoundedFiles(t *testing.T) {
	const files, bound = 20, 4
	below := &counting{FS: vfs.NewMemory()}
	fs := vfs.NewBounded(below, bound)
	r := rand.New(rand.NewPCG(1, 2))
	all, content := make([]vfs.File, files), make([]byte, files)
	name := func(i, renamed int) string { return fmt.Sprint("f", i, "-", renamed) }
	renamed := make([]int, files)
	for i := range all {
		all[i] = must.Get(fs.Create(name(i, 0)))
	}
	for range 5000 {
		i := r.IntN(files)
		switch r.IntN(4) {
		case 0:
			content[i]++
			must.Get(all[i].WriteAt(content[i:i+1], 0))
			if err := all[i].Sync(); err != nil {
				t.Fatal(err)
			}
		case 1:
			if err := fs.Rename(name(i, renamed[i]), name(i, renamed[i]+1)); err != nil {
				t.Fatal(err)
			}
			renamed[i]++
		default:
			var got [1]byte
			if _, err := all[i].ReadAt(got[:], 0); content[i] != 0 && (err != nil || got[0] != content[i]) {
				t.Fatalf("file %d has %d, %v, wanted %d", i, got[0], err, content[i])
			}
		}
	}
	if below.peak > bound+1 {
		t.Errorf("%d files were open at once, %d may be", below.peak, bound)
	}
	for _, f := range all {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	}
	if _, err := all[0].Size(); !errors.Is(err, os.ErrClosed) || below.open != 0 {
		t.Errorf("a closed file gives %v, and %d are open", err, below.open)
	}
}
