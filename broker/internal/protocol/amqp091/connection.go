package amqp091

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"
	"unique"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint/outbox"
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

// connection is one client's connection.
type connection struct {
	// Immutable.
	endpoint *Endpoint
	conn     net.Conn
	out      *outbox.Outbox
	origin   uint64
	since    time.Time
	config   config.Config // at the start: limits do not change under a connection

	// Set by the handshake; immutable once live.
	user       auth.Credentials
	host       *hub.VirtualHost
	access     *auth.Access
	properties unique.Handle[string] // the table of the client's, which many clients share
	mechanism  string
	frameMax   int
	channelMax int
	heartbeat  int64 // seconds; zero is none
	notify     bool  // the client understands basic.cancel from the server
	blockable  bool  // the client understands connection.blocked
	account    *budget.Account

	// Owned by the reader.
	state       state
	in          endpoint.Input
	channels    map[uint16]*channel // written with channelsMu held, so that others may read with it
	current     *channel            // of the last frame; nil or one of channels
	touched     []*channel          // published or settled since the last flush
	waits       []*channel          // were flushed, and may have to wait
	rateLimiter *hub.RateLimiter    // of all channels
	presence    endpoint.Presence
	begun       []*channel // began to assemble a message since the last flush
	routed      int        // pairs of a message and a queue since the last flush
	completed   int64      // bytes in the account for messages that have arrived whole since then
	teardown    hub.Teardown

	// Shared with other goroutines.
	live         atomic.Bool // open: other goroutines may read the fields that the handshake set
	channelCount atomic.Int32
	publishers   atomic.Int32 // open channels that have published
	blockage     hub.Blockage
	reading      atomic.Bool        // the reader waits for the peer
	heard        atomic.Bool        // something arrived since the last beat
	sends        atomic.Bool        // it has published
	overdue      atomic.Bool        // the reader is to look for deliveries whose time is up
	traffic      endpoint.Heartbeat // only tick touches it
	backpressure endpoint.Backpressure
	blocked      bool // connection.blocked was sent; only the endpoint's tick touches it

	channelsMu sync.Mutex

	end endpoint.Ending // begun by Stop
}

var errHeartbeat = errors.New("no heartbeat from the client")

func newConnection(e *Endpoint, conn net.Conn) *connection {
	c := &connection{
		endpoint: e,
		conn:     conn,
		origin:   e.hub.NewOrigin(),
		since:    time.Now(),
		config:   e.hub.Config(),
		channels: make(map[uint16]*channel),
	}
	c.in = endpoint.NewInput(conn, frame.Size)
	c.out = endpoint.NewOutbox(conn, outbox.Options{
		Limit:      c.config.Limits.OutboxBytes,
		OnWritable: c.backpressure.Freed,
		OnError:    c.Stop,
	})
	return c
}

// Stop makes the reader end for a reason; the first one counts. It does not block.
func (c *connection) Stop(cause error) {
	endpoint.LogPanic(c.endpoint.logger, c, cause)
	if c.end.Begin(cause) {
		c.interrupt()
	}
}

// LogValue names the connection in the log.
func (c *connection) LogValue() slog.Value { return endpoint.LogValue(c, c.conn) }

// Cut closes the socket of a peer that had its time.
func (c *connection) Cut() { c.conn.Close() } //nolint:errcheck // nothing depends on it

// Live reports whether the peer is authenticated.
func (c *connection) Live() bool { return c.live.Load() }

// interrupt wakes the reader from a read.
func (c *connection) interrupt() { endpoint.Interrupt(c.conn) }

const protocolName = "AMQP 0-9-1"

// State describes the connection once it is authenticated.
func (c *connection) State() client.ConnectionState {
	return client.ConnectionState{
		ID: c.origin, Protocol: protocolName, VirtualHost: c.host.Name(), User: c.access.User(), Peer: c.conn.RemoteAddr().String(),
		TLS: endpoint.TLSState(c.conn) != nil, Since: c.since, Channels: int(c.channelCount.Load()),
	}
}

// serve runs the connection from its first byte to its last.
func (c *connection) serve() {
	err := c.run()
	if p, ok := c.end.Cause().(*crash.Panic); ok {
		err = p
		crash.Each(c, func() { c.fail(errorf(frame.InternalError, "%v", p)) }) // send close, but do not wait for the answer
	}
	c.live.Store(false)
	crash.Each(c, c.endChannels)
	if c.presence.Closed.Reason == "" && errors.Is(err, errHeartbeat) {
		c.presence.Closed = events.Disconnected{Reason: events.KeepAlive, Text: err.Error()}
	}
	if c.host != nil {
		crash.Each(c,
			func() { c.presence.Disconnect(c.host, c.State) },
			func() { c.teardown.RemoveExclusive(c.host, c.origin) },
			func() { c.teardown.Disconnect(c.host, c.access) },
		)
	}
	c.out.Close(endpoint.Linger)
	c.in.Release()
	c.account.Close()
	if err != nil && !errors.Is(err, io.EOF) {
		c.log(slog.LevelInfo, "connection ended", "error", err)
	}
}

func (c *connection) log(level slog.Level, msg string, args ...any) {
	c.endpoint.logger.Log(context.Background(), level, msg, append([]any{"protocol", "amqp091", "peer", c.conn.RemoteAddr().String()}, args...)...)
}

func (c *connection) run() error {
	defer crash.Contain(c)
	if err := c.openAccount(budget.Unauthenticated, 0); err != nil {
		return err
	}
	if err := c.conn.SetReadDeadline(time.Now().Add(c.config.Limits.ConnectTimeout())); err != nil {
		return err
	}
	for c.state != closed {
		if c.end.Begun() && c.state < closing {
			c.beginForcedClose()
		}
		c.reading.Store(true)
		err := c.in.Fill()
		c.reading.Store(false)
		if err != nil {
			if c.state == open && errors.Is(err, budget.ErrExhausted) {
				c.fail(errorf(frame.ResourceError, "%v", err))
				return nil // the frame cannot be read, and so neither can the answer
			}
			if c.end.Begun() && c.state < closing && endpoint.Interrupted(err) {
				continue // woken by stop
			}
			if c.state == open && c.overdue.Load() && endpoint.Interrupted(err) {
				if err := c.endOverdue(); err != nil {
					return err
				}
				continue
			}
			return c.readError(err)
		}
		c.heard.Store(true)
		c.handleRead()
		c.flush()
		c.backpressure.Wait(c.out, &c.end, nil)
	}
	if c.end.Begun() {
		return c.end.Cause()
	}
	return nil
}

// readError returns the error that ends the connection after a failed read; nil while it is closing.
func (c *connection) readError(err error) error {
	switch {
	case c.state >= closing:
		return nil
	case c.end.Begun():
		return c.end.Cause()
	}
	return err
}

// beginForcedClose begins the end that stop asked for.
func (c *connection) beginForcedClose() {
	switch {
	case errors.Is(c.end.Cause(), errHeartbeat), c.state < awaitOpen:
		c.state = closed // the peer is gone, or cannot receive a close yet
	case errors.Is(c.end.Cause(), endpoint.ErrShutdown), errors.Is(c.end.Cause(), endpoint.ErrRevoked), errors.Is(c.end.Cause(), endpoint.ErrForced):
		c.fail(errorf(frame.ConnectionForced, "%v", c.end.Cause()))
	case errors.Is(c.end.Cause(), budget.ErrExhausted):
		c.fail(errorf(frame.ResourceError, "%v", c.end.Cause()))
	default:
		c.state = closed
	}
}

// handleRead handles every whole frame that has arrived.
func (c *connection) handleRead() {
	if c.state == awaitHeader && !c.handleHeader() {
		return
	}
	for c.state < discarding {
		if c.routed >= endpoint.MaxRouted {
			c.flush()
			c.in.Yield()
		}
		if n, err := c.publishRepeated(c.in.Unread()); n > 0 {
			c.in.Take(n)
			if err != nil {
				c.handleError(c.current.number, toError(err, frame.BasicPublishID))
			}
			continue
		}
		f, n, err := frame.Read(c.in.Unread(), c.maxFrame())
		if err != nil {
			c.fail(toError(err, 0))
			c.state = max(c.state, discarding)
			return
		}
		if n == 0 {
			return
		}
		c.in.Take(n)
		if err := c.handleFrame(f); err != nil {
			c.handleError(f.Channel, toError(err, methodOf(f)))
		}
	}
	if c.state == discarding {
		c.in.Take(len(c.in.Unread()))
	}
}

// maxFrame returns how large the client's next frame may be. Clients that take frame-max for the size of a payload exceed
// it by a frame's overhead, which RabbitMQ lets pass, too.
func (c *connection) maxFrame() int {
	if c.state < open && c.frameMax == 0 {
		return max(c.config.Limits.PreAuthPacketBytes, frame.MinMax)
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
	if !id.Known() {
		return nil, errorf(frame.CommandInvalid, "%v does not exist", id)
	}
	if !id.FromClient() {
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
	if err := c.account.Take(channelBytes, "a channel"); err != nil {
		return errorf(frame.ResourceError, "%v", err)
	}
	ch := newChannel(c, f.Channel)
	c.channelsMu.Lock()
	c.channels[f.Channel] = ch
	c.channelsMu.Unlock()
	c.channelCount.Add(1)
	c.endpoint.hub.Stats().Churn.ChannelsOpened.Add(1)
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
		c.log(slog.LevelDebug, "channel closed", "channel", channel, "error", e)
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
		c.log(slog.LevelWarn, "connection closed", "error", e)
	}
	reason := endpoint.CloseReason(e.rate, e.Code == frame.ConnectionForced, c.end.Cause())
	c.presence.Closed = events.Disconnected{Reason: reason, Code: int(e.Code), Text: e.Text}
	c.endChannels()
	last := &frame.ConnectionClose{ReplyCode: uint16(e.Code), ReplyText: e.replyText(), ClassID: e.Method.Class(), MethodID: e.Method.Method()}
	c.out.AppendLast(func(dst []byte) []byte { return frame.AppendMethod(dst, 0, last) })
	c.state = closing
	c.live.Store(false)
	if err := c.conn.SetReadDeadline(time.Now().Add(endpoint.CloseTimeout)); err != nil {
		c.state = closed
	}
}

// handleClosing ignores everything but the end of the connection.
func (c *connection) handleClosing(f frame.Frame) error {
	if f.Type != frame.TypeMethod || f.Channel != 0 {
		return nil
	}
	switch id, _, _ := frame.CutID(f.Payload); id {
	case frame.ConnectionCloseOkID:
		c.state = closed
	case frame.ConnectionCloseID:
		c.send(0, &frame.ConnectionCloseOk{})
		c.state = closed
	}
	return nil
}

func (c *connection) send(channel uint16, m frame.Method) {
	c.out.Append(func(dst []byte) []byte { return frame.AppendMethod(dst, channel, m) })
}

// flush submits the work that the channels collected, and waits while the client is over a limit.
func (c *connection) flush() {
	c.submit()
	for i, ch := range c.waits {
		c.waits[i] = nil
		ch.publisher.Wait()
	}
	c.waits = c.waits[:0]
}

// submit hands the collected work of the channels to the hub: settled deliveries first, to free space for published
// messages. Data that aliases the read buffer is invalid afterwards.
func (c *connection) submit() {
	for i, ch := range c.touched {
		c.touched[i] = nil
		ch.flush()
		c.waits = append(c.waits, ch)
	}
	c.touched = c.touched[:0]
	for i, ch := range c.begun {
		c.begun[i] = nil
		ch.detachContent()
	}
	c.account.Add(-c.completed)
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
	c.endpoint.hub.Stats().Churn.ChannelsClosed.AddAny(uint64(c.channelCount.Swap(0)))
	c.teardown.RemoveExclusive(c.host, c.origin) // before close is sent: the client may connect again and declare them
}
