package amqp10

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
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/smallmap"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/sasl"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/section"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint/idle"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint/outbox"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// state is where a connection is between its first byte and its last. 2 §2.4.7, 5 §5.3.2
type state uint8

const (
	awaitHeader state = iota
	awaitInit
	awaitResponse
	awaitOpen
	open
	closing    // close was sent: everything but the peer's is ignored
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
	config   *config.Config // at the start: limits do not change under a connection
	ended    func()         // called once when the connection has ended

	// Set by the handshake; immutable once live.
	access          *auth.Access // nil before the peer is authenticated; in no virtual host before open
	host            *hub.VirtualHost
	account         *budget.Account
	container       string                // the peer's container-id
	properties      unique.Handle[string] // the map of the peer's, which many peers share
	maxSent         int                   // bytes of a frame that the peer takes
	channelMax      int                   // of either
	peerIdleTimeout int64                 // milliseconds after which the peer gives up on a silent broker; zero is never
	idleTimeout     int64                 // milliseconds after which the broker gives up on a silent peer; zero is never

	// Owned by the reader.
	state        state
	opened       bool // our open was sent
	waits        idle.Waits
	in           endpoint.Input
	pacer        endpoint.Pacer
	login        *sasl.Server                   // while SASL is in progress
	sessions     smallmap.Map[uint16, *session] // written with sessionsMu held, so that others may read with it
	links        links                          // of all sessions
	transactions transactions                   // likewise
	suspended    map[*linkEnd]struct{}          // termini that have no link now
	touched      []*session                     // have something to flush
	flushed      []*session                     // and may have to wait
	rateLimiter  *hub.RateLimiter               // of all sessions
	presence     endpoint.Presence
	routed       int32 // pairs of a message and a queue since the last flush
	teardown     hub.Teardown
	completed    int64 // bytes in the account for messages that have arrived whole since then
	*scratch           // nil while no frame is handled

	// Shared with other goroutines.
	parking      idle.State  // see park.go
	live         atomic.Bool // open: other goroutines may read the fields that the handshake set
	sessionCount atomic.Int32
	publishers   atomic.Int32 // open sessions that have published
	blockage     hub.Blockage
	reading      atomic.Bool        // the reader waits for the peer
	heard        atomic.Bool        // something arrived since the last beat
	overdue      atomic.Bool        // the reader must check for overdue deliveries and transactions
	traffic      endpoint.Heartbeat // only tick touches it
	backpressure endpoint.Backpressure
	tasks        endpoint.Tasks
	readerEnded  endpoint.Ending // begun when the reader has ended, and given up its termini

	sessionsMu sync.Mutex

	end endpoint.Ending // begun by Stop
}

var errSilent = errors.New("client was silent for longer than the idle timeout")

func newConnection(e *Endpoint, conn net.Conn) *connection {
	c := &connection{
		endpoint: e,
		conn:     conn,
		origin:   e.hub.NewOrigin(),
		since:    time.Now(),
		config:   e.hub.Configuration(),
		maxSent:  frame.MinMax,
	}
	c.in = endpoint.NewInput(conn, frame.Size)
	c.out = endpoint.NewOutbox(conn, outbox.Options{
		Limit:      c.config.Limits.OutboxBytes,
		OnWritable: c.backpressure.Freed,
		OnError:    c.Stop,
	})
	return c
}

// Stop ends the reader for a reason; the first one counts. It does not block.
func (c *connection) Stop(cause error) {
	endpoint.LogPanic(c.endpoint.logger, c, cause)
	if c.end.Begin(cause) {
		c.interrupt()
		c.Wake()
	}
}

// LogValue names the connection in the log.
func (c *connection) LogValue() slog.Value { return endpoint.LogValue(c, c.conn) }

// Cut closes the socket of a peer that had its time.
func (c *connection) Cut() { c.conn.Close() } //nolint:errcheck // nothing depends on it

// Live reports whether the connection is open.
func (c *connection) Live() bool { return c.live.Load() }

// interrupt wakes the reader from a read.
func (c *connection) interrupt() { endpoint.Interrupt(c.conn) }

// runOnReader queues a function for the reader; it returns false if the reader has ended. It does not wait.
func (c *connection) runOnReader(task func()) bool {
	if !c.tasks.Add(task) {
		return false
	}
	c.interrupt()
	c.Wake()
	return true
}

// waitWritable blocks the reader while the peer does not read its answers. Meanwhile the reader runs its queued tasks.
func (c *connection) waitWritable() {
	if !c.out.Full() {
		return
	}
	for c.backpressure.Wait(c.out, &c.end, c.tasks.Ready()) {
		c.tasks.Run(c, false)
	}
}

const protocolName = "AMQP 1.0"

// State describes the connection once it is open.
func (c *connection) State() client.ConnectionState {
	return client.ConnectionState{
		ID: c.origin, Protocol: protocolName, VirtualHost: c.host.Name(), User: c.access.User(), Peer: c.conn.RemoteAddr().String(),
		TLS: endpoint.TLSState(c.conn) != nil, Since: c.since, Channels: int(c.sessionCount.Load()),
	}
}

// serve runs the connection until it is parked or has ended.
func (c *connection) serve() {
	defer crash.Contain(c)
	parked, err := c.run()
	if parked { // it is not this goroutine's any more
		return
	}
	if p, ok := c.end.Cause().(*crash.Panic); ok {
		err = p
		crash.Each(c, func() { c.fail(fault.Connection(frame.InternalError, "%v", p)) }) // send close, but do not wait for the peer's
	}
	c.live.Store(false)
	crash.Each(c, c.endSessions, func() { c.tasks.Run(c, true) })
	c.readerEnded.Begin(nil)
	if errors.Is(err, errSilent) {
		c.presence.Closed = events.Disconnected{Reason: events.KeepAlive, Text: err.Error()}
	}
	if c.host != nil {
		crash.Each(c,
			func() { c.presence.Disconnect(c.host, c.State) },
			func() { c.teardown.RemoveExclusive(c.host, c.origin) },
			func() { c.teardown.Disconnect(c.host, c.access) },
		)
	}
	c.leavePoller()
	c.out.Close(endpoint.Linger)
	c.in.Release()
	c.account.Close()
	if err != nil && !errors.Is(err, io.EOF) {
		c.log(slog.LevelInfo, "connection ended", "error", err)
	}
	c.endpoint.connections.Remove(c)
	c.ended()
}

func (c *connection) log(level slog.Level, msg string, args ...any) {
	c.endpoint.logger.Log(context.Background(), level, msg, append([]any{"protocol", "amqp10", "peer", c.conn.RemoteAddr().String()}, args...)...)
}

// run reads and handles frames until the connection ends or is parked.
func (c *connection) run() (parked bool, err error) {
	defer crash.Contain(c)
	if c.state == awaitHeader && c.access == nil {
		if err := c.openAccount(budget.Unauthenticated, endpoint.ReaderBytes); err != nil {
			return false, err
		}
		if err := c.conn.SetReadDeadline(time.Now().Add(c.config.Limits.ConnectTimeout())); err != nil {
			return false, err
		}
	}
	for c.state != closed {
		if c.end.Begun() && c.state < closing {
			c.beginForcedClose()
			continue
		}
		if parked, err = c.read(); parked {
			return true, nil
		}
		if err != nil {
			if c.state == open && errors.Is(err, budget.ErrExhausted) {
				c.fail(exhausted(err))
				return false, nil // the frame cannot be read, and so neither can the answer
			}
			if c.end.Begun() && c.state < closing && endpoint.Interrupted(err) {
				continue
			}
			if c.state == open && !c.end.Begun() && endpoint.Interrupted(err) { // no deadline is set except by interrupt
				if err := c.handleInterrupt(); err != nil {
					return false, err
				}
				continue
			}
			return false, c.readError(err)
		}
		c.heard.Store(true)
		c.handleRead()
		c.flush()
		c.waitWritable()
	}
	if c.end.Begun() {
		return false, c.end.Cause()
	}
	return false, nil
}

// handleInterrupt does the work for which the reader was woken.
func (c *connection) handleInterrupt() error {
	if err := endpoint.ResumeReads(c.conn, &c.end); err != nil {
		return err
	}
	if c.overdue.Swap(false) {
		c.endOverdue()
	}
	c.tasks.Run(c, false)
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

// beginForcedClose begins the end that Stop asked for.
func (c *connection) beginForcedClose() {
	switch {
	case errors.Is(c.end.Cause(), errSilent):
		c.fail(fault.Connection(frame.ResourceLimitExceeded, "%v", c.end.Cause())) // 2 §2.4.5
		c.state = closed                                                           // send close, but do not wait for the peer's
	case c.state < awaitOpen:
		c.state = closed // the peer cannot receive a close yet
	case errors.Is(c.end.Cause(), endpoint.ErrShutdown), errors.Is(c.end.Cause(), endpoint.ErrRevoked), errors.Is(c.end.Cause(), errStolen),
		errors.Is(c.end.Cause(), endpoint.ErrForced), errors.Is(c.end.Cause(), hub.ErrClaimLost):
		c.fail(fault.Connection(frame.ConnectionForced, "%v", c.end.Cause()))
	case errors.Is(c.end.Cause(), budget.ErrExhausted):
		c.fail(exhausted(c.end.Cause()))
	default:
		c.state = closed
	}
}

// scratch has the structs into which frames are decoded while they are handled.
type scratch struct {
	transfer   frame.Transfer
	flow       frame.Flow
	settled    frame.Disposition
	scan       frame.Message      // of the message that is published
	message    message.Message    // likewise
	attributes section.Attributes // of scan

	attachBytes int // the size of the attach at hand
}

var scratches = sync.Pool{New: func() any {
	s := new(scratch)
	s.attributes.Message = &s.scan
	return s
}}

// handleRead handles every whole frame that has arrived, and protocol headers between them.
func (c *connection) handleRead() {
	c.scratch = scratches.Get().(*scratch)
	defer c.releaseScratch()
	for c.state < discarding {
		if c.state == awaitHeader {
			if !c.handleHeader() {
				return
			}
			continue
		}
		if c.routed >= endpoint.MaxRouted {
			c.flush()
			c.in.Yield()
		}
		f, n, err := frame.Read(c.in.Unread(), c.maxReceived())
		if err != nil {
			c.fail(fault.From(err))
			c.state = max(c.state, discarding)
			break
		}
		if n == 0 {
			return
		}
		c.in.Take(n)
		if err := c.handleFrame(&f); err != nil {
			c.fail(fault.From(err))
		}
	}
	if c.state == discarding {
		c.in.Take(len(c.in.Unread()))
	}
}

// releaseScratch gives the scratch back; it keeps nothing of the read buffer.
func (c *connection) releaseScratch() {
	s := c.scratch
	c.scratch = nil
	s.transfer, s.flow, s.settled, s.scan, s.message = frame.Transfer{}, frame.Flow{}, frame.Disposition{}, frame.Message{}, message.Message{}
	scratches.Put(s)
}

// maxReceived bounds a frame. Before open it would be 512 bytes, for which some tokens and certificates' names are too long.
func (c *connection) maxReceived() int {
	if c.state < open {
		return max(c.config.Limits.PreAuthPacketBytes, frame.MinMax)
	}
	return c.config.AMQP.FrameMaxBytes
}

func (c *connection) limits() frame.Limits {
	return frame.Limits{Depth: c.config.Limits.TableDepth, Elements: c.config.Limits.TableEntries}
}

// handleFrame handles a frame. Its error ends the connection: sessions deal with their own.
func (c *connection) handleFrame(f *frame.Frame) error {
	if f.Type == frame.TypeAMQP && len(f.Body) == 0 {
		if c.state < awaitOpen {
			return fault.Connection(frame.NotAllowed, "empty frame before the client is authenticated")
		}
		return nil // 2 §2.4.5
	}
	d, err := f.Performative()
	if err != nil {
		return err
	}
	switch {
	case c.state == closing:
		if d == frame.CodeClose {
			c.state = closed
		}
		return nil
	case f.Type == frame.TypeSASL:
		return c.handleSASL(d, f)
	case c.state < awaitOpen:
		return fault.Connection(frame.NotAllowed, "%s before the client is authenticated", d)
	case c.state == awaitOpen && d != frame.CodeOpen:
		return fault.Connection(frame.NotAllowed, "%s before open", d)
	}
	switch d {
	case frame.CodeOpen:
		return c.handleOpen(f)
	case frame.CodeClose:
		return c.handleClose(f)
	case frame.CodeBegin:
		return c.handleBegin(f)
	}
	s := c.sessions.Get(f.Channel)
	if s == nil {
		return fault.Connection(frame.NotAllowed, "%s on channel %d, where no session is", d, f.Channel)
	}
	return s.handle(d, f)
}

func (c *connection) handleClose(f *frame.Frame) error {
	var p frame.Close
	if err := p.Decode(f.Body, c.limits()); err != nil {
		return err
	}
	c.presence.Closed = events.Disconnected{Reason: events.ByClient}
	if p.Error != nil {
		c.presence.Closed.Text = string(p.Error.Condition) + ": " + p.Error.Description
	}
	c.endSessions()
	c.teardown.Disconnect(c.host, c.access)
	c.send(0, &frame.Close{})
	c.state = closed
	return nil
}

// fail closes the connection for a reason. 2 §2.4.3
func (c *connection) fail(e *fault.Error) {
	switch {
	case c.state >= closing:
		return
	case c.state < awaitOpen: // no close can be sent before open
		c.endpoint.stats.Errors.Add(1)
		c.log(slog.LevelWarn, "connection cut", "error", e)
		c.state = closed
		return
	}
	if e.Condition != frame.ConnectionForced {
		c.endpoint.stats.Errors.Add(1)
		c.log(slog.LevelWarn, "connection closed", "error", e)
	}
	reason := endpoint.CloseReason(e.OverRate, e.Condition == frame.ConnectionForced, c.end.Cause())
	c.presence.Closed = events.Disconnected{Reason: reason, Text: e.Error()}
	c.endSessions()
	c.tasks.Run(c, false) // a connection that takes over its links does not wait until the peer has answered
	if !c.opened {
		c.sendOpen() // 2 §2.4.1
	}
	c.out.AppendLast(func(dst []byte) []byte {
		dst, _ = frame.AppendFrame(dst, 0, &frame.Close{Error: e.Wire()}, c.maxSent) // if it does not fit, the socket is closed without it
		return dst
	})
	c.state = closing
	c.live.Store(false)
	if err := c.conn.SetReadDeadline(time.Now().Add(endpoint.CloseTimeout)); err != nil {
		c.state = closed
	}
}

// send sends a performative of channel, and reports whether it fitted into a frame that the peer takes. One that does not
// is an answer with properties that the peer chose, and its session continues without it.
func (c *connection) send(channel uint16, p frame.Performative) bool {
	var err error
	c.out.Append(func(dst []byte) []byte {
		dst, err = frame.AppendFrame(dst, channel, p, c.maxSent)
		return dst
	})
	return err == nil
}

// flush submits the work that the sessions collected, waits while the client is over a limit, and then grants it credit.
func (c *connection) flush() {
	c.submit()
	for i, s := range c.flushed {
		c.flushed[i] = nil
		s.waitForLimits()
		s.grant()
	}
	c.flushed = c.flushed[:0]
}

// submit hands the collected work of the sessions to the hub: settled deliveries first, to free space for published
// messages. Data that aliases the read buffer is invalid afterwards.
func (c *connection) submit() {
	for i, s := range c.touched {
		c.touched[i] = nil
		s.flush()
		c.flushed = append(c.flushed, s)
	}
	c.account.Add(-c.completed)
	c.touched, c.routed, c.completed = c.touched[:0], 0, 0
}

func (c *connection) endSessions() {
	crash.Each(c, c.submit)
	clear(c.flushed) // no session has to wait any more
	c.flushed = c.flushed[:0]
	for _, s := range c.sessions.All() {
		crash.Each(c, s.end)
	}
	c.sessionsMu.Lock()
	c.sessions.Clear()
	c.sessionsMu.Unlock()
	c.endpoint.hub.Stats().Churn.ChannelsClosed.AddAny(uint64(c.sessionCount.Swap(0)))
	c.endSuspended(terminus.ConnectionEnded, nil)
	c.teardown.RemoveExclusive(c.host, c.origin) // before close is sent: the client may connect again and declare them
}

// newPublisher returns a publisher for a session.
func (c *connection) newPublisher(confirmed func(hub.Confirmation)) *hub.Publisher {
	return c.host.NewPublisher(hub.PublisherOptions{Access: c.access, Origin: c.origin, Encoding: message.AMQP10, Confirmed: confirmed, Ended: c.end.Done(), RateLimiter: c.rateLimiter, Blockage: &c.blockage, Account: c.account})
}
