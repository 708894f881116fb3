// Package stream runs the connection of a link's end that speaks with one of our codecs. It cuts the input into frames, gathers the
// output into few writes, sends heartbeats and notices a silent peer. The ends for MQTT and AMQP call it.
//
// The reader never waits for the writer, so a peer that reads only after it has written cannot block the connection.
package stream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/dial"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

const (
	// chunkBytes is the size of the read buffer, and of the largest write.
	chunkBytes = 64 << 10
	// shortFrames is how many frames make a batch while memory is short.
	shortFrames = 64
	// keptBytes is the largest buffer that outlives its content.
	keptBytes = 2*chunkBytes + chunkBytes/2
	// maxReplyBytes bounds the replies that wait for a peer which asks and does not read.
	maxReplyBytes = 1 << 20
)

// ReaderBytes estimates the memory of a connection that reads messages, with its goroutines and its read buffer.
const ReaderBytes = keptBytes + 32<<10

// ErrClosed is the cause of a connection that Close has ended.
var ErrClosed = errors.New("the link has closed the connection")

// A Protocol is what a Conn needs from its owner.
type Protocol struct {
	// Size returns the size of the frame that the bytes begin with, or a larger number than their length if they are too few to
	// tell. It refuses a frame that is too large.
	Size func([]byte) (int, error)
	// OnFrame handles a frame, whose bytes are valid during the call. OnDrained follows the last frame of a read.
	OnFrame   func([]byte) error
	OnDrained func() error
	// IsShort reports whether memory is short. OnDrained then also follows every shortFrames frames. It may be nil.
	IsShort func() bool
	// OnLarge precedes the reading of a frame that exceeds the read buffer, and gets its first bytes. It may wait for memory. If it
	// returns false, the frame is skipped. It may be nil.
	OnLarge func(head []byte, size int) (wanted bool)
	// OnEnd is called once, after the last frame.
	OnEnd func(cause error)
	// Heartbeat is written at each Interval. A peer that is silent for Timeout is dead.
	Heartbeat         []byte
	Interval, Timeout time.Duration
}

// A Conn is a connection to a peer. Before Start, one goroutine shakes hands with Write and Next.
type Conn struct {
	conn    net.Conn
	logger  *slog.Logger
	life    context.Context
	cancel  context.CancelCauseFunc
	running sync.WaitGroup
	wake    end.Signal // of the writer
	written end.Signal
	alive   atomic.Bool // the peer has shown life since the last heartbeat
	paused  atomic.Bool

	// Owned by the reader. The unread bytes are in[read:].
	in      []byte
	read    int
	needed  int // bytes of the frame that has not arrived in full, as far as they are known
	skipped int // bytes of a skipped frame that have yet to arrive

	mu      sync.Mutex // guards the rest
	out     []byte
	writing int // bytes that the writer has taken and not yet written
	replies int // bytes of out that Reply has added
	closing bool
}

// New returns a Conn that has no goroutines yet.
func New(conn net.Conn, logger *slog.Logger) *Conn {
	c := &Conn{conn: conn, logger: logger, wake: end.NewSignal(), written: end.NewSignal()}
	c.life, c.cancel = context.WithCancelCause(context.Background())
	return c
}

// Write writes bytes of the handshake.
func (c *Conn) Write(b []byte) error {
	_, err := c.conn.Write(b)
	return err
}

// Next reads a frame of the handshake, which is valid until the next call. Size is as in Protocol.
func (c *Conn) Next(size func([]byte) (int, error)) ([]byte, error) {
	for {
		if frame, err := c.cut(size); frame != nil || err != nil {
			return frame, err
		}
		if err := c.fill(); err != nil {
			return nil, err
		}
	}
}

// cut returns the next frame; nil if it has not arrived in full.
func (c *Conn) cut(size func([]byte) (int, error)) ([]byte, error) {
	unread := c.in[c.read:]
	n, err := size(unread)
	if err != nil || n > len(unread) {
		c.needed = n
		return nil, err
	}
	c.read += n
	return unread[:n:n], nil
}

// trim drops the buffer of a large frame that is handled.
func (c *Conn) trim() {
	if unread := c.in[c.read:]; c.in == nil || cap(c.in) > keptBytes && c.read > 0 && len(unread) < chunkBytes {
		c.in, c.read = append(make([]byte, 0, chunkBytes), unread...), 0
	}
}

// fill reads once. The buffer grows with the bytes that have arrived, never with the size that a frame announces.
func (c *Conn) fill() error {
	c.trim()
	switch {
	case c.read > 0:
		c.in = c.in[:copy(c.in, c.in[c.read:])]
	case len(c.in) == cap(c.in): // the room behind the frame shows the size of the next one
		c.in = append(collector.Bytes(min(2*len(c.in), c.needed+chunkBytes/2)), c.in...)
	}
	n, err := c.conn.Read(c.in[len(c.in):cap(c.in)])
	c.in = c.in[:len(c.in)+n]
	c.read = min(c.skipped, n)
	c.skipped -= c.read
	switch {
	case n > 0:
		c.alive.Store(true)
		return nil // an error comes again
	case errors.Is(err, io.EOF):
		return errors.New("the peer has closed the connection")
	}
	return err
}

// Start starts the goroutines, which Close waits for.
func (c *Conn) Start(p Protocol) {
	c.Spawn(func() { // ends when the socket is closed
		defer func() { p.OnEnd(c.Err()) }()
		crash.Each(c, func() { c.Stop(c.readFrames(&p)) })
	})
	c.Spawn(c.writeOutput)
	c.Spawn(func() { c.beat(&p) })
}

// Spawn runs a function that returns when Done is closed. Its panic ends the connection.
func (c *Conn) Spawn(f func()) {
	c.running.Go(func() {
		defer crash.Contain(c)
		f()
	})
}

func (c *Conn) readFrames(p *Protocol) error {
	isAdmitted := false // OnLarge has had the frame that is arriving
	for frames := 1; ; frames++ {
		frame, err := c.cut(p.Size)
		switch {
		case err != nil:
		case frame != nil:
			isAdmitted = false
			err = p.OnFrame(frame)
			if err == nil && frames%shortFrames == 0 && p.IsShort != nil && p.IsShort() {
				err = c.drain(p)
			}
		default:
			err = c.drain(p)
			if err == nil && !isAdmitted && c.needed > chunkBytes && p.OnLarge != nil {
				isAdmitted = c.admit(p)
			}
			if err == nil {
				err = c.fill()
			}
		}
		if err != nil {
			return err
		}
	}
}

// drain ends a batch of frames. The protocol may wait then, so a large buffer goes first.
func (c *Conn) drain(p *Protocol) error {
	c.trim()
	defer c.Flush()
	return p.OnDrained()
}

// admit asks for the large frame that is arriving, and reports whether the protocol wants it. Otherwise the frame is skipped.
func (c *Conn) admit(p *Protocol) bool {
	head := c.in[c.read:]
	wanted := p.OnLarge(head, c.needed)
	if !wanted {
		c.read, c.skipped = len(c.in), c.needed-len(head)
	}
	return wanted
}

func (c *Conn) writeOutput() {
	var batch []byte
	for {
		select {
		case <-c.wake:
		case <-c.Done():
			return
		}
		c.mu.Lock()
		batch, c.out = c.out, batch[:0]
		c.writing, c.replies = len(batch), 0
		c.mu.Unlock()
		for chunk := range slices.Chunk(batch, chunkBytes) {
			if err := c.Write(chunk); err != nil {
				c.awaitReader() // the peer's last frame may have a better cause
				c.Stop(err)
				return
			}
			if len(chunk) == chunkBytes { // on a slow line, the heartbeat waits behind a large message
				c.alive.Store(true)
			}
		}
		if cap(batch) > keptBytes {
			batch = nil
		}
		c.mu.Lock()
		c.writing = 0
		c.mu.Unlock()
		c.written.Raise()
	}
}

// awaitReader gives the reader time to end the connection.
func (c *Conn) awaitReader() {
	select {
	case <-c.Done():
	case <-time.After(end.CloseTimeout):
	}
}

func (c *Conn) beat(p *Protocol) {
	ticker := time.NewTicker(p.Interval)
	defer ticker.Stop()
	for silence := time.Duration(0); silence < p.Timeout; {
		select {
		case <-ticker.C:
		case <-c.Done():
			return
		}
		if silence += p.Interval; c.alive.Swap(false) || c.paused.Load() {
			silence = 0
		}
		c.Append(func(dst []byte) []byte {
			if len(dst) > 0 {
				return dst
			}
			return append(dst, p.Heartbeat...)
		})
		c.Flush()
	}
	c.Stop(fmt.Errorf("the peer has been silent for %v", p.Timeout))
}

// Pause runs a function in which the reader waits. Heartbeats go on, and only their failure shows a dead peer: its answers are not read.
func (c *Conn) Pause(wait func()) {
	c.Flush()
	c.paused.Store(true)
	defer c.paused.Store(false)
	wait()
	c.alive.Store(true)
}

// Append adds output, which waits for Flush. It reports whether there is room for more; if not, the caller calls Drain.
func (c *Conn) Append(add func(dst []byte) []byte) (hasRoom bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closing {
		c.out = add(c.out)
	}
	return len(c.out) < chunkBytes
}

// Reply is Append for the reader, which must not wait. It fails when too many replies wait.
func (c *Conn) Reply(add func(dst []byte) []byte) (err error) {
	c.Append(func(dst []byte) []byte {
		before := len(dst)
		dst = add(dst)
		if c.replies += len(dst) - before; c.replies > maxReplyBytes {
			err = errors.New("the peer asks for replies and does not read them")
		}
		return dst
	})
	return err
}

// Flush has the output written, and does not wait.
func (c *Conn) Flush() { c.wake.Raise() }

// Drain waits until the output is written. One goroutine at a time calls it.
func (c *Conn) Drain(ctx context.Context) error {
	for {
		c.mu.Lock()
		left, closing := len(c.out)+c.writing, c.closing
		c.mu.Unlock()
		if closing { // some output may have been dropped
			return ErrClosed
		}
		if left == 0 {
			return c.Err()
		}
		if err := c.Await(ctx, c.written); err != nil {
			return err
		}
	}
}

// Await flushes, and waits for a signal. It fails when the context or the connection ends first.
func (c *Conn) Await(ctx context.Context, signal <-chan struct{}) error {
	c.Flush()
	select {
	case <-signal:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-c.Done():
		return c.Err()
	}
}

// Context ends with the connection.
func (c *Conn) Context() context.Context { return c.life }

// Done is closed when the connection has ended.
func (c *Conn) Done() <-chan struct{} { return c.life.Done() }

// Err returns why the connection has ended; nil before that.
func (c *Conn) Err() error { return context.Cause(c.life) }

// Stop ends the connection at once. The first cause counts.
func (c *Conn) Stop(cause error) {
	if _, ok := errors.AsType[*crash.Panic](cause); ok {
		crash.Log(c.logger, "connection of a link ends because of an internal error; please report it", cause)
	}
	c.cancel(cause)
	dial.Abort(c.conn)
}

// Finish has the output written, and then the last bytes. Later output is dropped.
func (c *Conn) Finish(last []byte) {
	c.Append(func(dst []byte) []byte {
		c.closing = true
		return append(dst, last...)
	})
	c.Flush()
}

// Close follows the protocol's goodbye, and returns when the goroutines have ended. It waits up to end.CloseTimeout for the peer to end
// the connection: closing the socket first could reset it, and the peer would lose what it has not yet read.
func (c *Conn) Close() {
	c.awaitReader()
	c.Stop(ErrClosed)
	c.running.Wait()
}
