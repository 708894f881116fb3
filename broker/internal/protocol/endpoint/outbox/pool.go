package outbox

import "sync"

// buffers holds the buffers of idle outboxes. An outbox that has something to write borrows a buffer, so that it need not
// grow a new buffer for each burst.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// biggestKept is the largest buffer that is kept for reuse.
const biggestKept = 4 << 20

// borrow takes a buffer unless there is one. The caller holds mu.
func (b *Outbox) borrow() {
	if b.buf == nil {
		b.pooled = buffers.Get().(*[]byte)
		b.buf, *b.pooled = *b.pooled, nil
	}
}

// giveBack puts a buffer into the pool, unless it is too large. The caller holds mu.
func (b *Outbox) giveBack(buf []byte) {
	if cap(buf) == 0 || cap(buf) > biggestKept {
		return
	}
	if b.pooled == nil {
		b.pooled = new([]byte)
	}
	*b.pooled = buf[:0]
	buffers.Put(b.pooled)
	b.pooled = nil
}

// releaseBuffer gives back the buffer of an idle box. The caller holds mu.
func (b *Outbox) releaseBuffer() {
	b.giveBack(b.buf)
	b.buf, b.pooled, b.bodies = nil, nil, nil
	b.uncount()
}
