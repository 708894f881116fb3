package vfs

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestSpaceCountsInFragments(t *testing.T) {
	got, err := spaceOf(&unix.Statfs_t{Type: unix.FUSE_SUPER_MAGIC, Bsize: 1 << 20, Frsize: 512, Blocks: 10, Bfree: 5, Bavail: 4})
	if want := (Space{Size: 5120, Free: 2048, CopyOnWrite: true}); got != want || err != nil {
		t.Errorf("got %+v and %v, want %+v", got, err, want)
	}
}
