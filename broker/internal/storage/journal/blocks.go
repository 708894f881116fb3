package journal

import "slices"

// blockSize is the size of a page of the kernel's cache, and of a block of the usual file systems.
const blockSize = 4096

// blocks is the buffer of a commit, which is written in whole blocks. The kernel would read a partly written block from the disk first
// if it is not in the cache, as in a file that is reused under a memory limit. So the buffer begins with the earlier bytes of its
// first block, and zeros fill its last one.
type blocks struct {
	offset int64 // of data in the segment; a multiple of blockSize
	data   []byte
}

// end returns the offset in the segment at which the next record goes.
func (b *blocks) end() int64 { return b.offset + int64(len(b.data)) }

// resume continues a segment behind its present content.
func (b *blocks) resume(content []byte) {
	whole := len(content) - len(content)%blockSize
	b.offset, b.data = int64(whole), append(b.data[:0], content[whole:]...)
}

// padded returns the bytes to write at the offset, in a segment of some size.
func (b *blocks) padded(size int64) []byte {
	length := int(min(int64(len(b.data)+blockSize-1)/blockSize*blockSize, size-b.offset))
	b.data = slices.Grow(b.data, length-len(b.data))
	clear(b.data[len(b.data):length])
	return b.data[:length]
}

// advance drops the whole blocks after they were written.
func (b *blocks) advance() {
	whole := len(b.data) - len(b.data)%blockSize
	rest := b.data[whole:]
	if cap(b.data) > 2*maxBatch { // one large append must not hold memory for ever
		b.data = nil
	}
	b.offset, b.data = b.offset+int64(whole), append(b.data[:0], rest...)
}
