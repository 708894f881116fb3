package amqp10

import (
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"unique"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/smallmap"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/sasl"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/servicebus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// state is where a connection is between its first byte and its last. 2 §2.4.7, 5 §5.3.2
type state uint8

const (
	negotiating state = iota // see package sasl
	awaitOpen
	open
	closing    // close was sent: everything but the peer's is ignored
	discarding // closing, and the frames in the input can no longer be delimited
	closed
)

// A connection is one client's connection, and its endpoint.Handler.
type connection struct {
	endpoint.Conn // its Access is nil before the peer is authenticated, and in no virtual host before open
	endpoint      *Endpoint

	// Set by the handshake; immutable once live.
	container  string                // the peer's container-id
	properties unique.Handle[string] // the map of the peer's, which many peers share
	maxSent    int                   // bytes of a frame that the peer takes
	channelMax int                   // of either
	dialect    *dialect              // nil for an ordinary client

	// Owned by the reader.
	state        state
	opened       bool // our open was sent
	pacer        endpoint.Pacer
	login        *sasl.Server                   // while the state is negotiating
	sessions     smallmap.Map[uint16, *session] // written with sessionsMu held, so that others may read with it
	links        links                          // of all sessions
	transactions transactions                   // likewise
	suspended    map[*linkEnd]struct{}          // termini that have no link now
	touched      []*session                     // have something to flush
	flushed      []*session                     // and may have to wait
	rateLimiter  *hub.RateLimiter               // of all sessions
	presence     endpoint.Presence
	routed       int32 // pairs of a message and a queue since the last flush
	completed    int64 // bytes in the account for messages that have arrived whole since then
	*scratch           // nil while no frame is handled

	// Shared with other goroutines.
	overdue      atomic.Bool // the reader must check for overdue deliveries and transactions
	owesCredit   atomic.Bool // a session grants no credit, because its confirmations wait for a full backlog
	backpressure endpoint.Backpressure
	tasks        endpoint.Tasks
	readerEnded  endpoint.Ending // begun when the reader has ended, and given up its termini

	sessionsMu sync.Mutex
}

var (
	errSilent  = errors.New("client was silent for longer than the idle timeout")
	errNoToken = errors.New("the client's last token has expired or is revoked")
)

// runOnReader queues a function for the reader; it returns false if the reader has ended. It does not wait.
func (c *connection) runOnReader(task func()) bool {
	if !c.tasks.Add(task) {
		return false
	}
	c.Notify()
	return true
}

// Identity implements endpoint.Handler.
func (c *connection) Identity() (protocol, clientID string) { return "AMQP 1.0", "" }

// HandleInput implements endpoint.Handler.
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
	case errors.Is(cause, endpoint.ErrExpired), errors.Is(cause, endpoint.ErrBanned), cause == errNoToken, isRefusedLogin(cause):
		c.fail(fault.Connection(frame.UnauthorizedAccess, "%v", cause))
	case endpoint.Dismissed(cause), errors.Is(cause, errStolen), errors.Is(cause, hub.ErrClaimLost):
		c.fail(fault.Connection(frame.ConnectionForced, "%v", cause))
	case errors.Is(cause, budget.ErrExhausted):
		c.fail(exhausted(cause))
	}
}

// HandleNotify ends what is overdue, grants the credit that has waited, and runs the functions of runOnReader.
func (c *connection) HandleNotify() {
	if c.overdue.Swap(false) {
		c.endOverdue()
	}
	if c.owesCredit.Swap(false) {
		for _, s := range c.sessions.All() {
			s.grant()
		}
	}
	c.tasks.Run(c, false)
}

// HandleWritable implements endpoint.Handler.
func (c *connection) HandleWritable() { c.backpressure.Freed() }

// Shrink implements endpoint.Handler.
func (c *connection) Shrink() {
	for _, s := range c.sessions.All() {
		s.shrink()
	}
	c.touched, c.flushed = nil, nil
}

// Close implements endpoint.Handler. A close that it sends waits for no answer.
func (c *connection) Close(cause error) {
	crash.Each(c, func() {
		switch _, panicked := cause.(*crash.Panic); {
		case panicked:
			c.fail(fault.Connection(frame.InternalError, "%v", cause))
		case cause == errSilent: // 2 §2.4.5
			c.endpoint.stats.TimedOut.Add(1)
			c.fail(exhausted(cause))
		case c.state == open && errors.Is(cause, budget.ErrExhausted): // a frame cannot be read, and so neither can the answer
			c.fail(exhausted(cause))
			cause = io.EOF // fail has logged it
		}
	}, c.Unlist, c.endSessions, func() { c.tasks.Run(c, true) })
	c.readerEnded.Begin(nil)
	crash.Each(c, func() { c.presence.Disconnect(&c.Conn, cause) }, c.RemoveExclusive)
}

// scratch has the structs into which frames are decoded while they are handled.
type scratch struct {
	transfer   frame.Transfer
	flow       frame.Flow
	settled    frame.Disposition
	scan       frame.Message            // of the message that is published
	message    message.Message          // likewise
	batch      bool                     // likewise; see delivery
	attributes mapping.AttributesAMQP10 // of scan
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
		if c.state == negotiating && !c.negotiate() {
			return
		}
		if c.routed >= endpoint.MaxRouted {
			c.flush()
			c.In.Yield()
		}
		f, n, err := frame.Read(c.In.Unread(), c.maxReceived())
		if err != nil {
			c.fail(fault.From(err))
			c.state = max(c.state, discarding)
			break
		}
		if n == 0 {
			return
		}
		c.In.Take(n)
		if err := c.handleFrame(&f); err != nil {
			c.fail(fault.From(err))
		}
	}
	if c.state == discarding {
		c.In.Take(len(c.In.Unread()))
	}
}

// negotiate handles a protocol header if the login waits for one, and follows the login's stage. It reports whether a frame may be read.
func (c *connection) negotiate() bool {
	if c.login.Stage == sasl.AwaitHeader && !c.login.HandleHeader() {
		return false
	}
	switch c.login.Stage {
	case sasl.Done:
		if g := c.login.Grant; g != nil || c.Access == nil {
			if c.dialect = new(dialect); g != nil {
				c.dialect.AddGrant(g)
			}
		}
		c.state, c.login = awaitOpen, nil
	case sasl.Refused:
		c.state = closed
	}
	return c.state != closed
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
		return max(c.Config.Limits.PreAuthPacketBytes, frame.MinMax)
	}
	if c.awaitsToken() {
		return min(maxTokenRequest+frame.MinMax, c.Config.AMQP.FrameMaxBytes)
	}
	return c.Config.AMQP.FrameMaxBytes
}

func (c *connection) limits() frame.Limits {
	return frame.Limits{Depth: c.Config.Limits.TableDepth, Elements: c.Config.Limits.TableEntries}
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
		return c.login.HandleFrame(d, f.Body, c.limits())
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
	if s == nil && d == frame.CodeDetach && c.dialect != nil {
		return nil // the SDK for Python detaches links after the end of their session
	} else if s == nil {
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
	c.Leave()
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
		c.Log(slog.LevelWarn, "connection cut", "error", e)
		c.state = closed
		return
	}
	if e.Condition != frame.ConnectionForced {
		c.endpoint.stats.Errors.Add(1)
		c.Log(slog.LevelWarn, "connection closed", "error", e)
	}
	reason := endpoint.CloseReason(e.OverRate, e.Condition == frame.ConnectionForced, c.End.Cause())
	c.presence.Closed = events.Disconnected{Reason: reason, Text: e.Error()}
	if c.dialect != nil && e.Condition == frame.ConnectionForced {
		c.detachReceivers(e)
	}
	c.endSessions()
	c.tasks.Run(c, false) // a connection that takes over its links does not wait until the peer has answered
	if !c.opened {
		c.sendOpen() // 2 §2.4.1
	}
	c.Out.AppendLast(func(dst []byte) []byte {
		dst, _ = frame.AppendFrame(dst, 0, &frame.Close{Error: e.Wire()}, c.maxSent) // if it does not fit, the socket is closed without it
		return dst
	})
	c.state = closing
	c.AwaitClose()
}

// send sends a performative of channel, and reports whether it fitted into a frame that the peer takes. One that does not
// is an answer with properties that the peer chose, and its session continues without it.
func (c *connection) send(channel uint16, p frame.Performative) bool {
	if c.dialect != nil {
		p = servicebus.Whole(p)
	}
	var err error
	c.Out.Append(func(dst []byte) []byte {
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
	for _, s := range c.touched { // the messages of any session may have to wait
		s.flushSettled()
	}
	for i, s := range c.touched {
		c.touched[i] = nil
		s.flush()
		c.flushed = append(c.flushed, s)
	}
	c.Account().ReleasePartial(c.completed)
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
	c.endpoint.Hub.Stats().Churn.ChannelsClosed.AddAny(uint64(c.Channels.Swap(0)))
	c.endSuspended(terminus.ConnectionEnded, nil)
	c.RemoveExclusive() // before close is sent: the client may connect again and declare them
}

// newPublisher returns a publisher for a session.
func (c *connection) newPublisher(confirmed func(hub.Confirmation)) *hub.Publisher {
	return c.Host.NewPublisher(hub.PublisherOptions{
		Access: c.Access, Origin: c.Origin, Encoding: message.AMQP10, Peer: c, Confirmed: confirmed, Ended: c.End.Done(),
		RateLimiter: c.rateLimiter, Blockage: &c.Blockage, Account: c.Account(), HasConsumers: c.HasConsumers,
	})
}
