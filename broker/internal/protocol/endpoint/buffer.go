package endpoint

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/turn"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint/socket"
)

// bufferSize is the most that one read returns: some hundred small messages.
const bufferSize = 64 << 10

// SmallBuffer is the size of a buffer that is part of its connection, and not counted apart.
const SmallBuffer = 1 << 10

var buffers = sync.Pool{New: func() any { return new([bufferSize]byte) }}

// A Buffer reads from a connection and holds the bytes that were not handled yet. Without memory it borrows some when the
// socket has something to read, where the connection reports that. Its owner, the reader, decides when it grows and when it
// is released: see Input.
type Buffer struct {
	conn net.Conn
	read atomic.Uint64 // bytes since the start

	pooled     *[bufferSize]byte // the array behind buf, unless resize made that
	buf        []byte            // nil while the connection is idle
	start, end int               // of the bytes not yet handled

	account *budget.Account // see OpenAccount
	counted int             // bytes in the account: the size of buf, or more after Grow

	raw    syscall.RawConn // nil when the connection cannot wait without a buffer
	ready  func(fd uintptr) bool
	failed error     // of ready
	n      int32     // bytes of the last read
	waited bool      // the last read found nothing at first
	once   bool      // ready does not ask to be called again
	turn   turn.Turn // paused during a read
}

// NewBuffer returns the buffer of a connection, without memory.
func NewBuffer(conn net.Conn) Buffer { return Buffer{conn: conn, turn: turn.Begin()} }

// Unread returns the bytes that have arrived and were not taken yet. They are valid until the buffer is moved or released.
func (b *Buffer) Unread() []byte { return b.buf[b.start:b.end] }

// Take counts the first n bytes of Unread as handled.
func (b *Buffer) Take(n int) { b.start += n }

// Socket returns the socket of a connection that can wait without a buffer; nil for any other.
func (b *Buffer) Socket() syscall.RawConn { return b.raw }

// Size returns how many bytes of memory the buffer has.
func (b *Buffer) Size() int { return len(b.buf) }

// Full reports whether reads have reached the end of the memory.
func (b *Buffer) Full() bool { return b.end == len(b.buf) }

// LastRead returns how many bytes the last read brought.
func (b *Buffer) LastRead() int { return int(b.n) }

// BytesRead returns how many bytes all reads brought. Any goroutine may call it.
func (b *Buffer) BytesRead() uint64 { return b.read.Load() }

// Yield lets other goroutines run if the reader has worked for long and has more to handle. Each read does so too. A reader calls it
// after a request that may have been expensive.
func (b *Buffer) Yield() {
	if b.start < b.end {
		b.turn.Yield()
	}
}

// Compact moves the unread bytes to the front.
func (b *Buffer) Compact() {
	if b.start > 0 {
		b.start, b.end = 0, copy(b.buf, b.Unread())
	}
}

// Shrink moves the unread bytes to memory of the size SmallBuffer.
func (b *Buffer) Shrink() { b.resize(SmallBuffer) }

func (b *Buffer) resize(size int) {
	buf := make([]byte, size)
	n := copy(buf, b.Unread())
	b.free()
	b.buf, b.end = buf, n
}

// Grow enlarges a buffer that is full with a part of a frame of a size. The memory grows with the bytes that arrive, not with the
// announced size. The budget is asked for all of it at once, twice for the copy that a queue keeps: readers that each had a part
// would wait for each other. End is nil for a reader that must not wait.
func (b *Buffer) Grow(size int, end *Ending) (err error) {
	if more := 2*size - b.counted; more > 0 {
		const what = "a packet or frame"
		if end == nil {
			err = b.account.Take(int64(more), what)
		} else {
			err = Reserve(b.account, int64(more), what, end)
		}
		if err != nil {
			return err
		}
		b.counted += more
	}
	b.resize(min(size, 4*len(b.buf)))
	return nil
}

// Borrow moves the unread bytes of a smaller buffer to memory of the pool. While the share of the connection is used up, it makes
// room in a small buffer instead, so that acknowledgements are still read.
func (b *Buffer) Borrow() {
	if !b.account.Fits(bufferSize) {
		if b.Compact(); b.buf == nil {
			b.Shrink()
		}
		return
	}
	b.pooled = buffers.Get().(*[bufferSize]byte)
	n := copy(b.pooled[:], b.Unread())
	b.buf, b.start, b.end = b.pooled[:], 0, n
}

// Release frees the memory; its content is lost.
func (b *Buffer) Release() {
	b.free()
	b.account.Add(int64(-b.counted))
	b.counted = 0
}

// count counts memory of the pool, once the buffer keeps it.
func (b *Buffer) count() {
	if b.pooled != nil && b.counted == 0 {
		b.account.Add(bufferSize)
		b.counted = bufferSize
	}
}

func (b *Buffer) free() {
	if b.pooled != nil {
		buffers.Put(b.pooled)
	}
	b.pooled, b.buf, b.start, b.end = nil, nil, 0, 0
}

// CanWait reports whether the connection can wait for something to read without a buffer to read into.
func (b *Buffer) CanWait() bool {
	if b.ready == nil {
		if s, ok := b.conn.(syscall.Conn); ok {
			b.raw, _ = s.SyscallConn()
			b.ready = b.readNow
		}
	}
	return b.raw != nil
}

// Receive reads once, one byte at least. The buffer must have room, or no memory.
func (b *Buffer) Receive() error {
	if b.CanWait() {
		return b.fillWhenReady()
	}
	if b.buf == nil {
		b.Borrow()
	}
	b.count()
	b.turn.Pause()
	n, err := b.conn.Read(b.buf[b.end:])
	b.turn.Resume()
	if b.n, b.end = int32(n), b.end+n; n > 0 {
		b.read.Add(uint64(n))
		return nil
	}
	return err
}

// TryReceive is Receive for a buffer without memory that CanWait, when there is something to read; otherwise it returns
// false, and the buffer stays without memory.
func (b *Buffer) TryReceive() (ready bool, err error) {
	b.once = true
	err = b.fillWhenReady()
	b.once = false
	if b.failed == syscall.EAGAIN && err == b.failed {
		return false, nil
	}
	return err == nil, err
}

func (b *Buffer) fillWhenReady() error {
	if b.waited { // as a client does that awaits each response, however long that took
		b.turn.PauseInPlace()
	} else {
		b.turn.Pause()
	}
	b.n, b.failed, b.waited = 0, nil, false
	err := b.raw.Read(b.ready)
	b.turn.Resume()
	if err != nil {
		return err
	}
	b.end += int(b.n)
	switch {
	case b.failed != nil:
		return b.failed
	case b.n == 0:
		return io.EOF
	}
	b.read.Add(uint64(b.n))
	return nil
}

// readNow reads the bytes that have arrived; false asks to be called again when there are some.
func (b *Buffer) readNow(fd uintptr) bool {
	idle := b.buf == nil
	if idle {
		b.Borrow()
	}
	n, err := socket.Read(fd, b.buf[b.end:])
	b.n, b.failed = int32(n), err
	if b.failed == syscall.EAGAIN {
		b.turn, b.waited = turn.Turn{}, true // the others run while this goroutine waits
		if idle {
			b.Release()
		}
	}
	b.count()
	return b.failed != syscall.EAGAIN || b.once
}
