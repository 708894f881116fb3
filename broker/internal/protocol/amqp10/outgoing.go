package amqp10

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/filter"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/section"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/servicebus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/unacked"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// outgoing is a link on which the broker sends; it is the hub's Sink.
type outgoing struct {
	link

	// Set while the link is attached; immutable afterwards.
	hub            *hub.Consumer // set before its first delivery, immutable; nil for a link that was refused
	settled        bool          // deliveries are settled as they are sent
	answering      bool          // it sends the answers of the management node
	defaultOutcome queue.Outcome // of deliveries that are settled without a state
	releases       bool          // see mapping.ReleaseOnClose
	maxMessageSize uint64        // bytes of a message that the peer takes; zero is any
	shared         string        // the queue of a durable subscription that links share, which ends when the last one of them is closed; empty for none
	durable        string        // the queue of a durable subscription, which ends with the link's being closed; empty for none

	filters    *filter.Set // the selector; nil for none
	browses    bool        // it is shown copies, which it settles without any effect
	subscribes bool        // the queue is the link's own: messages that it does not select have no other consumer
	exact      bool        // outcomes are settled when they are durable
	identity   []byte      // of the queue, where deliveries are known by their tags after a restart; nil otherwise

	// Owned by the reader.
	outcomes [outcomes][]hub.Range // since the last flush
	settling bool                  // in session.settling

	// Shared with the hub's callbacks.
	count         uint32       // guarded by session.mu; delivery-count
	ids           unacked.Span // guarded by session.mu; of its deliveries in session.unsettled
	pendingCredit queue.Credit // guarded by session.mu; waits until all earlier deliveries are sent
	acquires      *acquisition // guarded by session.mu, and set by the reader alone; the acquisition in a transaction; nil for none
	attached      bool         // guarded by session.mu; the client knows of it
	gone          bool         // guarded by session.mu; it gets nothing any more
	denied        bool         // set with gone, if the user has lost the right to the queue
	creditPending bool         // guarded by session.mu; there is a pendingCredit

	resuming map[uint64]restart // guarded by session.mu; deliveries to resume, by their tags of the hub; nil for none
}

// outcomes is how many there are.
const outcomes = int(queue.FailUndeliverable) + 1

// undelivered is a delivery of which some frames are not sent yet.
type undelivered struct {
	link     *outgoing
	delivery queue.Delivery // its message is owned when it waits
	head     []byte         // the bytes before the payload, once it has begun
	sent     int            // bytes of head and payload
	begun    bool
	id       uint64       // wide, once it has begun
	acquired *acquisition // nil for one in no transaction
	aborts   *transaction // it is not to be sent to its end, since the transaction that has acquired it is rolled back; nil otherwise
}

// flow takes the credit that the receiver gives. 2 §2.6.7, 2 §2.6.10
func (l *outgoing) flow(p *frame.Flow) {
	if l.hub == nil && l.entity != nil && !l.detached {
		l.flowEntity(p)
	}
	if l.hub == nil || l.detached {
		return
	}
	if l.entity != nil {
		p.Properties = nil // the dialect acquires nothing in a transaction
	}
	if e := l.enroll(p.Properties); e != nil {
		l.fail(e)
		return
	}
	if p.LinkCredit.Present { // the delivery-count is absent before the receiver has seen our attach, in which it is zero
		l.hub.Grant(p.DeliveryCount.Value+p.LinkCredit.Value, p.Drain, p.Echo)
	} else if p.Echo {
		l.session.sendFlow(nil)
	}
}

// Credit reports the credit that the receiver asked for, once all earlier deliveries have been sent.
func (l *outgoing) Credit(_ *hub.Consumer, a queue.Credit) {
	s := l.session
	defer crash.ContainCallback(s.conn)
	s.mu.Lock()
	defer s.mu.Unlock()
	a.Drained += l.pendingCredit.Drained
	l.pendingCredit, l.creditPending = a, true
	l.sendPendingCredit()
}

// sendPendingCredit sends the credit report, unless earlier deliveries of the link still wait; session.mu is held.
func (l *outgoing) sendPendingCredit() {
	if !l.creditPending || l.gone || slices.ContainsFunc(l.session.waiting, func(w undelivered) bool { return w.link == l }) {
		return
	}
	a := l.pendingCredit
	l.pendingCredit, l.creditPending = queue.Credit{}, false
	l.count += a.Drained
	p := frame.Flow{
		Handle: frame.Some(l.handle), DeliveryCount: frame.Some(l.count), LinkCredit: frame.Some(a.Left),
		Available: frame.Some(uint32(min(uint64(a.Available), math.MaxUint32))), Drain: a.Drain,
	}
	if l.acquires != nil {
		p.Properties = l.acquires.properties // 4 §4.4
	}
	l.session.appendFlow(&p)
}

// Deliver encodes deliveries into the connection's outbox, as far as the peer's window goes. The lock is held over the ids and
// the frames, so that both rise on the wire.
func (l *outgoing) Deliver(from *hub.Consumer, ds []queue.Delivery) bool {
	c := l.session.conn
	defer crash.ContainCallback(c)
	c.TraceDeliveries(from, ds...)
	return l.appendDeliveries(ds) && c.backpressure.Writable(l.hub, c.Out)
}

// appendDeliveries reports whether the session takes more deliveries of the link.
func (l *outgoing) appendDeliveries(ds []queue.Delivery) bool {
	s := l.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || l.gone {
		l.noteUnsent(ds...)
		return false // unsettled deliveries return to the queue when the consumer is closed
	}
	l.transmit(ds)
	return !l.gone && l.hasRoom()
}

// transmit sends deliveries, or has them wait for the peer's window. The lock is held.
func (l *outgoing) transmit(ds []queue.Delivery) {
	s, sent := l.session, 0
	if len(s.waiting) == 0 {
		s.conn.Out.Append(func(dst []byte) []byte {
			for ; sent < len(ds) && len(s.waiting) == 0 && !l.gone; sent++ {
				var w undelivered // field by field: a literal would be built on the stack and copied
				w.link, w.delivery = l, ds[sent]
				var done bool
				if dst, done = s.appendTransfers(dst, &w); !done {
					s.wait(w)
				}
			}
			return dst
		})
	}
	if l.gone {
		l.noteUnsent(ds[sent:]...)
		return
	}
	for ; sent < len(ds); sent++ {
		s.wait(undelivered{link: l, delivery: ds[sent]})
	}
}

// hasRoom reports whether the session takes more deliveries now; if not, the consumer is resumed when it does. The lock is held.
func (l *outgoing) hasRoom() bool {
	s := l.session
	switch {
	case len(s.waiting) > 0:
		s.paused = append(s.paused, l)
		return false
	case s.unsettled.Len() >= s.conn.Config.Limits.UnackedPerChannel:
		s.full = append(s.full, l)
		return false
	}
	return true
}

// wait keeps a delivery until the peer's window is wider; mu is held.
func (s *session) wait(w undelivered) {
	w.delivery.Message = w.delivery.Message.Clone()
	w.head = bytes.Clone(w.head) // it is the scratch
	s.waiting = append(s.waiting, w)
	if err := s.conn.Account().TakeUnsent(w.size()); err != nil {
		s.conn.Stop(err)
		return
	}
	s.waitingBytes += w.size()
}

// sendWaiting sends waiting deliveries as far as the peer's window goes; mu is held.
func (s *session) sendWaiting() {
	if len(s.waiting) == 0 || s.writable == 0 || s.closed {
		return
	}
	s.conn.Out.Append(func(dst []byte) []byte {
		for len(s.waiting) > 0 {
			w := &s.waiting[0]
			done := w.link.gone
			if done {
				w.link.noteUnsent(w.delivery)
			} else {
				dst, done = s.appendTransfers(dst, w)
			}
			if !done {
				w.head = bytes.Clone(w.head) // it may be the scratch
				break
			}
			counted := min(w.size(), s.waitingBytes)
			s.conn.Account().Add(-counted)
			s.waitingBytes -= counted
			*w = undelivered{}
			s.waiting = s.waiting[1:]
		}
		return dst
	})
	if len(s.waiting) == 0 {
		s.waiting = nil
	}
	for _, l := range s.outgoing.All() {
		l.sendPendingCredit()
	}
}

// appendTransfers writes the frames of a delivery that are not sent yet; it returns false if the peer's window is full. The
// lock is held.
func (s *session) appendTransfers(dst []byte, w *undelivered) ([]byte, bool) {
	if s.writable == 0 {
		return dst, false
	}
	l := w.link
	if w.aborts != nil {
		dst, _, _ = frame.AppendTransfer(dst, s.channel, &frame.Transfer{Handle: l.handle, Aborted: true}, nil, s.conn.maxSent)
		s.nextID++
		s.writable--
		return dst, true
	}
	t := frame.Transfer{Handle: l.handle, State: w.state(), Batchable: l.entity != nil} // see servicebus.Whole
	if !w.begun {
		if !s.begin(w) {
			return l.appendTooLarge(dst, len(w.head)+len(w.delivery.Message.Payload)), true
		}
		w.id = l.assignID(&w.delivery)
		s.acquired(w)
		if l.entity != nil {
			s.tag = servicebus.AppendTag(s.tag[:0], &w.delivery)
		} else {
			s.tag = binary.BigEndian.AppendUint64(append(s.tag[:0], l.identity...), w.delivery.ID)
		}
		t.DeliveryID, t.DeliveryTag, t.MessageFormat, t.Settled = frame.Some(uint32(w.id)), s.tag, frame.Some[uint32](0), l.settled
		t.State = w.state()
		if l.resuming != nil {
			l.restart(w, &t)
		}
	}
	payload := w.delivery.Message.Payload
	if rest := len(w.head) + len(payload) - w.sent; rest > s.conn.maxSent {
		dst = slices.Grow(dst, s.transferBytes(rest)) // frame by frame, it would take five times that
	}
	for {
		head := w.head[min(w.sent, len(w.head)):]
		t.Payload = payload[max(w.sent-len(w.head), 0):]
		var n int
		dst, n, _ = frame.AppendTransfer(dst, s.channel, &t, head, s.conn.maxSent) // some of it fits into the smallest frame
		s.nextID++
		s.writable--
		if w.sent += n; w.sent >= len(w.head)+len(payload) {
			return dst, true
		}
		if s.writable == 0 {
			return dst, false
		}
		t = frame.Transfer{Handle: l.handle, State: w.state(), Batchable: l.entity != nil}
	}
}

// transferBytes estimates the size of the frames for so many bytes of a message, as far as the peer's window goes. The lock is held.
func (s *session) transferBytes(message int) int {
	const overhead = 64 // of most frames, at most
	frames := int64(message/(s.conn.maxSent-overhead) + 1)
	return int(min(int64(message)+frames*overhead, int64(s.writable)*int64(s.conn.maxSent)))
}

// begin encodes the bytes before the payload; it returns false if the message is larger than the peer takes. The lock is
// held.
func (s *session) begin(w *undelivered) bool {
	l := w.link
	if l.entity != nil {
		w.head = l.entity.appendHead(s.scratch[:0], &w.delivery)
	} else {
		w.head = section.AppendHead(s.scratch[:0], &w.delivery, l.hub.Queue().IsSubQueue())
	}
	if w.begun = true; cap(w.head) <= keptScratch {
		s.scratch = w.head
	}
	return l.maxMessageSize == 0 || uint64(len(w.head)+len(w.delivery.Message.Payload)) <= l.maxMessageSize
}

// assignID gives a delivery its id and counts it; the lock is held.
func (l *outgoing) assignID(d *queue.Delivery) uint64 {
	s := l.session
	l.count++
	tag := d.Tag
	switch {
	case l.entity != nil:
		return l.assignEntityID(d)
	case l.settled:
		return s.unsettled.Skip()
	case l.browses:
		tag = uint64(l.count) // the hub has none
	}
	l.ids.Add(s.unsettled.Next())
	return s.unsettled.Add(l, tag, s.conn.endpoint.Seconds())
}

// appendTooLarge detaches the link: its receiver does not take the message that is its next. The lock is held; the reader
// returns the link's deliveries when the peer has answered. 2 §2.7.3
func (l *outgoing) appendTooLarge(dst []byte, size int) []byte {
	l.gone = true
	l.session.conn.endpoint.stats.LinkErrors.Add(1)
	e := fault.Link(frame.MessageSizeExceeded, "a message of %d bytes is larger than the link's max-message-size of %d", size, l.maxMessageSize)
	dst, _ = frame.AppendFrame(dst, l.session.channel, &frame.Detach{Handle: l.handle, Closed: true, Error: e.Wire()}, l.session.conn.maxSent)
	return dst
}

// Cancelled detaches the link because its queue was deleted.
func (l *outgoing) Cancelled(*hub.Consumer) {
	defer crash.ContainCallback(l.session.conn)
	l.cancel(nil)
}

// Denied implements hub.WatchedSink. The link's unsettled deliveries return to their queue without waiting for the peer's detach.
func (l *outgoing) Denied(why error) {
	c := l.session.conn
	defer crash.ContainCallback(c)
	c.NoteDenial(why)
	l.cancel(why)
	c.runOnReader(func() {
		if !l.detached && l.terminus != nil {
			l.fail(fault.Link(frame.UnauthorizedAccess, "%v", why))
		}
	})
}

// cancel detaches the link from any goroutine. Denial is nil if its queue is gone.
func (l *outgoing) cancel(denial error) {
	s := l.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.gone {
		return
	}
	l.gone, l.denied = true, denial != nil
	if !l.attached || s.closed {
		return
	}
	detach := l.deleted()
	if l.denied {
		detach.Error.Description = denial.Error()
	}
	s.send(detach)
}

func (l *outgoing) deleted() *frame.Detach {
	if l.denied {
		return &frame.Detach{Handle: l.handle, Closed: true, Error: &frame.Error{Condition: frame.UnauthorizedAccess, Description: "the user may not read from the source"}}
	}
	if l.entity != nil {
		return &frame.Detach{Handle: l.handle, Closed: true, Error: l.entity.detachError().Wire()}
	}
	return &frame.Detach{Handle: l.handle, Closed: true, Error: &frame.Error{Condition: frame.ResourceDeleted, Description: "the queue was deleted"}}
}

func (l *outgoing) isDenied() bool {
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	return l.denied
}

func (l *outgoing) isGone() bool {
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	return l.gone
}

// fail detaches the link for a reason.
func (l *outgoing) fail(e *fault.Error) { l.endWith(e, terminus.Failed) }

func (l *outgoing) endWith(e *fault.Error, how terminus.Cause) {
	l.session.conn.flush()
	detachSent := l.isGone()
	l.leave(how)
	if !detachSent {
		l.sendDetach(e)
	}
	l.detached = true
}

// leave ends the link on our side.
func (l *outgoing) leave(how terminus.Cause) {
	s, t := l.session, l.terminus
	if s.conn.links.outgoing.Get(l.name) == l {
		s.conn.links.outgoing.Delete(l.name)
	}
	s.mu.Lock()
	if l.gone && how != terminus.Closed { // the peer got an error already
		how = terminus.Failed
	}
	l.gone, l.resuming, l.acquires = true, nil, nil
	s.mu.Unlock()
	if l.abandon(); l.entity != nil {
		l.leaveEntity()
	}
	if t == nil {
		return
	}
	l.terminus = nil
	if how == terminus.Detached {
		t.Link.session = s
	}
	l.suspend(t, how)
	t.Queue = cmp.Or(l.owned, l.durable, t.Queue)
	s.conn.leaveTerminus(t, how)
}

// suspend leaves the unsettled deliveries to the terminus, if that stays. Deliveries of a link that was detached can be
// settled in their session as before. 2 §2.6.5
func (l *outgoing) suspend(t *linkEnd, how terminus.Cause) {
	s := l.session
	t.Holding = l.holding(how)
	keeps := l.hub != nil && !l.settled && !l.browses && !l.answering && how != terminus.Failed && t.Survives(how)
	if keeps {
		l.hub.Suspend()
		keeps = len(l.hub.Holdings()) > 0
	}
	if keeps && how == terminus.Detached {
		t.Link.holder, t.Link.session = l, s
		return
	}
	l.drop()
	if !keeps {
		t.Release()
	}
}
