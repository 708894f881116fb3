package amqp091

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/stream"
)

const (
	// channel is the one channel of a connection.
	channel = 1
	// maxFrame is the largest frame that a connection agrees to.
	maxFrame = 128 << 10
	// callTimeout bounds the wait for the answer to a method.
	callTimeout = 15 * time.Second
)

// A handler gets what the peer sends without being asked, on the goroutine that reads.
type handler interface {
	// handle takes a frame of the channel. It returns false for the answer to a call.
	handle(id frame.ID, f frame.Frame) (handled bool, err error)
	// endRead follows the frames of one read.
	endRead(*stream.Conn)
	// isShort is stream.Protocol.IsShort.
	isShort() bool
	// fail gets the end of the connection or its channel.
	fail(error)
}

// callsOnly is the handler of a connection that neither consumes nor publishes.
type callsOnly struct{}

func (callsOnly) handle(frame.ID, frame.Frame) (bool, error) { return false, nil }
func (callsOnly) endRead(*stream.Conn)                       {}
func (callsOnly) isShort() bool                              { return false }
func (callsOnly) fail(error)                                 {}

// A conn is a connection with one channel.
type conn struct {
	*stream.Conn
	handler  handler
	frameMax int
	peer     peer

	answers chan answer // has room for the answer to the one call at a time
	isOpen  bool        // the channel; belongs to the caller of call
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

var errNotImplemented = fmt.Errorf("the broker has closed the connection with %d", frame.NotImplemented)

func hasCode(err error, code frame.ReplyCode) bool {
	closed, ok := errors.AsType[*channelError](err)
	return ok && closed.code == code
}

// start begins to read and to send heartbeats, after the handshake.
func (c *conn) start(h handler, heartbeat time.Duration) {
	c.handler, c.answers = h, make(chan answer, 1)
	c.Start(stream.Protocol{
		Size: frameSize, OnFrame: c.handle, OnEnd: h.fail, IsShort: h.isShort,
		OnDrained: func() error {
			h.endRead(c.Conn)
			return nil
		},
		Heartbeat: frame.AppendHeartbeat(nil), Interval: heartbeat / 2, Timeout: 2 * heartbeat,
	})
}

// close sends connection.close after the pending frames, and returns when the goroutines have ended.
func (c *conn) close() {
	c.finish()
	c.Close()
}

// finish is close without the wait. It is idempotent.
func (c *conn) finish() {
	c.Finish(frame.AppendMethod(nil, 0, &frame.ConnectionClose{ReplyCode: uint16(frame.ReplySuccess), ReplyText: "link stops"}))
}

// send sends a method on the channel, and does not wait.
func (c *conn) send(m frame.Method) {
	c.Append(func(dst []byte) []byte { return frame.AppendMethod(dst, channel, m) })
	c.Flush()
}

func frameSize(src []byte) (int, error) {
	if bytes.HasPrefix(src, []byte("AMQP")) {
		return 0, errors.New("the broker does not speak AMQP 0-9-1 at this address: try protocol amqp10")
	}
	if size := frame.Size(src); size <= maxFrame {
		return size, nil
	}
	return 0, errors.New("the peer does not speak AMQP 0-9-1, or sends frames that are too large: check the port and the scheme")
}

// readFrame decodes a whole frame. The payload of a method is its arguments, and the id of another frame is zero.
func readFrame(src []byte) (id frame.ID, f frame.Frame, err error) {
	if f, _, err = frame.Read(src, maxFrame); err == nil && f.Type == frame.TypeMethod {
		id, f.Payload, err = frame.CutID(f.Payload)
	}
	return id, f, err
}

// readMethod decodes the method of a frame, and keeps none of its bytes. A connection.close is an error.
func readMethod(id frame.ID, f frame.Frame) (frame.Method, error) {
	m := id.New()
	if m == nil {
		return nil, fmt.Errorf("the broker has sent an unexpected frame of type %v", f.Type)
	}
	if err := m.Decode(bytes.Clone(f.Payload)); err != nil {
		return nil, err
	}
	if closed, ok := m.(*frame.ConnectionClose); ok {
		if frame.ReplyCode(closed.ReplyCode) == frame.NotImplemented {
			return nil, fmt.Errorf("%w: %s", errNotImplemented, closed.ReplyText)
		}
		return nil, fmt.Errorf("the broker has closed the connection with %d: %s", closed.ReplyCode, closed.ReplyText)
	}
	return m, nil
}

func (c *conn) handle(src []byte) error {
	id, f, err := readFrame(src)
	if err != nil || f.Type == frame.TypeHeartbeat {
		return err
	}
	if f.Channel == channel {
		if handled, err := c.handler.handle(id, f); handled || err != nil {
			return err
		}
	}
	m, err := readMethod(id, f)
	if err != nil {
		return err
	}
	a := answer{method: m}
	switch m := m.(type) {
	case *frame.ConnectionBlocked, *frame.ConnectionUnblocked:
		return nil
	case *frame.ConnectionCloseOk:
		return stream.ErrClosed
	case *frame.ChannelClose:
		a.err = &channelError{frame.ReplyCode(m.ReplyCode), m.ReplyText}
		c.handler.fail(a.err)
		c.send(&frame.ChannelCloseOk{})
	}
	select {
	case c.answers <- a:
		return nil
	default:
		return fmt.Errorf("the broker has sent an unexpected %v", id)
	}
}

// call sends a method on the channel, and returns its answer of type M. It first opens the channel, if that is closed. The connection
// ends if no answer comes.
func call[M frame.Method](ctx context.Context, c *conn, request frame.Method) (m M, err error) {
	if !c.isOpen {
		c.isOpen = true
		if _, err := call[*frame.ChannelOpenOk](ctx, c, &frame.ChannelOpen{}); err != nil {
			return m, err
		}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, callTimeout, fmt.Errorf("the broker has not answered for %v", callTimeout))
	defer cancel()
	c.send(request)
	select {
	case a := <-c.answers:
		if c.isOpen = a.err == nil; !c.isOpen {
			return m, a.err
		}
		if m, ok := a.method.(M); ok {
			return m, nil
		}
		c.Stop(fmt.Errorf("the broker has answered with an unexpected %v", a.method.ID()))
	case <-ctx.Done():
		c.Stop(context.Cause(ctx))
	case <-c.Done():
	}
	return m, c.Err()
}
