package destination

import (
	"context"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/reserved"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// EnsureQueue creates a durable queue unless there is a queue of that name, and binds it if it belongs to a virtual topic. The arguments
// count only for a new queue.
func (s Space) EnsureQueue(name string, arguments object.Arguments) error {
	return s.Ensure(name, hub.QueueDeclaration{Spec: object.QueueSpec{Arguments: arguments}})
}

// Ensure is EnsureQueue with a whole declaration. The queue is durable unless it is exclusive.
func (s Space) Ensure(name string, d hub.QueueDeclaration) error {
	d.Name, d.Origin, d.Spec.Durable = name, s.Origin, !d.Exclusive
	_, err := s.Host.Queues.Get(name, s.Origin)
	if errcode.CodeOf(err) == errcode.NotFound {
		_, err = s.Host.Queues.Declare(context.Background(), s.Access, d)
		return err
	}
	if err != nil {
		return err
	}
	return s.Host.Queues.BindVirtualTopic(context.Background(), s.Access, name, s.Origin)
}

// AppendShared appends the queues that patterns may match. They belong to no connection, subscription or service of the broker.
func (s Space) AppendShared(dst []*hub.Queue) []*hub.Queue {
	return slices.DeleteFunc(s.Host.Queues.Append(dst), func(q *hub.Queue) bool {
		return q.Exclusive() || reserved.Is(q.Name())
	})
}

// CreateTemporary creates a temporary destination of the connection, unless it has that already. The user needs the permission to configure
// its queue, or the queues that the broker names for clients of AMQP.
func (s Space) CreateTemporary(d Destination) error {
	if err := s.Access.Configure(auth.OnQueue, d.Queue()); err != nil && s.Access.Configure(auth.OnQueue, "amq.gen-"+d.Name) != nil {
		return err
	}
	q := hub.QueueDeclaration{Name: d.Queue(), Exclusive: true, Implicit: true, Origin: s.Origin}
	if d.Kind == TemporaryTopic {
		q.Spec.Arguments = object.Arguments{"x-max-length": int64(0)}
	}
	_, err := s.Host.Queues.Declare(context.Background(), s.Access, q)
	return err
}

// OwnTemporary returns the queue of a temporary destination, which must belong to the connection.
func (s Space) OwnTemporary(d Destination) (*hub.Queue, error) {
	switch q, err := s.Host.Queues.Get(d.Queue(), s.Origin); {
	case errcode.CodeOf(err) == errcode.Locked, err == nil && !q.Exclusive():
		return nil, errcode.Errorf(errcode.Invalid, "%v belongs to another connection", d)
	case errcode.CodeOf(err) == errcode.NotFound:
		return nil, errcode.Errorf(errcode.NotFound, "%v does not exist any more", d)
	default:
		return q, err
	}
}

// Exists reports whether a temporary destination of any connection exists.
func (s Space) Exists(d Destination) bool { return s.Host.Queues.Lookup(d.Queue()) != nil }

// Delete deletes a queue without consumers, or a temporary destination of the connection. It is no error if there is none. A topic is
// only a name, so nothing happens to it.
func (s Space) Delete(d Destination) (err error) {
	const ifUnused, ifEmpty = true, false
	switch {
	case d.IsTemporary():
		if _, err = s.OwnTemporary(d); errcode.CodeOf(err) == errcode.NotFound {
			return nil
		} else if err == nil {
			_, err = s.Host.Queues.DeleteImplicit(context.Background(), s.Access, d.Queue(), s.Origin, ifUnused, ifEmpty)
		}
	case d.Kind == Queue:
		_, err = s.Host.Queues.Delete(context.Background(), s.Access, d.Name, s.Origin, ifUnused, ifEmpty)
	}
	return err
}
