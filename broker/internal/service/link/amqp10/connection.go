package amqp10

import (
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/stream"
)

const (
	maxFrameBytes = 64 << 10
	// window is the session's window in both directions, which each flow renews. Link credit and TCP bound the transfers.
	window = math.MaxInt32
)

// limits bound the values in a peer's frames and messages.
var limits = frame.Limits{Depth: 64, Elements: 1 << 20}

// A role is the source or the target on a connection. The reader calls the methods whose names begin with "on".
type role interface {
	attach() frame.Attach
	// onFlowLocked follows any flow, after the session's state has been updated.
	onFlowLocked(*frame.Flow) error
	onTransfer(body []byte) error
	onDisposition(body []byte) error
	onDrained() error
	isShort() bool
	onFailure(cause error)
}

// A connection has one session with one link, so it ignores the peer's channel and handle.
type connection struct {
	client *client
	stream *stream.Conn
	role   role

	// Set by the handshake.
	maxFrame       int
	interval       time.Duration // of heartbeats
	peerMaxMessage uint64        // zero for none

	mu            sync.Mutex // guards the rest, and the order of frames that carry it
	nextIncoming  uint32     // transfer ids 2 §2.5.6
	nextOutgoing  uint32
	peerWindow    uint32
	deliveryCount uint32 // 2 §2.6.7
	credit        uint32
	closed        bool
}

func frameSize(src []byte) (int, error) {
	_, n, err := frame.Read(src, maxFrameBytes)
	if err != nil {
		return 0, fmt.Errorf("read from the peer: %w", err)
	} else if n == 0 {
		return len(src) + 1, nil
	}
	return n, nil
}

// performative returns the type and the body of a whole frame; zero for a heartbeat.
func performative(src []byte) (frame.Descriptor, []byte, error) {
	f, _, err := frame.Read(src, maxFrameBytes)
	if err != nil || len(f.Body) == 0 {
		return 0, nil, err
	}
	code, err := f.Performative()
	return code, f.Body, err
}

func (c *connection) handle(src []byte) error {
	code, body, err := performative(src)
	switch {
	case err != nil || code == 0:
		return err
	case code == frame.CodeTransfer:
		return c.role.onTransfer(body)
	case code == frame.CodeDisposition:
		return c.role.onDisposition(body)
	case code == frame.CodeFlow:
		return c.handleFlow(body)
	case code == frame.CodeDetach && c.finish():
		return nil
	}
	return ending(code, body)
}

// ending returns the error for a frame that ends the link, the session or the connection, or that has no place here. The end
// of a link or a session is a refusal, since peers answer so to a message that they cannot handle.
func ending(code frame.Descriptor, body []byte) error {
	p := frame.New(code)
	if err := p.Decode(body, limits); err != nil {
		return err
	}
	switch p := p.(type) {
	case *frame.Detach:
		return &end.Refusal{Err: fmt.Errorf("the peer has detached the link: %s", describe(p.Error))}
	case *frame.End:
		return &end.Refusal{Err: fmt.Errorf("the peer has ended the session: %s", describe(p.Error))}
	case *frame.Close:
		return fmt.Errorf("the peer has closed the connection: %s", describe(p.Error))
	}
	return unexpected(code)
}

func unexpected(code frame.Descriptor) error {
	return fmt.Errorf("the peer has sent an unexpected %v", code)
}

func describe(e *frame.Error) string {
	if e == nil {
		return "it gives no reason"
	}
	return fmt.Sprintf("%.300q", string(e.Condition)+": "+e.Description)
}

func (c *connection) handleFlow(body []byte) error {
	var p frame.Flow
	if err := p.Decode(body, limits); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peerWindow = left(p.IncomingWindow, p.NextIncomingID.Value, c.nextOutgoing)
	if err := c.role.onFlowLocked(&p); err != nil || !p.Echo {
		return err
	}
	return c.sendFlowLocked(false)
}

// left returns how much is left of an allowance that the peer gave when it had seen a count, which has gone on since.
func left(allowance, seen, count uint32) uint32 { return allowance - min(allowance, count-seen) }

func (c *connection) sendFlowLocked(drain bool) error {
	if c.closed {
		return nil
	}
	p := frame.Flow{
		NextIncomingID: frame.Some(c.nextIncoming), IncomingWindow: window, NextOutgoingID: c.nextOutgoing, OutgoingWindow: window,
		Handle: frame.Some[uint32](0), DeliveryCount: frame.Some(c.deliveryCount), LinkCredit: frame.Some(c.credit), Drain: drain,
	}
	return c.stream.Reply(func(dst []byte) []byte {
		dst, _ = frame.AppendFlow(dst, 0, &p, c.maxFrame) // it fits into the smallest frame
		return dst
	})
}

func (c *connection) appendDisposition(dst []byte, role frame.Role, first, last uint32, state frame.State) []byte {
	p := frame.Disposition{Role: role, First: first, Last: frame.Some(last), Settled: true, State: state}
	dst, _ = frame.AppendDisposition(dst, 0, &p, c.maxFrame) // it fits into the smallest frame
	return dst
}

func (c *connection) onEnd(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.role.onFailure(cause)
	}
}

// Close detaches the link, and closes the connection. The peer's detach shows that it has handled all earlier frames, which RabbitMQ
// does not promise for a close alone.
func (c *connection) Close() {
	c.detach()
	c.stream.Close()
}

// detach is Close without the wait. It is idempotent.
func (c *connection) detach() {
	c.mu.Lock()
	if !c.closed {
		c.stream.Append(func(dst []byte) []byte {
			dst, _ = frame.AppendFrame(dst, 0, &frame.Detach{Closed: true}, c.maxFrame) // it fits into the smallest frame
			return dst
		})
	}
	c.closed = true
	c.mu.Unlock()
	c.stream.Flush()
}

// finish follows the peer's detach. If that answers the detach of Close, it sends the close and returns true.
func (c *connection) finish() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		last, _ := frame.AppendFrame(nil, 0, &frame.Close{}, c.maxFrame) // it fits into the smallest frame
		c.stream.Finish(last)
	}
	return c.closed
}
