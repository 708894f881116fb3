package vfs

import (
	"errors"
	"io"
	"unsafe"
)

// BlockSize is the unit of direct writes.
const BlockSize = 4096

// A DirectFile writes past the page cache, and each write is durable when it returns. Offset and length must be multiples of
// BlockSize, and the data must lie at the start of a buffer from NewBlocks. After an error that is errors.ErrUnsupported the caller
// may repeat the write through a File. A DirectFile is not safe for concurrent use.
type DirectFile interface {
	io.WriterAt
	io.Closer
}

// A DirectFS is an FS that can open its files for direct writes too.
type DirectFS interface {
	// OpenDirect opens an existing file. Files of the same name see what a finished write has written.
	OpenDirect(name string) (DirectFile, error)
}

// OpenDirect opens an existing file for direct writes. The error is errors.ErrUnsupported if the file system has none.
func OpenDirect(fs FS, name string) (DirectFile, error) {
	if direct, ok := fs.(DirectFS); ok {
		return direct.OpenDirect(name)
	}
	return nil, errors.ErrUnsupported
}

// NewBlocks returns an empty buffer that begins at a multiple of BlockSize in memory, and has at least the given capacity.
func NewBlocks(capacity int) []byte {
	b := make([]byte, capacity+BlockSize)
	skip := -uintptr(unsafe.Pointer(unsafe.SliceData(b))) % BlockSize
	return b[skip:skip]
}
