package journal_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// partCounter counts the writes that end within a block.
type partCounter struct {
	vfs.FS
	parts *atomic.Int32
}

type partCountingFile struct {
	vfs.File
	parts *atomic.Int32
}

func (c partCounter) Create(name string) (vfs.File, error) {
	f, err := c.FS.Create(name)
	return partCountingFile{f, c.parts}, err
}

func (c partCounter) Open(name string) (vfs.File, error) {
	f, err := c.FS.Open(name)
	return partCountingFile{f, c.parts}, err
}

func (f partCountingFile) WriteAt(p []byte, at int64) (int, error) {
	if (at+int64(len(p)))%4096 != 0 {
		f.parts.Add(1)
	}
	return f.File.WriteAt(p, at)
}

func TestCommitsFillTheirLastBlock(t *testing.T) {
	disk := partCounter{vfs.NewMemory(), new(atomic.Int32)}
	var want []string
	for range 3 { // each start continues within a block
		j := open(t, disk, "log", 1<<20)
		if got := replay(t, j); !slices.Equal(got, want) {
			t.Fatalf("%d records of %d are left, or other ones", len(got), len(want))
		}
		disk.parts.Store(0)
		for range 20 {
			index := uint64(len(want) + 1)
			data := strings.Repeat(fmt.Sprint(index%10), int(index*731%9000))
			add(t, j, index, data)
			want = append(want, fmt.Sprintf("%d:%s", index, data))
		}
		if closed(t, j); disk.parts.Load() != 0 {
			t.Errorf("%d writes end within a block", disk.parts.Load())
		}
	}
}
