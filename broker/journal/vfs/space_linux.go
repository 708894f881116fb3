package vfs

import (
	"cmp"
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// zfsMagic is the type of ZFS, which the kernel's headers lack.
const zfsMagic = 0x2fc12fc1

// Space implements SpaceFS.
func (osFS) Space(dir string) (Space, error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil {
		return Space{}, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return spaceOf(&stat)
}

func spaceOf(stat *unix.Statfs_t) (Space, error) {
	unit := int64(cmp.Or(stat.Frsize, stat.Bsize)) // Bsize is the best size for a transfer, and not the unit of the counts
	s := Space{Size: int64(stat.Blocks) * unit, Free: int64(stat.Bavail) * unit}
	switch uint32(stat.Type) {
	case unix.TMPFS_MAGIC, unix.RAMFS_MAGIC:
		s.InMemory = true
	case zfsMagic, unix.BTRFS_SUPER_MAGIC, unix.BCACHEFS_SUPER_MAGIC, unix.NILFS_SUPER_MAGIC:
		s.CopyOnWrite = true
	case unix.NFS_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC, unix.FUSE_SUPER_MAGIC: // any file system may be behind them
		s.CopyOnWrite = true
	}
	if s.Size == 0 && !s.InMemory {
		return Space{}, errors.ErrUnsupported
	}
	return s, nil
}
