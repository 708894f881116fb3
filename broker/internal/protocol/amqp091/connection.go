package amqp091

import (
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"unique"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// state is where a connection is between its first byte and its last. §2.2.4
type state uint8

const (
	awaitHeader state = iota
	awaitStartOk
	awaitTuneOk
	awaitOpen
	open
	closing    // connection.close was sent: everything but its answer is ignored
	discarding // closing, and the frames in the input can no longer be delimited
	closed
)

// A connection is one client's connection, and its endpoint.Handler.
type connection struct {
	endpoint.Conn
	endpoint *Endpoint

	// Set by the handshake; immutable once live.
	user       auth.Credentials
	properties unique.Handle[string] // the table of the client's, which many clients share
	mechanism  string
	frameMax   int
	channelMax int
	heartbeat  int32 // seconds; zero is none
	peeks      bool  // the deliveries that the client holds at its end have not failed
	notify     bool  // the client understands basic.cancel from the server
	blockable  bool  // the client understands connection.blocked

	// Owned by the reader.
	state       state
	channels    map[uint16]*channel // written with channelsMu held, so that others may read with it
	current     *channel            // of the last frame; nil or one of channels
	touched     []*channel          // published or settled since the last flush
	waits       []*channel          // were flushed, and may have to wait
	rateLimiter *hub.RateLimiter    // of all channels
	presence    endpoint.Presence
	begun       []*channel // began to assemble a message since the last flush
	routed      int        // pairs of a message and a queue since the last flush
	completed   int64      // bytes in the account for messages that have arrived whole since then

	// Shared with other goroutines.
	sends        atomic.Bool // it has published
	backpressure endpoint.Backpressure
	blocked      bool // connection.blocked was sent; only the endpoint's tick touches it

	channelsMu sync.Mutex
}

var errHeartbeat = errors.New("no heartbeat from the client")

// Identity implements endpoint.Handler.
func (c *connection) Identity() (protocol, clientID string) { return "AMQP 0-9-1", "" }

// HandleInput implements endpoint.Handler. Any byte counts as a heartbeat. §4.2.7
func (c *connection) HandleInput() error {
	c.Heard()
	c.handleRead()
	if c.flush(); c.state == closed {
		return io.EOF
	}
	return nil
}

// HandleStop tells the peer why the broker ends the connection.
func (c *connection) HandleStop(cause error) {
	switch {
	case c.state < awaitOpen: // the peer cannot receive a close yet
	case endpoint.Dismissed(cause):
		c.fail(errorf(frame.ConnectionForced, "%v", cause))
	case errors.Is(cause, budget.ErrExhausted):
		c.fail(errorf(frame.ResourceError, "%v", cause))
	}
}

// HandleWritable implements endpoint.Handler.
func (c *connection) HandleWritable() { c.backpressure.Freed() }

// Shrink does nothing: channels keep little between two reads.
func (c *connection) Shrink() {}

// Close implements endpoint.Handler. A close that it sends waits for no answer.
func (c *connection) Close(cause error) {
	crash.Each(c, func() {
		switch _, panicked := cause.(*crash.Panic); {
		case panicked:
			c.fail(errorf(frame.InternalError, "%v", cause))
		case cause == errHeartbeat:
			c.endpoint.stats.TimedOut.Add(1)
		case c.state == open && errors.Is(cause, budget.ErrExhausted): // a frame cannot be read, and so neither can the answer
			c.fail(errorf(frame.ResourceError, "%v", cause))
			cause = io.EOF // fail has logged it
		}
	}, c.Unlist, c.endChannels, func() { c.presence.Disconnect(&c.Conn, cause) }, c.RemoveExclusive)
}

// handleRead handles every whole frame that has arrived.
func (c *connection) handleRead() {
	if c.state == awaitHeader && !c.handleHeader() {
		return
	}
	for c.state < discarding {
		if c.routed >= endpoint.MaxRouted {
			c.flush()
			c.In.Yield()
		}
		if n, err := c.publishWhole(c.In.Unread()); n > 0 {
			c.In.Take(n)
			if err != nil {
				c.AuditRefusal(err)
				c.handleError(c.current.number, toError(err, frame.BasicPublishID))
			}
			continue
		}
		f, n, err := frame.Read(c.In.Unread(), c.maxFrame())
		if err != nil {
			c.fail(toError(err, 0))
			c.state = max(c.state, discarding)
			return
		}
		if n == 0 {
			return
		}
		c.In.Take(n)
		if err := c.handleFrame(f); err != nil {
			c.AuditRefusal(err)
			c.handleError(f.Channel, toError(err, methodOf(f)))
		}
	}
	if c.state == discarding {
		c.In.Take(len(c.In.Unread()))
	}
}

// maxFrame returns how large the client's next frame may be. Clients that take frame-max for the size of a payload exceed
// it by a frame's overhead, which RabbitMQ lets pass, too.
func (c *connection) maxFrame() int {
	if c.state < open && c.frameMax == 0 {
		return max(c.Config.Limits.PreAuthPacketBytes, frame.MinMax)
	}
	return c.frameMax + frame.Overhead
}

func (c *connection) handleFrame(f frame.Frame) error {
	switch {
	case c.state == closing:
		return c.handleClosing(f)
	case f.Type == frame.TypeHeartbeat:
		if f.Channel != 0 {
			return errorf(frame.FrameError, "heartbeat on channel %d", f.Channel) // §4.2.7
		}
		return nil
	case f.Channel == 0:
		return c.handleOwn(f)
	case c.state != open:
		return errorf(frame.CommandInvalid, "channel %d is used before connection.open", f.Channel)
	}
	if c.current == nil || c.current.number != f.Channel {
		if c.current = c.channels[f.Channel]; c.current == nil {
			return c.handleUnopened(f)
		}
	}
	return c.current.handle(f)
}

// handleOwn handles a frame of channel 0, which is the connection's.
func (c *connection) handleOwn(f frame.Frame) error {
	if f.Type != frame.TypeMethod {
		return errorf(frame.UnexpectedFrame, "%s frame on channel 0", f.Type)
	}
	id, args, err := frame.CutID(f.Payload)
	if err != nil {
		return err
	}
	m, err := decode(id, args)
	if err != nil {
		return err
	}
	return c.handleMethod(m)
}

// decode reads a method that a client may send.
func decode(id frame.ID, args []byte) (frame.Method, error) {
	if !id.FromClient() {
		if !id.Known() {
			return nil, errorf(frame.CommandInvalid, "%v does not exist", id)
		}
		return nil, errorf(frame.CommandInvalid, "%v is not a client's method", id)
	}
	m := id.New()
	return m, m.Decode(args)
}

// handleUnopened handles a frame of a channel that is not open: only channel.open may be.
func (c *connection) handleUnopened(f frame.Frame) error {
	if f.Type != frame.TypeMethod {
		return errorf(frame.ChannelError, "%s frame on channel %d, which is not open", f.Type, f.Channel)
	}
	id, args, err := frame.CutID(f.Payload)
	if err != nil {
		return err
	}
	switch {
	case id == frame.ChannelCloseOkID:
		return nil // both ends closed it at once
	case id != frame.ChannelOpenID:
		return &Error{Code: frame.ChannelError, Text: "expected 'channel.open'", Method: id}
	case int(f.Channel) > c.channelMax:
		return &Error{Code: frame.ChannelError, Text: "channel number is above the negotiated channel_max", Method: id}
	}
	if _, err := decode(id, args); err != nil {
		return err
	}
	if err := c.Account().Take(channelBytes, "a channel"); err != nil {
		return errorf(frame.ResourceError, "%v", err)
	}
	ch := newChannel(c, f.Channel)
	c.channelsMu.Lock()
	c.channels[f.Channel] = ch
	c.channelsMu.Unlock()
	c.Channels.Add(1)
	c.endpoint.Hub.Stats().Churn.ChannelsOpened.Add(1)
	c.send(f.Channel, &frame.ChannelOpenOk{})
	return nil
}

// methodOf returns the method that a frame has; zero for others.
func methodOf(f frame.Frame) (id frame.ID) {
	if f.Type == frame.TypeMethod {
		id, _, _ = frame.CutID(f.Payload)
	}
	return id
}

// handleError closes the channel with an error if there is one and the code allows that, and the connection otherwise.
func (c *connection) handleError(channel uint16, e *Error) {
	if ch := c.channels[channel]; ch != nil && !e.Code.Hard() {
		c.endpoint.stats.ChannelErrors.Add(1)
		c.Log(slog.LevelDebug, "channel closed", "channel", channel, "error", e)
		ch.fail(e)
		return
	}
	c.fail(e)
}

// fail closes the connection for a reason. §1.4.2.10
func (c *connection) fail(e *Error) {
	if c.state >= closing {
		return
	}
	if e.Code != frame.ConnectionForced {
		c.endpoint.stats.Errors.Add(1)
		c.Log(slog.LevelWarn, "connection closed", "error", e)
	}
	reason := endpoint.CloseReason(e.rate, e.Code == frame.ConnectionForced, c.End.Cause())
	c.presence.Closed = events.Disconnected{Reason: reason, Code: int(e.Code), Text: e.Text}
	c.endChannels()
	last := &frame.ConnectionClose{ReplyCode: uint16(e.Code), ReplyText: e.replyText(), ClassID: e.Method.Class(), MethodID: e.Method.Method()}
	c.Out.AppendLast(func(dst []byte) []byte { return frame.AppendMethod(dst, 0, last) })
	c.state = closing
	c.AwaitClose()
}

// handleClosing ignores everything but the end of the connection.
func (c *connection) handleClosing(f frame.Frame) error {
	if f.Channel != 0 {
		return nil
	}
	switch methodOf(f) {
	case frame.ConnectionCloseOkID:
		c.state = closed
	case frame.ConnectionCloseID:
		c.send(0, &frame.ConnectionCloseOk{})
		c.state = closed
	}
	return nil
}

func (c *connection) send(channel uint16, m frame.Method) {
	c.Out.Append(func(dst []byte) []byte { return frame.AppendMethod(dst, channel, m) })
}

// flush submits the work that the channels collected, and waits while the client is over a limit.
func (c *connection) flush() {
	c.submit()
	for i, ch := range c.waits {
		c.waits[i] = nil
		ch.in.publisher.Wait()
	}
	c.waits = c.waits[:0]
}

// submit hands the collected work of the channels to the hub: settled deliveries first, to free space for published
// messages. Data that aliases the read buffer is invalid afterwards.
func (c *connection) submit() {
	for _, ch := range c.touched { // the messages of any channel may have to wait
		ch.flushSettled()
	}
	for i, ch := range c.touched {
		c.touched[i] = nil
		ch.flush()
		c.waits = append(c.waits, ch)
	}
	c.touched = c.touched[:0]
	for i, ch := range c.begun {
		c.begun[i] = nil
		ch.in.detachContent()
	}
	c.Account().ReleasePartial(c.completed)
	c.begun, c.routed, c.completed = c.begun[:0], 0, 0
}

func (c *connection) endChannels() {
	crash.Each(c, c.submit)
	clear(c.waits) // no channel has to wait any more
	c.waits = c.waits[:0]
	for _, ch := range c.channels {
		crash.Each(c, func() { ch.end(nil) })
	}
	c.channelsMu.Lock()
	clear(c.channels)
	c.channelsMu.Unlock()
	c.current = nil
	c.endpoint.Hub.Stats().Churn.ChannelsClosed.AddAny(uint64(c.Channels.Swap(0)))
	c.RemoveExclusive() // before close is sent: the client may connect again and declare them
}
