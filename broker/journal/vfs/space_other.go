//go:build !linux

package vfs

import (
	"os"

	"golang.org/x/sys/unix"
)

// Space implements SpaceFS.
func (osFS) Space(dir string) (Space, error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil {
		return Space{}, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	unit, kind := int64(stat.Bsize), unix.ByteSliceToString(stat.Fstypename[:])
	return Space{Size: int64(stat.Blocks) * unit, Free: int64(stat.Bavail) * unit, CopyOnWrite: kind == "apfs" || kind == "zfs"}, nil
}
