package endpoint

import (
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/socket"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/turn"
)

// bufferSize is the most that one read returns: some hundred small messages.
const bufferSize = 64 << 10

// largeBuffer is the size of a buffer for frames that just exceed bufferSize. One read then brings several, and none needs memory of its own.
const largeBuffer = 4 * bufferSize

// smallBuffer is the size of a buffer that is part of its connection, and not counted apart.
const smallBuffer = 1 << 10

var (
	buffers      = sync.Pool{New: func() any { return new([bufferSize]byte) }}
	largeBuffers = sync.Pool{New: func() any { return new([largeBuffer]byte) }}
	smallBuffers = sync.Pool{New: func() any { return new([smallBuffer]byte) }}
)

// A Buffer reads from a connection and holds the bytes that were not handled yet. Without memory it borrows some when the
// socket has something to read, where the connection reports that. It belongs to the reader; Conn.Fill decides when it grows
// and when it is released.
type Buffer struct {
	conn net.Conn
	read atomic.Uint64 // bytes since the start

	buf        []byte // nil while the connection is idle
	start, end int    // of the bytes not yet handled

	account *budget.Account // see Conn.openAccount
	counted uint32          // bytes in the account: the size of buf, or more after grow
	grown   bool            // counted is the memory of a partial message

	raw    syscall.RawConn // nil when the connection cannot wait without a buffer
	ready  func(fd uintptr) bool
	failed error     // of ready
	n      int32     // bytes of the last read that did not fail
	waited bool      // the last read found nothing at first
	once   bool      // ready does not ask to be called again
	turn   turn.Turn // paused during a read
}

// Unread returns the bytes that have arrived and were not taken yet. They are valid until the buffer is moved or released.
func (b *Buffer) Unread() []byte { return b.buf[b.start:b.end] }

// Take counts the first n bytes of Unread as handled.
func (b *Buffer) Take(n int) { b.start += n }

// Yield lets other goroutines run if the reader has worked for long and has more to handle. Each read does so too. A reader calls it
// after a request that may have been expensive.
func (b *Buffer) Yield() {
	if b.start < b.end {
		b.turn.Yield()
	}
}

// compact moves the unread bytes to the front.
func (b *Buffer) compact() {
	if b.start > 0 {
		b.start, b.end = 0, copy(b.buf, b.Unread())
	}
}

// moveTo moves the unread bytes to other memory.
func (b *Buffer) moveTo(buf []byte) {
	n := copy(buf, b.Unread())
	b.free()
	b.buf, b.end = buf, n
}

// shrink moves the unread bytes to a small buffer, into which they must fit.
func (b *Buffer) shrink() { b.moveTo(smallBuffers.Get().(*[smallBuffer]byte)[:]) }

// Trim frees a large buffer whose bytes are all handled. A handler may call it before it waits.
func (b *Buffer) Trim() {
	if b.start == b.end && len(b.buf) != smallBuffer {
		b.release()
	}
}

// grow enlarges a buffer that is full with a part of a frame of a size. The memory grows with the bytes that arrive, not with the
// announced size. The budget is asked for all of it at once, twice for the copy that a queue keeps: readers that each had a part
// would wait for each other. An open connection waits for the memory.
func (c *Conn) grow(size int) error {
	b := &c.In
	c.countAsPartial()
	if len(b.buf) == bufferSize && b.grown && 2*size <= largeBuffer && b.account.TryTakePartial(largeBuffer-int64(b.counted)) {
		b.counted = largeBuffer
		b.moveTo(largeBuffers.Get().(*[largeBuffer]byte)[:])
		return nil
	}
	if more := 2*size - int(b.counted); more > 0 {
		if err := c.reserveFrame(int64(more)); err != nil {
			return err
		}
		b.counted += uint32(more)
	}
	size = min(size, 4*len(b.buf))
	b.moveTo(collector.Bytes(size)[:size])
	return nil
}

// countAsPartial declares the buffer of an open connection as the memory of a partial message, until it is released.
func (c *Conn) countAsPartial() {
	if b := &c.In; c.opened && !b.grown {
		b.account.CountAsPartial(int64(b.counted))
		b.grown = true
	}
}

func (c *Conn) reserveFrame(n int64) error {
	const what = "a packet or frame"
	if !c.opened {
		return c.In.account.Take(n, what)
	}
	err := c.Reserve(n, what)
	if err != nil && c.End.Begun() {
		return os.ErrDeadlineExceeded // as for a read that Stop interrupts
	}
	return err
}

// borrow moves the unread bytes of a smaller buffer to memory of the pool. While the share of the connection is used up, it makes
// room in a small buffer instead, so that acknowledgements are still read.
func (b *Buffer) borrow() {
	if !b.account.Fits(bufferSize) {
		if b.compact(); b.buf == nil {
			b.shrink()
		}
		return
	}
	b.moveTo(buffers.Get().(*[bufferSize]byte)[:])
}

// release frees the memory; its content is lost.
func (b *Buffer) release() {
	b.free()
	if b.grown {
		b.account.ReleasePartial(int64(b.counted))
	} else {
		b.account.Add(-int64(b.counted))
	}
	b.counted, b.grown = 0, false
}

// count counts memory of the pool, once the buffer keeps it.
func (b *Buffer) count() {
	if len(b.buf) == bufferSize && b.counted == 0 {
		b.account.Add(bufferSize)
		b.counted = bufferSize
	}
}

func (b *Buffer) free() {
	switch len(b.buf) {
	case bufferSize:
		buffers.Put((*[bufferSize]byte)(b.buf))
	case largeBuffer:
		largeBuffers.Put((*[largeBuffer]byte)(b.buf))
	case smallBuffer:
		smallBuffers.Put((*[smallBuffer]byte)(b.buf))
	}
	b.buf, b.start, b.end = nil, 0, 0
}

// canWait reports whether the connection can wait for something to read without a buffer to read into.
func (b *Buffer) canWait() bool {
	if b.ready == nil {
		if s, ok := b.conn.(syscall.Conn); ok {
			b.raw, _ = s.SyscallConn()
			b.ready = b.readNow
		}
	}
	return b.raw != nil
}

// mayHaveInput reports whether the peer may have sent bytes that were not read. Any goroutine may call it.
func (b *Buffer) mayHaveInput() bool { return mayHaveInput(b.conn) }

func mayHaveInput(conn net.Conn) bool {
	s, ok := conn.(syscall.Conn)
	if !ok {
		return true
	}
	raw, err := s.SyscallConn()
	return err == nil && raw.Control(func(fd uintptr) { ok = socket.HasInput(fd) }) == nil && ok
}

// receive reads once, one byte at least. The buffer must have room. Only a buffer that canWait may have no memory.
func (b *Buffer) receive() error {
	if b.canWait() {
		return b.fillWhenReady()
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

// tryReceive is receive for a buffer without memory that canWait, when there is something to read; otherwise it returns
// false, and the buffer stays without memory.
func (b *Buffer) tryReceive() (ready bool, err error) {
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
	b.failed, b.waited = nil, false
	err := b.raw.Read(b.ready)
	b.turn.Resume()
	if err != nil {
		return err
	}
	switch {
	case b.failed != nil:
		return b.failed
	case b.n == 0:
		return io.EOF
	}
	b.end += int(b.n)
	b.read.Add(uint64(b.n))
	return nil
}

// readNow reads the bytes that have arrived; false asks to be called again when there are some.
func (b *Buffer) readNow(fd uintptr) bool {
	var n int
	var err error
	idle := b.buf == nil
	if idle {
		n, err = b.readFirst(fd)
	} else {
		n, err = socket.Read(fd, b.buf[b.end:])
	}
	if b.failed = err; err == nil {
		b.n = int32(n)
	}
	if b.failed == syscall.EAGAIN {
		b.turn, b.waited = turn.Turn{}, true // the others run while this goroutine waits
		if idle {
			b.release()
		}
	}
	b.count()
	return b.failed != syscall.EAGAIN || b.once
}

// readFirst reads into a buffer without memory. A few bytes end up in a small buffer, which spares writes to the counters that all clients share.
func (b *Buffer) readFirst(fd uintptr) (int, error) {
	if b.n < shortRead {
		return b.readShort(fd)
	}
	b.borrow()
	n, err := socket.Read(fd, b.buf)
	if err == nil && n < smallBuffer && len(b.buf) > smallBuffer {
		b.end = n
		b.shrink()
		b.end = 0 // the caller adds the bytes
	}
	return n, err
}

// shortRead is the size below which a read suggests that the next one fits into a small buffer.
const shortRead = smallBuffer / 8

// readShort is readFirst for a peer that sends single requests. If the bytes fill a small buffer, it borrows memory and reads on.
func (b *Buffer) readShort(fd uintptr) (int, error) {
	b.shrink()
	n, err := socket.Read(fd, b.buf)
	if n < smallBuffer {
		return n, err
	}
	b.end = n
	b.borrow()
	b.end = 0 // the caller adds the bytes
	if n < len(b.buf) {
		more, _ := socket.Read(fd, b.buf[n:]) // the next read notices the end of the connection
		n += more
	}
	return n, nil
}

// Between frames an open connection has no buffer: it waits until there is something to read before it borrows one. A peer that has
// not logged in, and a connection that cannot wait without a buffer, such as TLS, have a small buffer until a read fills it.

// Fill reads once, one byte at least. Slices that alias the buffer are invalid afterwards. The Conn calls Fill before each
// HandleInput; a handler may call it to read a login step by step.
func (c *Conn) Fill() error {
	if err := c.makeRoom(); err != nil {
		return err
	}
	if c.Pacer != nil && c.In.canWait() {
		return c.Pacer.receive(&c.In)
	}
	return c.In.receive()
}

// makeRoom prepares the buffer for a read. A frame that is larger than the buffer gets its own memory.
func (c *Conn) makeRoom() error {
	in := &c.In
	left, small := in.end-in.start, len(in.buf) == smallBuffer
	if left > 0 {
		if c.opened && small && in.end == smallBuffer { // the peer is busy
			in.borrow()
		}
		if left < len(in.buf) {
			in.compact()
			return nil
		}
		return c.grow(max(c.endpoint.wire.FrameSize(in.Unread()), left+1))
	}
	switch {
	case c.opened && in.canWait():
		in.release()
	case c.opened && in.n >= smallBuffer: // the peer is busy
		in.release()
		in.borrow()
	case small:
		in.compact()
	default:
		in.release()
		in.shrink()
	}
	return nil
}
