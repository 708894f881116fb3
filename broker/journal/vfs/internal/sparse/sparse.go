// Package sparse holds the content of a file in memory, for vfs.Memory and the file systems of package vfstest.
package sparse

import (
	"bytes"
	"io"
	"slices"
)

// Content is the content of a file in memory. Like a sparse file it takes no space for the zeros at its end:
// segments of the journal are reserved, and mostly stay empty in tests.
type Content struct {
	data []byte // up to the last byte that is not zero, or further
	size int64
}

// Size returns the length of the file.
func (c *Content) Size() int64 { return c.size }

// Clone returns a copy.
func (c *Content) Clone() Content { return Content{data: slices.Clone(c.data), size: c.size} }

// Extend makes the file at least so long.
func (c *Content) Extend(size int64) { c.size = max(c.size, size) }

// ReadAt implements io.ReaderAt.
func (c *Content) ReadAt(p []byte, off int64) (int, error) {
	if off >= c.size {
		return 0, io.EOF
	}
	n := int(min(int64(len(p)), c.size-off))
	written := 0
	if off < int64(len(c.data)) {
		written = copy(p[:n], c.data[off:])
	}
	clear(p[written:n])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// smallFile is the size up to which a file gets all its memory at once.
const smallFile = 32 << 10

// WriteAt writes p at an offset, and returns its length.
func (c *Content) WriteAt(p []byte, off int64) int {
	end := off + int64(len(p))
	c.Extend(end)
	if off >= int64(len(c.data)) && isZero(p) {
		return len(p)
	}
	if more := end - int64(len(c.data)); more > 0 {
		if c.size <= smallFile {
			more = c.size - int64(len(c.data))
		}
		c.data = slices.Grow(c.data, int(more))[:end]
	}
	return copy(c.data[off:], p)
}

var zeros [4096]byte

func isZero(p []byte) bool {
	for len(p) > len(zeros) {
		if !bytes.Equal(p[:len(zeros)], zeros[:]) {
			return false
		}
		p = p[len(zeros):]
	}
	return bytes.Equal(p, zeros[:len(p)])
}
