package raftgroup

import (
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/pool"
)

// A Buffer is pooled memory in which a proposal is built. A group without peers writes and applies the entry from there, without a copy.
type Buffer struct{ Data []byte }

var buffers = sync.Pool{New: func() any { return new(Buffer) }}

// maxPooledBuffer is the largest capacity in bytes that is pooled.
const maxPooledBuffer = 1 << 20

// NewBuffer returns an empty buffer.
func NewBuffer() *Buffer { return buffers.Get().(*Buffer) }

// Free returns the buffer to the pool. It does nothing to a nil buffer.
func (b *Buffer) Free() {
	if b != nil && cap(b.Data) <= maxPooledBuffer {
		pool.Poison(b.Data)
		b.Data = b.Data[:0]
		buffers.Put(b)
	}
}
