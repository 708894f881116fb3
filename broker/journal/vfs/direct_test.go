package vfs_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// openBoth returns a new file of some blocks, opened for reading and for direct writes, through the file systems that a broker uses.
func openBoth(t *testing.T, blocks int64) (vfs.File, vfs.DirectFile) {
	fs, name := vfs.NewWatched(vfs.NewBounded(vfs.OS, 4)), filepath.Join(t.TempDir(), "file")
	file, err := fs.Create(name)
	if err == nil {
		err = file.Preallocate(blocks * vfs.BlockSize)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	direct, err := vfs.OpenDirect(fs, name)
	if errors.Is(err, errors.ErrUnsupported) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = direct.Close() })
	return file, direct
}

func TestReadsSeeDirectWrites(t *testing.T) {
	const blocks = 16
	file, direct := openBoth(t, blocks)
	var done atomic.Bool
	var reader sync.WaitGroup
	reader.Go(func() { // fills the page cache while the writes are under way
		for all := make([]byte, blocks*vfs.BlockSize); !done.Load(); {
			if _, err := file.ReadAt(all, 0); err != nil {
				t.Error(err)
				return
			}
		}
	})
	defer reader.Wait()
	defer done.Store(true)

	got := make([]byte, 2*vfs.BlockSize)
	for i := range 300 {
		want, at := append(vfs.NewBlocks(len(got)), bytes.Repeat([]byte{byte(i)}, len(got))...), int64(i%(blocks-1))*vfs.BlockSize
		if n, err := direct.WriteAt(want, at); n != len(want) || err != nil {
			t.Fatalf("wrote %d bytes: %v", n, err)
		}
		if _, err := file.ReadAt(got, at); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("write %d is not read back: %v", i, err)
		}
	}
}

func TestDirectWritesThatFail(t *testing.T) {
	_, direct := openBoth(t, 1)
	block := vfs.NewBlocks(vfs.BlockSize)[:vfs.BlockSize]
	if _, err := direct.WriteAt(block[:100], 1); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("a part of a block: %v", err)
	}
	if _, err := direct.WriteAt(block, 0); err != nil {
		t.Errorf("after a refused write: %v", err)
	}
	if err := direct.Close(); err != nil {
		t.Error(err)
	}
	if _, err := direct.WriteAt(block, 0); !errors.Is(err, os.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
	if _, err := vfs.OpenDirect(vfs.NewWatched(vfs.NewMemory()), "file"); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("in memory: %v", err)
	}
}
