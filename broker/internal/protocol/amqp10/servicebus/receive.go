package servicebus

import (
	"net/url"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/sas"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Source is a queue, a subscription or one of their sub-queues, as a client receives from it. It never changes.
type Source struct {
	Queue *hub.Queue
	// HasSessions means that each link has one session.
	HasSessions bool

	client   *Client
	address  Address
	form     form
	buries   bool // a rejected message becomes a dead letter
	forwards bool
}

// OpenSource returns the source at an address.
func (c *Client) OpenSource(a Address) (*Source, error) {
	e, err := c.Find(a, sas.Listen)
	if err != nil {
		return nil, err
	}
	return c.sourceOf(a, e)
}

func (c *Client) sourceOf(a Address, e *namespace.Entity) (*Source, error) {
	switch {
	case e.Kind == namespace.Topic:
		return nil, notAllowed("Cannot receive from the topic '%s': receive from one of its subscriptions.", e.Name)
	case !e.MayReceive():
		return nil, disabled(e)
	}
	s := &Source{Queue: e.Queue, client: c, address: a, form: form{ttl: e.TTL(), deadLetters: a.DeadLetters, subscription: e.Kind == namespace.Subscription}}
	if !a.DeadLetters {
		s.HasSessions, s.forwards = e.RequiresSession(), e.Forwards()
		s.form.sessions = s.HasSessions
		s.buries = e.HasDeadLetterQueue() || e.Arguments["x-dead-letter-exchange"] != nil
		return s, nil
	}
	if s.Queue = c.Namespace.Host.Queues.SubQueue(e.Queue); s.Queue == nil {
		return nil, fault.Link(frame.NotFound, "%v Give the queue the argument %s.", namespace.ErrNotFound(a.Path), object.DeadLetterQueue)
	}
	return s, nil
}

// Review returns why the client may not receive from the source any more; nil if it may.
func (s *Source) Review() error {
	now, err := s.client.OpenSource(s.address)
	switch {
	case err != nil:
		return err
	case now.Queue != s.Queue:
		return s.ErrDeleted()
	}
	return now.CheckReceiver()
}

// CheckReceiver returns an error if the source has no messages for links.
func (s *Source) CheckReceiver() error {
	if s.forwards {
		return notAllowed("Cannot create a message receiver on an entity with auto-forwarding enabled.")
	}
	return nil
}

// ErrDeleted returns the error that ends a link whose queue is gone. The SDKs attach it again, and then learn whether there is a new one.
func (s *Source) ErrDeleted() *fault.Error {
	return fault.Link(frame.DetachForced, "The messaging entity '%s' was deleted, or has another leader.", s.address.Entity)
}

// AppendHead writes a delivery up to its message's payload. Any goroutine may call it.
func (s *Source) AppendHead(dst []byte, d *queue.Delivery) []byte {
	return s.form.appendHead(dst, d)
}

// A SessionRequest is what the attach of a receiver asks of a source with sessions.
type SessionRequest struct {
	ID        string
	Named     bool          // otherwise it wants the next free session
	Timeout   time.Duration // for that
	described bool          // its filter is, so the answer's must be too
}

// The filter that names a session.
const (
	sessionFilter     = frame.SessionFilter
	sessionFilterCode = 0x137000000C
)

// Bounds of the wait for a session.
const (
	defaultSessionTimeout = time.Minute
	maxSessionTimeout     = time.Hour
)

// SessionRequestOf returns the request of an attach; nil for a source without sessions.
func (s *Source) SessionRequestOf(a *frame.Attach) (*SessionRequest, error) {
	v, asks := a.Source.Filter.Lookup(sessionFilter)
	switch {
	case s.HasSessions && !asks:
		return nil, notAllowed("It is not possible for an entity that requires sessions to create a non-sessionful message receiver.")
	case asks && !s.HasSessions:
		return nil, notAllowed("Cannot create a sessionful message receiver on an entity that does not require sessions.")
	case !asks:
		return nil, nil
	}
	id, named := v.Bytes()
	r := &SessionRequest{ID: string(id), Named: named, described: v.Described(), Timeout: defaultSessionTimeout}
	if ms, _ := fields(a.Properties).number("com.microsoft:timeout"); ms > 0 {
		r.Timeout = time.Duration(min(ms, maxSessionTimeout.Milliseconds())) * time.Millisecond
	}
	return r, nil
}

// Describe adds the locked session to the answer to the attach.
func (r *SessionRequest) Describe(reply *frame.Attach, l hub.GroupLock) {
	const ticksPerMilli, ticksAt1970 = 10_000, 621355968000000000 // of .NET
	filter := symbol(nil, sessionFilter)
	if r.described {
		filter = frame.AppendDescriptor(filter, sessionFilterCode)
	}
	reply.Source.Filter = frame.AppendString(filter, l.Group)
	reply.Properties = frame.AppendLong(symbol(nil, "com.microsoft:locked-until-utc"), l.Until*ticksPerMilli+ticksAt1970)
}

// ErrLockLost returns the error for the settlement of a delivery whose lock has ended.
func (s *Source) ErrLockLost() *fault.Error {
	if s.HasSessions {
		return ErrSessionLockLost
	}
	return ErrMessageLockLost
}

// Change returns the change for a receiver's state, without a token, and the state by which the broker confirms it.
func (s *Source) Change(state frame.State) (change hub.LockChange, confirmation frame.State, err error) {
	switch state.Code {
	case frame.CodeAccepted:
		return hub.LockChange{Outcome: queue.Accept}, frame.Accepted, nil
	case frame.CodeModified:
		var m frame.Modified
		if err := m.Decode(state); err != nil {
			return change, confirmation, err
		}
		outcome := queue.Fail
		if m.UndeliverableHere {
			outcome = queue.Defer
		}
		change, err = s.change(outcome, m.MessageAnnotations)
		return change, (&frame.Modified{DeliveryFailed: m.DeliveryFailed, UndeliverableHere: m.UndeliverableHere}).State(), err
	case frame.CodeRejected:
		var r frame.Rejected
		if err := r.Decode(state); err != nil {
			return change, confirmation, err
		}
		var properties frame.Map
		if r.Error != nil {
			properties = r.Error.Info
		}
		change, err = s.change(queue.Reject, properties)
		return change, (&frame.Rejected{}).State(), err // with an error it would mean a failure
	}
	return hub.LockChange{Outcome: queue.Release}, frame.Released, nil
}

// change returns the change for an outcome that sets application properties.
func (s *Source) change(o queue.Outcome, properties frame.Map) (c hub.LockChange, err error) {
	switch {
	case o == queue.Reject && s.form.deadLetters:
		return c, notAllowed("A message in a dead-letter queue cannot be dead-lettered.")
	case o == queue.Reject && !s.buries:
		return c, notAllowed("The entity '%s' has no dead-letter queue: give it the argument %s.", s.address.Entity, object.DeadLetterQueue)
	}
	c.Outcome = o
	for k, v := range properties.All() {
		name, _ := k.Bytes()
		isReason := string(name) == propertyReason || string(name) == propertyDescription
		switch kind := v.Kind(); {
		case kind == frame.KindList || kind == frame.KindMap || kind == frame.KindArray:
			return c, invalid("The application property '%s' must have a simple type.", name)
		case !isReason || !v.IsNull():
			c.Annotations = v.Append(symbol(c.Annotations, annotationProperty+url.PathEscape(string(name))))
		}
	}
	if len(c.Annotations) > queue.MaxAnnotationBytes {
		return c, fault.Link(argumentOutOfRange, "The changed properties have %d bytes, the maximum is %d.", len(c.Annotations), queue.MaxAnnotationBytes)
	}
	return c, nil
}
