package journal

import "github.com/turnstone-mq/turnstone/broker/journal/vfs"

// blocks is the buffer of a commit. A commit is written in whole blocks: direct writes require that, and the page cache would read a
// partly written block from the disk first. So the buffer begins with the earlier bytes of its first block, and zeros fill its last one.
type blocks struct {
	offset int64  // of data in the segment; a multiple of vfs.BlockSize
	data   []byte // aligned in memory
}

// end returns the offset in the segment at which the next record goes.
func (b *blocks) end() int64 { return b.offset + int64(len(b.data)) }

// resume continues a segment behind its present content.
func (b *blocks) resume(content []byte) {
	rest := content[len(content)-len(content)%vfs.BlockSize:]
	b.offset, b.data = int64(len(content)-len(rest)), b.data[:0]
	b.reserve(len(rest))
	b.data = append(b.data, rest...)
}

// reserve makes room to append so many bytes. Appending beyond it would lose the alignment.
func (b *blocks) reserve(bytes int) {
	if need := len(b.data) + bytes + vfs.BlockSize; need > cap(b.data) {
		b.data = append(vfs.NewBlocks(max(need, min(2*cap(b.data), maxBatch))), b.data...)
	}
}

// padded returns the bytes to write at the offset, in a segment of some size.
func (b *blocks) padded(size int64) []byte {
	whole := (len(b.data) + vfs.BlockSize - 1) / vfs.BlockSize * vfs.BlockSize
	padded := b.data[:min(int64(whole), size-b.offset)]
	clear(padded[len(b.data):])
	return padded
}

// advance drops the whole blocks after they were written.
func (b *blocks) advance() {
	whole := len(b.data) - len(b.data)%vfs.BlockSize
	rest := b.data[whole:]
	if cap(b.data) > 2*maxBatch { // one large append must not hold memory for ever
		b.data = vfs.NewBlocks(vfs.BlockSize)
	}
	b.offset, b.data = b.offset+int64(whole), append(b.data[:0], rest...)
}
