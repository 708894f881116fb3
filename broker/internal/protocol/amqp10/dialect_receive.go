package amqp10

import (
	"time"
	"weak"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/servicebus"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A sessionLock is the session of a link, or its wait for one. The broker withholds its attach meanwhile.
type sessionLock struct {
	*servicebus.SessionRequest
	lock hub.GroupLock // its secret is zero while the link waits

	reply *frame.Attach // nil once it is sent
	flow  *frame.Flow   // that the peer has sent meanwhile; nil for none
	timer *time.Timer   // ends the wait; nil for a named session
}

// attachEntity attaches a link on which a client of the dialect receives messages or responses.
func (l *outgoing) attachEntity(a *frame.Attach) (err error) {
	e, c := l.entity, l.session.conn
	if e.address.Management || e.address.Path == servicebus.TokenAddress {
		return l.attachReplies(a)
	}
	if e.source, err = c.dialect.OpenSource(e.address); err != nil {
		return err
	}
	if err := e.source.CheckReceiver(); err != nil {
		return err
	}
	request, err := e.source.SessionRequestOf(a)
	switch {
	case err != nil:
		return err
	case request == nil:
		return l.joinSource(l.answerTo(a))
	}
	e.session = &sessionLock{SessionRequest: request}
	if request.Named {
		if e.session.lock, err = e.source.Queue.Work().LockGroup(request.ID); err != nil {
			return servicebus.SessionFault(err)
		}
		return l.joinSource(l.answerTo(a))
	}
	e.session.reply = l.answerTo(a)
	e.session.timer = crash.AfterFunc(request.Timeout, func() { c.runOnReader(func() { l.endWait(servicebus.ErrNoSession) }) })
	l.session.outgoing.Set(l.handle, l)
	l.awaitSession()
	return nil
}

// answerTo returns the answer to the attach of a link of the dialect. It does not alias the attach.
func (l *outgoing) answerTo(a *frame.Attach) *frame.Attach {
	reply := &frame.Attach{
		Name: a.Name, Handle: a.Handle, Role: frame.Sender, SenderSettleMode: a.SenderSettleMode, ReceiverSettleMode: a.ReceiverSettleMode,
		Source: &frame.Source{Address: a.Source.Address, ExpiryPolicy: a.Source.ExpiryPolicy}, InitialDeliveryCount: frame.Some[uint32](0),
		MaxMessageSize: uint64(l.session.conn.Config.Limits.MessageBytes),
	}
	if a.Target != nil {
		reply.Target = &frame.Target{Address: a.Target.Address, ExpiryPolicy: a.Target.ExpiryPolicy}
	}
	return reply
}

// joinSource adds the link's consumer, and answers the attach. After an error the link has no session.
func (l *outgoing) joinSource(reply *frame.Attach) (err error) {
	e, s := l.entity, l.session
	o := l.options()
	o.Locks = !l.settled
	if e.session != nil {
		o.Group = e.session.lock.Secret
		e.session.Describe(reply, e.session.lock)
	}
	if l.hub, err = e.source.Queue.Join(o); err != nil && e.session != nil {
		e.source.Queue.Work().UnlockGroup(o.Group)
		return servicebus.SessionFault(err)
	} else if err != nil {
		return err
	}
	if e.session != nil {
		e.session.reply = nil
		s.conn.dialect.HoldSession(l.name, e.source.Queue, e.session.lock)
	}
	s.outgoing.Set(l.handle, l)
	return l.confirmAttach(reply)
}

// confirmAttach sends the answer to the attach of a link that its session has.
func (l *outgoing) confirmAttach(reply *frame.Attach) error {
	s := l.session
	if !s.send(reply) {
		return fault.Session(frame.FrameSizeTooSmall, "the answer to an attach does not fit into a frame of %d bytes", s.conn.maxSent)
	}
	s.mu.Lock()
	l.attached = true
	gone := l.gone
	s.mu.Unlock()
	if gone { // before the client knew of the link
		s.send(l.deleted())
	} else if l.hub != nil {
		l.hub.Resume()
	}
	return nil
}

// awaitsSession reports whether the broker withholds the link's attach.
func (l *outgoing) awaitsSession() bool {
	return l.entity != nil && l.entity.session != nil && l.entity.session.reply != nil
}

// waitBytes estimates the memory of a request for a session.
const waitBytes = 768

// awaitSession asks the queue for its next free session. The request may outlive the link by some seconds, so it has its own account, and
// does not keep the link and its connection in memory.
func (l *outgoing) awaitSession() {
	c, work := l.session.conn, l.entity.source.Queue.Work()
	account := c.endpoint.Hub.Budget().Open(budget.Sessions, c.Access.Account())
	account.Add(waitBytes)
	waiter := weak.Make(l)
	work.StartLockNextGroup(func(lock hub.GroupLock, ok bool, err error) {
		account.Close()
		l := waiter.Value()
		isPassed := l != nil && l.session.conn.runOnReader(func() { l.onSession(lock, ok, err) })
		if ok && !isPassed {
			crash.Go(func() { work.UnlockGroup(lock.Secret) }) // ends at once; the caller holds a lock of the hub
		}
	})
}

func (l *outgoing) onSession(lock hub.GroupLock, ok bool, err error) {
	e := l.entity
	switch {
	case !l.awaitsSession() && ok:
		e.source.Queue.Work().UnlockGroup(lock.Secret)
	case !l.awaitsSession():
	case err != nil:
		l.endWait(servicebus.Fault(err))
	case !ok:
		l.awaitSession()
	default:
		e.session.lock = lock
		e.session.timer.Stop()
		if err := l.joinSource(e.session.reply); err != nil {
			l.fail(servicebus.Fault(err))
		} else if e.session.flow != nil {
			l.flow(e.session.flow)
		}
	}
}

// endWait refuses a link if it still waits for a session.
func (l *outgoing) endWait(e *fault.Error) {
	if l.awaitsSession() {
		l.fail(e)
	}
}

// flowEntity handles the flow of a link that has no consumer.
func (l *outgoing) flowEntity(p *frame.Flow) {
	switch {
	case l.entity.replies != nil:
		l.grantReplies(p)
	case l.awaitsSession():
		l.entity.session.flow = &frame.Flow{DeliveryCount: p.DeliveryCount, LinkCredit: p.LinkCredit, Drain: p.Drain}
	}
}

// leaveEntity ends a link of the dialect that gets nothing any more. The deliveries that the peer has got stay locked, unless they belong
// to a session.
func (l *outgoing) leaveEntity() {
	e, s := l.entity, l.session
	if e.counted == 0 {
		return // it has left before
	}
	e.release(s.conn)
	switch {
	case e.replies != nil:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.conn.Account().Add(-e.replies.bytes)
		e.replies.waiting, e.replies.bytes = nil, 0
	case l.awaitsSession():
		e.session.timer.Stop()
		reply := e.session.reply
		if e.session.reply, reply.Source = nil, nil; !s.isClosed() { // a detach must follow an attach. 2 §2.6.3
			s.send(reply)
		}
	case l.hub != nil:
		if l.hub.Close(); e.session != nil {
			s.conn.dialect.DropSession(l.name, e.source.Queue, e.session.lock)
		}
		l.releaseUnsent()
	}
}

// detachReceivers precedes the close of a connection that the broker ends. After a detach, the SDK for Go settles the messages that
// it holds by requests on its next connection. After a close alone, it repeats each settlement on the dead link for 45 seconds.
func (c *connection) detachReceivers(cause *fault.Error) {
	for _, s := range c.sessions.All() {
		for _, l := range s.outgoing.All() {
			if l.entity != nil && l.entity.source != nil && !l.detached {
				l.fail(fault.Link(frame.DetachForced, "%s", cause.Text))
			}
		}
	}
}

// detachError returns why the hub has cancelled the link.
func (e *entityLink) detachError() *fault.Error {
	if e.session != nil && !e.source.Queue.Ended() {
		return servicebus.ErrSessionLockLost
	}
	return e.source.ErrDeleted()
}

// appendHead writes a delivery up to its payload. A response has nothing before that.
func (e *entityLink) appendHead(dst []byte, d *queue.Delivery) []byte {
	if e.source == nil {
		return dst
	}
	return e.source.AppendHead(dst, d)
}
