package vfs

import (
	"errors"
	"io"
)

// BlockSize is the unit of direct writes. It is the size of a page of the kernel's cache, and of a block of the usual file systems.
const BlockSize = 4096

// A DirectFile writes to an existing file without the kernel's page cache. A write is durable when it returns. Nothing else should read
// or write the file during one of its writes.
type DirectFile interface {
	// Buffer returns the memory from which the file can write. It is valid until Close.
	Buffer() []byte
	// WriteAt writes the beginning of Buffer. The length and the offset are multiples of BlockSize.
	io.WriterAt
	io.Closer
}

// A DirectFS is an FS that may have direct writes.
type DirectFS interface {
	OpenDirect(name string) (DirectFile, error)
}

// OpenDirect opens a file for direct writes. It returns errors.ErrUnsupported if the file system has none.
func OpenDirect(fs FS, name string) (DirectFile, error) {
	if d, ok := fs.(DirectFS); ok {
		return d.OpenDirect(name)
	}
	return nil, errors.ErrUnsupported
}
