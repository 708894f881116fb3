package amqp10

import (
	"log/slog"
	"math"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/smallmap"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/outcome"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// session is one session of a connection. Its channel has the same number in both directions, and so have its handles.
type session struct {
	conn      *connection
	channel   uint16
	consumers atomic.Int32 // see countConsumers

	ledger outcome.Ledger // partly guarded by mu

	// Owned by the reader.
	publisher    *hub.Publisher // nil until something is published, and again while the connection is parked for long
	posted       *hub.Publisher // of a transaction, with messages since the last flush; nil for none
	incoming     smallmap.Map[uint32, *incoming]
	outgoing     smallmap.Map[uint32, *outgoing]
	received     window
	retiring     map[uint64]*retirement      // deliveries with an outcome in a transaction, by id; nil while there are none
	acquisitions []*acquisition              // of the session's links in transactions that are not discharged; nil for none
	declared     int                         // transactions of the session's coordinators
	held         int64                       // bytes in them
	published    uint64                      // deliveries that were given a token
	settling     []*outgoing                 // with deliveries settled since the last flush
	pending      terminus.Pending            // deliveries of the peer that it has not settled, by their ids; nil for none
	taken        []unacked.Settled[outgoing] // scratch of settle
	exact        []*outgoing                 // likewise: of those, whose outcomes are settled when they are durable
	crediting    []*incoming                 // that may send more after the flush
	touched      bool                        // in conn.touched
	active       bool                        // it was, since the last shrink
	ending       bool                        // end was sent: everything but the peer's is ignored
	settlesLocks bool                        // locked has changes to flush
	sends        bool                        // counted in conn.Publishers

	// Shared with the hub's callbacks.
	mu            sync.Mutex
	announced     window                // guarded by mu; received, as of the last flush
	nextID        uint32                // guarded by mu; transfer-id of the next frame
	writable      uint32                // guarded by mu; transfers that the peer takes
	unsettled     unacked.Set[outgoing] // guarded by mu
	locked        *lockedDeliveries     // guarded by mu; nil except in the dialect
	acquiredCount int                   // guarded by mu; deliveries that are acquired in transactions
	waiting       []undelivered         // guarded by mu; deliveries for which the peer has no room, in order
	waitingBytes  int64                 // guarded by mu; those that are counted for them
	paused        []*outgoing           // guarded by mu; links paused because the peer's window is full
	full          []*outgoing           // guarded by mu; links paused because too much is unsettled
	scratch       []byte                // guarded by mu
	tag           []byte                // guarded by mu; scratch: that of the delivery at hand
	closed        bool                  // guarded by mu; nothing is sent any more
}

// window is the number of frames that the peer may transfer. 2 §2.5.6
type window struct {
	next uint32 // transfer-id of the frame that comes next
	left uint32 // frames
}

const (
	// incomingWindow is how many transfers a peer may send ahead. The socket bounds them: transfers are handled as they
	// arrive.
	incomingWindow = 2048
	// outgoingWindow is the window that the broker announces: only the peer's own window limits the frames sent to it.
	outgoingWindow = math.MaxInt32
)

// handleBegin begins a session. 2 §2.5.1
func (c *connection) handleBegin(f *frame.Frame) error {
	switch {
	case int(f.Channel) > c.channelMax:
		return fault.Connection(frame.FramingError, "channel %d is above the channel-max of %d", f.Channel, c.channelMax) // 2 §2.7.1
	case c.sessions.Get(f.Channel) != nil:
		return fault.Connection(frame.NotAllowed, "begin on channel %d, where a session is", f.Channel)
	case c.awaitsToken() && c.sessions.Len() >= maxEarlyChannels:
		return fault.Connection(frame.UnauthorizedAccess, "too many sessions before the first token")
	}
	var p frame.Begin
	if err := p.Decode(f.Body, c.limits()); err != nil {
		return err
	}
	if err := c.Account().Take(sessionBytes, "a session"); err != nil {
		return exhausted(err)
	}
	s := &session{
		conn: c, channel: f.Channel,
		received: window{next: p.NextOutgoingID, left: incomingWindow},
		writable: p.IncomingWindow,
	}
	s.announced = s.received
	c.sessionsMu.Lock()
	c.sessions.Set(f.Channel, s)
	c.sessionsMu.Unlock()
	c.Channels.Add(1)
	c.endpoint.Hub.Stats().Churn.ChannelsOpened.Add(1)
	c.send(f.Channel, &frame.Begin{
		RemoteChannel: frame.Some(f.Channel), IncomingWindow: incomingWindow, OutgoingWindow: outgoingWindow,
		HandleMax: s.maxHandles() - 1,
	})
	return nil
}

// maxHandles returns how many links a session may have.
func (s *session) maxHandles() uint32 {
	return uint32(min(s.conn.Config.Limits.ConsumersPerChannel, math.MaxInt32))
}

// handle handles a frame of the session. An error that it returns ends the connection.
func (s *session) handle(d frame.Descriptor, f *frame.Frame) error {
	if s.ending {
		if d == frame.CodeEnd {
			s.remove()
		}
		return nil
	}
	err := s.dispatch(d, f)
	if len(s.conn.transactions.rollbacks) > 0 {
		s.conn.transactions.answerRollbacks()
	}
	if err == nil {
		return nil
	}
	e := fault.From(err)
	if e.Scope == frame.ScopeConnection {
		return e
	}
	s.fail(e)
	return nil
}

func (s *session) dispatch(d frame.Descriptor, f *frame.Frame) error {
	switch d {
	case frame.CodeTransfer: // without the allocation that others need
		return s.handleTransfer(f)
	case frame.CodeDisposition:
		return s.handleDisposition(f)
	case frame.CodeFlow:
		return s.handleFlow(f)
	}
	s.conn.flush() // so that earlier frames take effect first
	defer s.conn.In.Yield()
	defer s.countConsumers()
	switch d {
	case frame.CodeAttach:
		return s.handleAttach(f)
	case frame.CodeDetach:
		return s.handleDetach(f)
	}
	var p frame.End // nothing else is left
	if err := p.Decode(f.Body, s.conn.limits()); err != nil {
		return err
	}
	s.end()
	s.send(&frame.End{})
	s.remove()
	return nil
}

func (s *session) send(p frame.Performative) bool { return s.conn.send(s.channel, p) }

// fail ends the session for a reason. 2 §2.5.4
func (s *session) fail(e *fault.Error) {
	s.conn.endpoint.stats.SessionErrors.Add(1)
	s.conn.Log(slog.LevelDebug, "session ended", "channel", s.channel, "error", e)
	s.conn.flush()
	s.ending = true
	s.end()
	s.send(&frame.End{Error: e.Wire()})
}

func (s *session) remove() {
	s.conn.sessionsMu.Lock()
	s.conn.sessions.Delete(s.channel)
	s.conn.sessionsMu.Unlock()
	s.conn.Channels.Add(-1)
	s.conn.Account().Add(-sessionBytes)
	if s.sends {
		s.conn.Publishers.Add(-1)
	}
	s.conn.endpoint.Hub.Stats().Churn.ChannelsClosed.Add(1)
}

// end ends the links, which returns their deliveries to the queues. Nothing of the session but its end is sent afterwards.
// It may be called twice.
func (s *session) end() {
	s.mu.Lock()
	again := s.closed
	s.closed = true
	s.conn.Account().Add(-s.waitingBytes)
	for i := range s.waiting {
		s.waiting[i].link.noteUnsent(s.waiting[i].delivery)
	}
	s.waiting, s.waitingBytes = nil, 0
	s.forgetLocked()
	s.ledger.End()
	s.mu.Unlock()
	if again {
		return
	}
	for _, l := range s.incoming.All() {
		crash.Each(s.conn, func() { l.leave(terminus.SessionEnded) })
	}
	for _, l := range s.outgoing.All() {
		crash.Each(s.conn, func() { l.leave(terminus.SessionEnded) })
	}
	s.conn.Account().Add(-handleBytes * int64(s.incoming.Len()+s.outgoing.Len()))
	if s.publisher != nil {
		s.publisher.Close()
	}
	s.incoming.Clear()
	s.outgoing.Clear()
	s.conn.endSuspended(terminus.SessionEnded, s)
	s.pending.Clear(s)
}

// isClosed reports whether nothing but its end is sent on the session any more.
func (s *session) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// touch notes that the session has something to flush.
func (s *session) touch() {
	if !s.touched {
		s.touched, s.active = true, true
		s.conn.touched = append(s.conn.touched, s)
	}
}

// flush submits settled deliveries and published messages to the hub.
func (s *session) flush() {
	s.touched = false
	if s.flushSettled(); s.settlesLocks {
		s.flushLocked()
	}
	s.awaitOutcomes()
	if s.publisher != nil {
		s.publisher.Submit()
	}
}

// awaitOutcomes begins to wait for the outcomes of published messages, and releases those that no queue takes.
func (s *session) awaitOutcomes() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.announced = s.received
	s.ledger.Flush(s.writer())
}

// waitForLimits blocks the reader while the session's publishers are over a limit, in transactions and outside.
func (s *session) waitForLimits() {
	for _, p := range [...]*hub.Publisher{s.publisher, s.posted} {
		if p != nil {
			p.Wait()
		}
	}
	s.posted = nil
}

// publishing returns the session's publisher.
func (s *session) publishing() *hub.Publisher {
	if s.publisher == nil {
		s.publisher = s.conn.newPublisher(s.confirm)
	}
	return s.publisher
}

// shrink frees memory that the session does not need while it is silent. One that had something to flush since the last call
// keeps all of it: it may send again and again, with pauses in which the connection is parked.
func (s *session) shrink() {
	if s.active {
		s.active = false
		return
	}
	if s.publisher != nil && s.publisher.AllConfirmed() {
		s.publisher.Close()
		s.publisher = nil
		for _, l := range s.incoming.All() {
			l.to = addressee{}
		}
	}
	s.ledger.Shrink()
	s.settling, s.taken, s.exact = nil, nil, nil
	if len(s.crediting) == 0 {
		s.crediting = nil
	}
}

// grant lets the peer send more, when its earlier transfers were handled.
func (s *session) grant() {
	if s.ending {
		return
	}
	if len(s.crediting) > 0 && s.publisher != nil && s.publisher.Withholds() {
		s.conn.owesCredit.Store(true)
	} else {
		s.grantCredit()
	}
	if s.received.left <= incomingWindow/2 {
		s.sendFlow(nil)
	}
}

func (s *session) grantCredit() {
	for i, l := range s.crediting {
		s.crediting[i] = nil
		l.crediting = false
		if !l.detached {
			l.credit = max(l.credit, l.maxCredit())
			s.sendFlow(l)
		}
	}
	s.crediting = s.crediting[:0]
}

// sendFlow sends the session's window and the credit of a link, if l is not nil. The reader calls it.
func (s *session) sendFlow(l *incoming) {
	s.received.left = incomingWindow
	var p frame.Flow
	if l != nil {
		p.Handle, p.DeliveryCount, p.LinkCredit = frame.Some(l.handle), frame.Some(l.count), frame.Some(l.credit)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.announced = s.received
	s.appendFlow(&p)
}

// appendFlow completes and sends a flow; mu is held.
func (s *session) appendFlow(p *frame.Flow) {
	if s.closed {
		return
	}
	p.NextIncomingID, p.IncomingWindow = frame.Some(s.announced.next), s.announced.left
	p.NextOutgoingID, p.OutgoingWindow = s.nextID, outgoingWindow
	if s.conn.dialect != nil {
		s.send(new(*p))
		return
	}
	s.conn.Out.Append(func(dst []byte) []byte {
		dst, _ = frame.AppendFlow(dst, s.channel, p, s.conn.maxSent) // it fits into the smallest frame
		return dst
	})
}

// handleFlow applies the window and the credit that the peer grants. 2 §2.5.6, 2 §2.6.7
func (s *session) handleFlow(f *frame.Frame) error {
	p := &s.conn.flow
	if err := p.Decode(f.Body, s.conn.limits()); err != nil {
		return err
	}
	resumed, err := s.setWindow(p.NextIncomingID.Value, p.IncomingWindow) // absent before the peer has seen our begin, in which it is zero
	if err != nil {
		return err
	}
	for _, l := range resumed {
		l.hub.Resume()
	}
	if !p.Handle.Present {
		if p.Echo {
			s.sendFlow(nil)
		}
		return nil
	}
	s.countFrame(f, p.Handle.Value)
	if l := s.outgoing.Get(p.Handle.Value); l != nil {
		l.flow(p)
		return nil
	}
	if l := s.incoming.Get(p.Handle.Value); l != nil {
		l.flow(p)
		return nil
	}
	return fault.Session(frame.UnattachedHandle, "flow on handle %d, which is not attached", p.Handle.Value)
}

// setWindow applies a new window, sends the deliveries that waited for it, and returns the links whose consumers may continue.
func (s *session) setWindow(next, size uint32) (resumed []*outgoing, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	onTheWay := s.nextID - next
	if int32(onTheWay) < 0 {
		return nil, fault.Session(frame.InvalidField, "next-incoming-id %d of a flow is that of a transfer which was not sent", next)
	}
	s.writable = size - min(size, onTheWay)
	s.sendWaiting()
	if len(s.waiting) == 0 {
		resumed, s.paused = s.paused, nil
	}
	return resumed, nil
}

// countFrame tells the pacer the link of a frame.
func (s *session) countFrame(f *frame.Frame, handle uint32) {
	s.conn.pacer.Count(uint64(f.Channel)<<32 | uint64(handle))
}

// handleTransfer counts a transfer against the window and gives it to its link. 2 §2.6.12
func (s *session) handleTransfer(f *frame.Frame) error {
	t := &s.conn.transfer
	if err := t.Decode(f.Body, s.conn.limits()); err != nil {
		return err
	}
	if s.received.left == 0 {
		return fault.Session(frame.WindowViolation, "transfer beyond the incoming-window")
	}
	if s.conn.Host != nil && s.publishing().MustWait() {
		s.conn.submit()
	}
	s.received.left--
	s.received.next++
	s.touch()
	s.countFrame(f, t.Handle)
	l := s.incoming.Get(t.Handle)
	switch {
	case l == nil && s.outgoing.Get(t.Handle) != nil:
		return fault.Session(frame.NotAllowed, "transfer on handle %d, on which the broker is the sender", t.Handle)
	case l == nil:
		return fault.Session(frame.UnattachedHandle, "transfer on handle %d, which is not attached", t.Handle)
	case l.detached:
		return nil // it was sent before our detach arrived
	}
	err := l.transfer(t)
	if l.delivery.body == nil {
		l.releaseBody()
	}
	if err == nil {
		return nil
	}
	if e := fault.From(err); e.Scope == frame.ScopeLink {
		l.fail(e)
		return nil
	}
	return err
}
