package amqp091

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/dial"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

const (
	// channel is the one channel of a connection.
	channel = 1
	// maxFrame is the largest frame that a connection agrees to.
	maxFrame = 128 << 10
	// minBuffer is the size of the buffers of an idle connection.
	minBuffer = 4 << 10
	// callTimeout bounds the wait for the answer to a method.
	callTimeout = 15 * time.Second
)

// A handler gets what the peer sends without being asked, on the goroutine that reads.
type handler interface {
	// handle takes a frame of the channel. It returns false for the answer to a call.
	handle(id frame.ID, f frame.Frame) (handled bool, err error)
	// endRead follows the frames of one read.
	endRead(done <-chan struct{})
	// fail gets the end of the connection or its channel. Any goroutine may call it.
	fail(error)
}

// A conn is a connection with one channel. One goroutine reads and one writes, so no method waits for the socket.
type conn struct {
	socket    net.Conn
	heartbeat time.Duration
	handler   handler // nil for a connection that only makes calls
	logger    *slog.Logger

	// Set by the handshake.
	frameMax int
	peer     peer

	answers chan answer // has room for the answer to the one call at a time
	closed  bool        // the peer has closed the channel; belongs to the caller of call

	mu      sync.Mutex // guards out and tuned
	out     []byte     // bounded by the link's messages in flight
	tuned   bool       // heartbeats may be sent
	wake    end.Signal
	once    sync.Once
	err     error // set before done is closed
	done    chan struct{}
	running sync.WaitGroup
}

// A peer is the broker at the other end of a connection.
type peer struct{ location, cluster, vhost string }

type answer struct {
	method frame.Method
	err    error
}

// A channelError is the reason for which the peer has closed the channel.
type channelError struct {
	code frame.ReplyCode
	text string
}

func (e *channelError) Error() string {
	return fmt.Sprintf("the broker answers %d: %s", e.code, e.text)
}

func hasCode(err error, code frame.ReplyCode) bool {
	closed, ok := errors.AsType[*channelError](err)
	return ok && closed.code == code
}

var errClosed = errors.New("the connection is closed")

func start(socket net.Conn, heartbeat time.Duration, h handler, logger *slog.Logger) *conn {
	c := &conn{
		socket: socket, heartbeat: heartbeat, handler: h, logger: logger, frameMax: maxFrame,
		answers: make(chan answer, 1), wake: end.NewSignal(), done: make(chan struct{}),
	}
	c.running.Go(c.read)  // ends when the socket is closed
	c.running.Go(c.write) // ends when done is closed
	return c
}

// Stop ends the connection after a panic. It implements crash.Owner.
func (c *conn) Stop(cause error) {
	crash.Log(c.logger, "connection of a link ends because of an internal error; please report it", cause)
	c.end(cause)
}

// end closes the socket. The first reason counts.
func (c *conn) end(reason error) {
	c.once.Do(func() {
		c.err = reason
		close(c.done)
		dial.Abort(c.socket)
	})
}

// close says goodbye behind all that was sent, and returns when the goroutines have ended.
func (c *conn) close() {
	c.send(0, &frame.ConnectionClose{ReplyCode: uint16(frame.ReplySuccess), ReplyText: "link stops"})
	syncs.Sleep(end.CloseTimeout, c.done)
	c.abort()
}

func (c *conn) abort() {
	c.end(errClosed)
	c.running.Wait()
}

// append adds frames to those that wait for the socket.
func (c *conn) append(frames func(dst []byte) []byte) {
	c.mu.Lock()
	c.out = frames(c.out)
	c.mu.Unlock()
	c.wake.Raise()
}

func (c *conn) send(number uint16, m frame.Method) {
	c.append(func(dst []byte) []byte { return frame.AppendMethod(dst, number, m) })
}

func (c *conn) write() {
	defer crash.Contain(c)
	ticker := time.NewTicker(c.heartbeat / 2)
	defer ticker.Stop()
	var writing []byte
	for idle := true; ; {
		ticked := false
		select {
		case <-c.done:
			return
		case <-c.wake:
			idle = false
		case <-ticker.C:
			ticked = true
		}
		c.mu.Lock()
		if ticked && idle && c.tuned && len(c.out) == 0 {
			c.out, writing = frame.AppendHeartbeat(nil), nil // which also frees the buffers
		}
		writing, c.out = c.out, writing[:0]
		c.mu.Unlock()
		if idle = idle || ticked; len(writing) == 0 {
			continue
		}
		if _, err := c.socket.Write(writing); err != nil {
			syncs.Sleep(end.CloseTimeout, c.done) // the reader may find the peer's reason
			c.end(err)
		}
	}
}

func (c *conn) read() {
	defer crash.Contain(c)
	defer func() {
		if c.end(errClosed); c.handler != nil {
			c.handler.fail(c.err)
		}
	}()
	buffer, filled := make([]byte, minBuffer), 0
	for {
		c.socket.SetReadDeadline(time.Now().Add(2 * c.heartbeat)) //nolint:errcheck // the read fails too
		n, err := c.socket.Read(buffer[filled:])
		filled += n
		used, malformed := c.handleFrames(buffer[:filled])
		if err = errors.Join(malformed, explain(err, c.heartbeat)); err != nil {
			c.end(err)
			return
		}
		if c.handler != nil {
			c.handler.endRead(c.done)
		}
		rest := buffer[used:filled]
		switch {
		case filled == len(buffer) && len(buffer) < maxFrame:
			buffer = make([]byte, min(4*len(buffer), maxFrame))
		case filled == frame.Overhead && used == filled && len(buffer) > minBuffer: // a heartbeat: the connection is idle
			buffer = make([]byte, minBuffer)
		}
		filled = copy(buffer, rest)
	}
}

func explain(err error, heartbeat time.Duration) error {
	switch {
	case errors.Is(err, io.EOF):
		return errors.New("the broker has closed the connection")
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("the broker has been silent for %v", 2*heartbeat)
	}
	return err
}

// handleFrames handles the complete frames in the bytes of a read, and returns their length.
func (c *conn) handleFrames(src []byte) (used int, err error) {
	if len(src) >= 4 && string(src[:4]) == "AMQP" {
		return 0, errors.New("the broker does not speak AMQP 0-9-1 at this address: set protocol")
	}
	for {
		f, n, err := frame.Read(src[used:], maxFrame)
		if err == nil && n > 0 && f.Type != frame.TypeHeartbeat {
			err = c.handle(f)
		}
		if used += n; err != nil || n == 0 {
			return used, err
		}
	}
}

func (c *conn) handle(f frame.Frame) (err error) {
	var id frame.ID
	if f.Type == frame.TypeMethod {
		if id, f.Payload, err = frame.CutID(f.Payload); err != nil {
			return err
		}
	}
	if f.Channel == channel && c.handler != nil {
		if handled, err := c.handler.handle(id, f); handled || err != nil {
			return err
		}
	}
	m := id.New()
	if m == nil {
		return fmt.Errorf("the broker has sent an unexpected frame of type %v", f.Type)
	}
	if err := m.Decode(append([]byte(nil), f.Payload...)); err != nil {
		return err
	}
	return c.handleMethod(m)
}

func (c *conn) handleMethod(m frame.Method) error {
	a := answer{method: m}
	switch m := m.(type) {
	case *frame.ConnectionBlocked, *frame.ConnectionUnblocked:
		return nil
	case *frame.ConnectionCloseOk:
		return errClosed
	case *frame.ConnectionClose:
		return fmt.Errorf("the broker has closed the connection with %d: %s", m.ReplyCode, m.ReplyText)
	case *frame.ChannelClose:
		c.send(channel, &frame.ChannelCloseOk{})
		if a.err = (&channelError{frame.ReplyCode(m.ReplyCode), m.ReplyText}); c.handler != nil {
			c.handler.fail(a.err)
		}
	}
	select {
	case c.answers <- a:
		return nil
	default:
		return fmt.Errorf("the broker has sent an unexpected %v", m.ID())
	}
}

// await returns the next answer, which must be a method of type M. The connection ends if none comes.
func await[M frame.Method](ctx context.Context, c *conn) (m M, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, callTimeout, fmt.Errorf("the broker has not answered for %v", callTimeout))
	defer cancel()
	select {
	case a := <-c.answers:
		if c.closed = a.err != nil; c.closed {
			return m, a.err
		}
		if m, ok := a.method.(M); ok {
			return m, nil
		}
		c.end(fmt.Errorf("the broker has answered with an unexpected %v", a.method.ID()))
	case <-ctx.Done():
		c.end(context.Cause(ctx))
	case <-c.done:
	}
	return m, c.err
}

// call sends a method on the channel, and returns its answer of type M. It opens the channel again if the last call has closed it.
func call[M frame.Method](ctx context.Context, c *conn, request frame.Method) (m M, err error) {
	if c.closed {
		c.send(channel, &frame.ChannelOpen{})
		if _, err := await[*frame.ChannelOpenOk](ctx, c); err != nil {
			return m, err
		}
	}
	c.send(channel, request)
	return await[M](ctx, c)
}
