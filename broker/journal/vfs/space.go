package vfs

import (
	"errors"
	"syscall"
)

// Space describes the volume of a directory.
type Space struct {
	Size int64 // bytes; zero for a file system in memory that has no limit
	Free int64 // bytes that the process may still use; negative if the files exceed a limit
	// InMemory means that the files take memory of the process's control group.
	InMemory bool
	// Soft means that the file system allocates files beyond Size, so the process must keep the limit by itself.
	Soft bool
	// CopyOnWrite means that a write may need new blocks, also in a part of a file that was preallocated or written before.
	CopyOnWrite bool
}

// A SpaceFS is an FS that may know its space.
type SpaceFS interface {
	Space(dir string) (Space, error)
}

// SpaceOf returns the space of a directory's volume. It returns errors.ErrUnsupported if the file system does not know its space.
func SpaceOf(fs FS, dir string) (Space, error) {
	if s, ok := fs.(SpaceFS); ok {
		return s.Space(dir)
	}
	return Space{}, errors.ErrUnsupported
}

// IsFull reports whether an error means that the volume is full, or that a quota is used up.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }
