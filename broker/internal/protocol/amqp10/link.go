package amqp10

import (
	"context"
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/smallmap"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/address"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/destination"
)

// link has the fields that links of both directions share.
type link struct {
	session  *session
	handle   uint32
	detached bool // our detach was sent: everything but the peer's is ignored; owned by the reader
	creator  bool // the joined node was made for the link
	name     string
	owned    string      // a dynamic node's queue, which is deleted with the link; empty for none
	terminus *linkEnd    // nil for a link that was refused, and in the dialect
	entity   *entityLink // nil except in the dialect

	joined *terminus.DynamicNode // that the link is attached to, until its terminus takes it over; nil for none
}

// links are those of a connection by name, one of a name in each direction. 2 §2.6.1 The reader owns them.
type links struct {
	incoming smallmap.Map[string, *incoming]
	outgoing smallmap.Map[string, *outgoing]
}

// handleAttach attaches a link. 2 §2.6.3
func (s *session) handleAttach(f *frame.Frame) error {
	var a frame.Attach
	if err := a.Decode(f.Body, s.conn.limits()); err != nil {
		return err
	}
	switch {
	case a.Handle >= s.maxHandles():
		return fault.Connection(frame.FramingError, "handle %d is above the handle-max of %d", a.Handle, s.maxHandles()-1) // 2 §2.7.2
	case s.hasHandle(a.Handle):
		return fault.Session(frame.HandleInUse, "handle %d is in use", a.Handle)
	}
	if err := s.conn.Account().Take(handleBytes, "a link"); err != nil {
		return exhausted(err)
	}
	defer func() {
		if !s.hasHandle(a.Handle) { // the session or connection ends
			s.conn.Account().Add(-handleBytes)
		}
	}()
	s.touch() // so that the route of a target is counted
	err := s.attach(&a, len(f.Body))
	if err == nil {
		return nil
	}
	if s.conn.Host != nil {
		s.conn.AuditRefusal(err)
	}
	if e := fault.From(err); e.Scope == frame.ScopeLink {
		return s.refuse(&a, e)
	}
	return err
}

func (s *session) hasHandle(h uint32) bool {
	return s.incoming.Get(h) != nil || s.outgoing.Get(h) != nil
}

// attach claims the terminus for an attach of a size, and attaches a link of the right kind to it.
func (s *session) attach(a *frame.Attach, size int) error {
	if s.conn.dialect == nil && !a.Properties.HasSymbolKeys() {
		return fault.Session(frame.DecodeError, "properties of attach has a key that is no symbol")
	}
	if a.Role == frame.Sender && a.Coordinator == nil && a.Target == nil {
		return fault.Link(frame.InvalidField, "attach of a sender without a target")
	}
	if s.conn.dialect != nil {
		if handled, err := s.attachEntity(a, size); handled {
			return err
		}
	}
	t, err := s.conn.claim(a, size)
	if err != nil {
		return err
	}
	l := link{session: s, handle: a.Handle, name: a.Name, terminus: t}
	if a.Role == frame.Receiver {
		out := &outgoing{link: l, settled: a.SenderSettleMode == frame.SenderSettled, maxMessageSize: a.MaxMessageSize}
		return out.attachSource(a)
	}
	if a.Coordinator != nil {
		t.SetNode(nil, false)
		return newIncoming(l, a).attachCoordinator(a)
	}
	return newIncoming(l, a).attachTarget(a)
}

func newIncoming(l link, a *frame.Attach) *incoming {
	return &incoming{link: l, second: a.ReceiverSettleMode == frame.ReceiverSecond, count: a.InitialDeliveryCount.Value, credit: linkCredit}
}

// refuse responds to an attach with one that has no terminus of ours, and detaches the link at once. 2 §2.6.3
func (s *session) refuse(a *frame.Attach, e *fault.Error) error {
	s.conn.endpoint.stats.LinkErrors.Add(1)
	s.conn.Log(slog.LevelDebug, "link refused", "channel", s.channel, "link", a.Name, "error", e)
	reply := frame.Attach{Name: a.Name, Handle: a.Handle, Role: !a.Role, SenderSettleMode: a.SenderSettleMode, ReceiverSettleMode: a.ReceiverSettleMode}
	l := link{session: s, handle: a.Handle, detached: true}
	if a.Role == frame.Sender {
		s.incoming.Set(a.Handle, &incoming{link: l})
	} else {
		reply.InitialDeliveryCount = frame.Some[uint32](0)
		s.outgoing.Set(a.Handle, &outgoing{link: l, gone: true})
	}
	if !s.send(&reply) {
		return fault.Session(frame.FrameSizeTooSmall, "the name of a link does not fit into a frame of %d bytes", s.conn.maxSent)
	}
	s.send(&frame.Detach{Handle: a.Handle, Closed: true, Error: e.Wire()})
	return nil
}

// handleDetach ends a link, or removes one that the broker has detached. 2 §2.6.5, 2 §2.6.6
func (s *session) handleDetach(f *frame.Frame) error {
	var p frame.Detach
	if err := p.Decode(f.Body, s.conn.limits()); err != nil {
		return err
	}
	if l := s.incoming.Get(p.Handle); l != nil {
		s.incoming.Delete(p.Handle)
		s.conn.Account().Add(-handleBytes)
		if !l.detached {
			l.leave(detachCause(&p))
			s.send(&frame.Detach{Handle: p.Handle, Closed: p.Closed})
		}
		return nil
	}
	if l := s.outgoing.Get(p.Handle); l != nil {
		s.outgoing.Delete(p.Handle)
		s.conn.Account().Add(-handleBytes)
		detachSent := l.detached || l.isGone()
		cause := detachCause(&p)
		if l.isDenied() || l.detached { // the peer only answers the broker's detach, and does not end its subscription
			cause = terminus.Failed
		}
		l.leave(cause)
		reply := frame.Detach{Handle: p.Handle, Closed: p.Closed}
		if cause == terminus.Closed {
			reply.Error = l.leaveShared()
		}
		if l.hub != nil {
			l.hub.Queue().AwaitRemoval()
		}
		if !detachSent {
			s.send(&reply)
		}
		return nil
	}
	return fault.Session(frame.UnattachedHandle, "detach of handle %d, which is not attached", p.Handle)
}

// detachCause returns how a link ends that its peer detaches.
func detachCause(p *frame.Detach) terminus.Cause {
	if p.Closed {
		return terminus.Closed
	}
	return terminus.Detached
}

// sendDetach detaches the link with an error, and counts it.
func (l *link) sendDetach(e *fault.Error) {
	l.session.conn.endpoint.stats.LinkErrors.Add(1)
	l.session.conn.Log(slog.LevelDebug, "link detached", "channel", l.session.channel, "link", l.name, "error", e)
	l.detached = true
	l.session.send(&frame.Detach{Handle: l.handle, Closed: true, Error: e.Wire()})
}

// releaseNode deletes the queue that goes with the link, and leaves its dynamic node.
func (l *link) releaseNode() {
	l.leaveNode()
	if l.owned == "" {
		return
	}
	c := l.session.conn
	if _, err := c.Host.Queues.Delete(context.Background(), c.Access.Presuming(), l.owned, c.Origin, false, false); err != nil {
		c.Log(slog.LevelDebug, "cannot delete the queue of a link", "queue", l.owned, "error", err)
	}
	l.owned = ""
}

// nodes returns the resolver of the connection's addresses.
func (c *connection) nodes() address.Resolver {
	return address.Resolver{Space: destination.Space{Host: c.Host, Access: c.Access, Origin: c.Origin, Config: c.Config}}
}
