package vfs

import (
	"bytes"
	"io"
	"slices"
)

// content is the content of a file in memory. Like a sparse file it takes no space for the zeros at its end:
// segments of the journal are reserved, and mostly stay empty in tests.
type content struct {
	data []byte // up to the last byte that is not zero, or further
	size int64
}

func (c *content) clone() content { return content{data: slices.Clone(c.data), size: c.size} }

func (c *content) extend(size int64) { c.size = max(c.size, size) }

func (c *content) readAt(p []byte, off int64) (int, error) {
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

func (c *content) writeAt(p []byte, off int64) int {
	end := off + int64(len(p))
	c.extend(end)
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
