// Package outbox holds the bytes on their way to one socket.
//
// Any goroutine may append frames. When the socket was quiet and takes them at once, the appending goroutine writes them,
// which spares a second one where there is little to do; otherwise a writer goroutine does, which exists only while there
// is something to write, and frames appended meanwhile go with its next write. Appending never blocks: a producer that must
// not overfill a peer calls Full before it appends, and the drained callback runs when there is room again. Producers
// decide which frames to drop. Buffers that wait for the writer are counted in the budget; see memory.go.
package outbox

import (
	"cmp"
	"errors"
	"io"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/socket"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// ErrClosed is the error of a box that was closed by its owner.
var ErrClosed = errors.New("connection is closed")

// Outbox collects frames for one connection. Its methods are safe for concurrent use. Each idle connection has an outbox, so the fields
// are ordered to fit into 256 bytes.
type Outbox struct {
	conn    net.Conn
	timeout time.Duration // one write may take this long
	drained func()        // called by the writer when a box that was full is half empty
	wrote   func(n int)   // called with the number of bytes that the socket took
	failed  func(error)   // called when a write failed, or frames were dropped for lack of memory

	raw     syscall.RawConn              // nil when the socket cannot be written to without blocking
	attempt func(fd uintptr) (done bool) // writes moving into the socket as far as it goes, bound once
	moving  []byte                       // of attempt: owned by the writer, or by the holder of mu while there is none
	moved   int32                        // by the last attempt

	wasFull atomic.Bool
	short   atomic.Bool  // the share of memory is used up, so the box is full with its first byte
	refused atomic.Bool  // frames were dropped for lack of memory, so only the last one may follow
	waiting atomic.Int64 // bytes appended and not yet written
	written atomic.Uint64

	mu      sync.Mutex
	buf     []byte  // frames appended since the writer last took them
	bodies  *bodies // that belong between those frames
	pooled  *[]byte // came from the pool with buf, and takes a buffer back without an allocation
	memory  memory
	last    time.Duration // when the last write ended, after epoch
	err     error
	idle    *sync.Cond // signalled when the writer ends; nil until Close waits for that
	writing bool
	held    bool // appended frames wait for Uncork
	ended   bool // CloseWrite was called

	limit int32 // bytes waiting from which the box counts as full; constant
}

// Options of New. OnWritable and OnError may be nil; they are called without any lock of the box and must not block.
type Options struct {
	Limit        int           // bytes
	WriteTimeout time.Duration // how long a peer may take for one write before the connection fails; zero is for ever
	OnWritable   func()
	OnError      func(error)
	OnWrite      func(n int) // bytes that reached the socket; called with the box's lock held or not
}

// New returns a box for conn. It starts no goroutine.
func New(conn net.Conn, o Options) *Outbox {
	b := &Outbox{conn: conn, limit: int32(min(o.Limit, math.MaxInt32)), timeout: o.WriteTimeout, drained: o.OnWritable, failed: o.OnError, wrote: o.OnWrite}
	if s, ok := conn.(syscall.Conn); ok {
		if raw, err := s.SyscallConn(); err == nil {
			b.raw, b.attempt = raw, b.writeSocket
		}
	}
	return b
}

// Append calls fill with the waiting bytes, to which fill appends whole frames; they will be written in order. Fill runs
// under the box's lock: it encodes and returns. Append returns false when the connection is gone.
func (b *Outbox) Append(fill func(dst []byte) []byte) bool {
	ok, refusal := b.appendFrames(fill, false)
	if refusal != nil && b.failed != nil {
		b.failed(refusal)
	}
	return ok
}

// AppendLast is Append for the frame that closes the connection, which is also sent after others were refused for lack of memory.
func (b *Outbox) AppendLast(fill func(dst []byte) []byte) bool {
	ok, _ := b.appendFrames(fill, true) // the last frame is not refused
	return ok
}

func (b *Outbox) appendFrames(fill func(dst []byte) []byte, last bool) (ok bool, refusal error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err != nil || b.ended || b.refused.Load() && !last {
		return false, nil
	}
	b.borrow()
	frames, bodies, filled := len(b.buf), b.bodies.size(), false
	defer func() {
		if !filled { // fill has panicked, and its frames are lost
			b.bodies.truncate(bodies)
		}
	}()
	b.buf, filled = fill(b.buf), true
	if (b.writing || b.size() > maxDirect) && !last {
		refusal = b.admit(frames, bodies)
	}
	b.added(b.size() - frames - bodies)
	return refusal == nil, refusal
}

// size returns how many bytes were appended since the writer last took them. The caller holds mu.
func (b *Outbox) size() int { return len(b.buf) + b.bodies.size() }

// Write appends one whole frame that is encoded already. It returns false when the connection is gone.
func (b *Outbox) Write(frame []byte) bool {
	return b.Append(func(dst []byte) []byte { return append(dst, frame...) })
}

// CloseWrite refuses further frames. Waiting ones are still written.
func (b *Outbox) CloseWrite() {
	b.mu.Lock()
	b.ended = true
	b.mu.Unlock()
}

func (b *Outbox) added(n int) {
	if n == 0 {
		if !b.writing && len(b.buf) == 0 { // frames that wait for Uncork stay
			b.releaseBuffer()
		}
		return
	}
	if b.waiting.Add(int64(n)) >= b.fullAt() {
		b.wasFull.Store(true)
	}
	if !b.held {
		b.begin()
	}
}

// begin writes the waiting frames, or starts the writer. The caller holds mu.
func (b *Outbox) begin() {
	if !b.writing && !b.direct() {
		b.writing = true
		b.countBuffers()
		go b.writeLoop() // ends when nothing waits or a write failed
	}
}

// Cork makes frames wait for Uncork, so that the responses to many frames go with one write. The caller must not block for
// long before Uncork. Only one goroutine at a time may cork a box.
func (b *Outbox) Cork() {
	b.mu.Lock()
	b.held = true
	b.mu.Unlock()
}

// Uncork ends Cork.
func (b *Outbox) Uncork() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.held = false
	if len(b.buf) > 0 && b.err == nil {
		b.begin()
	}
}

// UncorkLazily ends Cork, but leaves a few small frames for the next write, so that the responses to a run of requests share one
// without holding up the frames of other goroutines. The caller must call Uncork before it waits for the peer.
func (b *Outbox) UncorkLazily() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.held = false
	if (b.size() > maxLazy || b.wasFull.Load()) && len(b.buf) > 0 && b.err == nil {
		b.begin()
	}
}

const (
	// maxLazy bounds the bytes that UncorkLazily leaves.
	maxLazy = 256
	// quiet is the time without a write after which the appending goroutine writes: with less, collecting is better.
	quiet = 100 * time.Microsecond
	// More than fewFrames bytes at once are a sign that more will follow, so they need longQuiet.
	fewFrames = 2 << 10
	longQuiet = 150 * time.Microsecond
	// maxDirect bounds the bytes that an appending goroutine writes.
	maxDirect = 64 << 10
)

var epoch = time.Now()

// direct writes the waiting frames if the socket was quiet and takes all of them at once. The caller holds mu.
func (b *Outbox) direct() bool {
	if b.raw == nil || b.bodies != nil || len(b.buf) > maxDirect || b.wasFull.Load() {
		return false
	}
	now := time.Since(epoch)
	if since := now - b.last; since < quiet || since < longQuiet && len(b.buf) > fewFrames {
		return false
	}
	b.last = now
	n := b.try(b.buf)
	if n == 0 {
		return false // the writer gets the same error, if it is one, and reports it
	}
	b.count(n)
	b.waiting.Add(-int64(n))
	if n < len(b.buf) {
		b.buf = b.buf[:copy(b.buf, b.buf[n:])]
		return false
	}
	b.buf = b.buf[:0]
	b.releaseBuffer()
	return true
}

// try writes as much as the socket takes at once, and returns how many bytes that was.
func (b *Outbox) try(out []byte) int {
	b.moving, b.moved = out, 0
	err := b.raw.Write(b.attempt)
	b.moving = nil
	if err != nil {
		return 0
	}
	return int(b.moved)
}

// writeSocket is attempt.
func (b *Outbox) writeSocket(fd uintptr) bool {
	if n, err := socket.Write(fd, b.moving); err == nil {
		b.moved = int32(n)
	}
	return true // also after an error: no goroutine waits here
}

// Full reports whether limit bytes or more wait to be written, or any while memory is short. A caller that pauses then is woken through OnWritable.
func (b *Outbox) Full() bool {
	if b.waiting.Load() < b.fullAt() {
		return false
	}
	b.wasFull.Store(true)
	return b.waiting.Load() >= b.fullAt() // else the writer may have passed the mark before it was set
}

func (b *Outbox) count(n int) {
	b.written.Add(uint64(n))
	if b.wrote != nil && n > 0 {
		b.wrote(n)
	}
}

// IsWaiting reports whether any bytes wait to be written.
func (b *Outbox) IsWaiting() bool { return b.waiting.Load() > 0 }

// IsWriting reports whether bytes wait for the peer. Bytes that only wait for Uncork do not count.
func (b *Outbox) IsWriting() bool {
	if !b.IsWaiting() {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.writing
}

// BytesWritten returns the count of bytes that reached the socket.
func (b *Outbox) BytesWritten() uint64 { return b.written.Load() }

// writer is the box as the crash owner of the writer's goroutine: the transport and the callbacks.
type writer Outbox

// Stop ends the box after a panic of the writer.
func (w *writer) Stop(cause error) {
	w.mu.Lock()
	if w.err == nil {
		w.err = cause
	}
	w.writing = false
	if w.idle != nil {
		w.idle.Broadcast()
	}
	w.mu.Unlock()
	if w.failed != nil {
		w.failed(cause)
	}
}

func (b *Outbox) writeLoop() {
	defer crash.Contain((*writer)(b))
	var spare []byte // the last buffer that was written, for reuse
	b.mu.Lock()
	for len(b.buf) > 0 && b.err == nil {
		out, bodies := b.buf, b.bodies
		b.buf, b.bodies, b.memory.flushing = spare, nil, cap(out)+bodies.size()
		b.mu.Unlock()

		err := b.flush(out, bodies)

		b.mu.Lock()
		if spare = out[:0]; cap(out) > biggestKept || b.short.Load() {
			spare = nil
		}
		b.memory.flushing = cap(spare)
		b.uncount()
		if err != nil && b.err == nil { // else its owner has closed the box meanwhile, and there is no error to report
			b.err = err
			b.mu.Unlock()
			if b.failed != nil {
				b.failed(err)
			}
			b.mu.Lock()
		}
	}
	b.writing, b.last, b.memory.flushing = false, time.Since(epoch), 0
	b.giveBack(spare)
	b.releaseBuffer() // an idle connection holds no buffer
	if b.idle != nil {
		b.idle.Broadcast()
	}
	b.mu.Unlock()
}

// maxChunk is the size of one write, so that OnWritable comes while a big box empties.
const maxChunk = 256 << 10

// A Framed connection may need one frame in each write.
type Framed interface {
	// FrameSize returns the size of the first of some whole frames; zero if a write may have any bytes.
	FrameSize(frames []byte) int
}

func (b *Outbox) flush(out []byte, bodies *bodies) error {
	if bodies != nil {
		return b.flushParts(bodies.around(out))
	}
	framed, isFramed := b.conn.(Framed)
	for len(out) > 0 {
		size := min(len(out), maxChunk)
		if isFramed {
			size = cmp.Or(framed.FrameSize(out), size)
		}
		n, err := b.put(out[:size])
		if b.flushed(n); err != nil {
			return err
		}
		out = out[n:]
	}
	return nil
}

// flushed follows a write of the writer.
func (b *Outbox) flushed(n int) {
	b.count(n)
	left := b.waiting.Add(-int64(n))
	if left <= b.fullAt()/2 && b.wasFull.CompareAndSwap(true, false) && b.drained != nil {
		b.drained()
	}
}

// put writes a chunk: as much as the socket takes at once, and then, within the timeout, the rest.
func (b *Outbox) put(chunk []byte) (n int, err error) {
	if b.raw != nil {
		if n = b.try(chunk); n == len(chunk) {
			return n, nil
		}
	}
	more, err := b.withinTimeout(func() (int, error) { return b.conn.Write(chunk[n:]) })
	if n += more; err == nil && n < len(chunk) {
		err = io.ErrShortWrite
	}
	return n, err
}

// withinTimeout makes a write that may block.
func (b *Outbox) withinTimeout(write func() (int, error)) (int, error) {
	if b.timeout <= 0 {
		return write()
	}
	if err := b.conn.SetWriteDeadline(time.Now().Add(b.timeout)); err != nil {
		return 0, err
	}
	n, err := write()
	if b.raw != nil && err == nil {
		err = b.conn.SetWriteDeadline(time.Time{}) // try must not meet it
	}
	return n, err
}
