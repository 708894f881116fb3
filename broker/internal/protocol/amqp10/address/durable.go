package address

import (
	"context"
	"net/url"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// durableQueue returns the name of the queue of a durable subscription: that of the client and the link.
func (s Subscriber) durableQueue() string {
	return "amqp-subscription/" + url.PathEscape(s.Container) + "/" + url.PathEscape(s.Link)
}

// EnsureDurable returns the queue of a durable subscription with the lifetime of a source, bound to a node and to no other:
// the client may have changed the subscription. It calls onReplace before it deletes a queue that cannot be used again.
func (s Subscriber) EnsureDurable(n Node, source *frame.Source, onReplace func()) (queue string, err error) {
	queue = s.durableQueue()
	for _, part := range n.parts() { // before a queue is replaced for it
		if err := s.Host.Exchanges.MayRead(s.Access, hub.Binding{Source: part.Exchange, Key: part.Key}); err != nil {
			return "", err
		}
	}
	if err := s.declareDurable(queue, source, onReplace); err != nil {
		return "", err
	}
	for _, b := range s.Host.Exchanges.BindingsOf(queue) {
		if !slices.ContainsFunc(n.parts(), func(part Node) bool {
			_, differ := b.Arguments.Differ(part.Arguments)
			return b.Source == part.Exchange && b.Key == part.Key && !differ
		}) {
			b.Origin = s.Origin
			if err := s.Host.Exchanges.Unbind(context.Background(), s.Access, b); err != nil {
				return "", err
			}
		}
	}
	if err := s.Bind(queue, n); err != nil {
		return "", err
	}
	return queue, nil
}

// FindDurable returns the queue and the source of the link's durable subscription; the source is nil if there is none that
// the user may resume.
func (s Subscriber) FindDurable() (queue string, source *frame.Source, err error) {
	queue = s.durableQueue()
	bindings := s.Host.Exchanges.BindingsOf(queue)
	q, _ := s.Host.Queues.Get(queue, s.Origin)
	if q == nil || len(bindings) == 0 {
		return "", nil, nil
	}
	if may, err := s.mayResume(q); !may {
		return "", nil, err
	}
	b := bindings[0]
	if b.Source == s.topicExchange() {
		return queue, durableSource(b.Key, TopicCapability), nil
	}
	return queue, durableSource("/exchanges/" + url.PathEscape(b.Source) + "/" + url.PathEscape(b.Key)), nil
}

// declareDurable creates the queue of a subscription that outlives its link. It replaces one that was created for another
// lifetime.
func (s Subscriber) declareDurable(name string, source *frame.Source, onReplace func()) error {
	spec := object.QueueSpec{
		Durable:   source.Durable != frame.DurabilityNone || source.ExpiryPolicy == frame.ExpireNever,
		Arguments: object.Arguments{hub.SubscriberArgument: string(s.Access.Identity())},
	}
	// After a restart, or the loss of its node in a cluster, only the queue's expiry ends the subscription.
	if (spec.Durable || s.Host.HasClaims()) && source.ExpiryPolicy != frame.ExpireNever {
		spec.Arguments["x-expires"] = max(int64(source.Timeout), 1) * 1000
	}
	q, err := s.Host.Queues.Get(name, s.Origin)
	if err == nil {
		if s.isForeign(q) {
			return fault.Link(frame.ResourceLocked, "the subscription %q of container %q belongs to another user", s.Link, s.Container)
		}
		old := q.Spec()
		had, _, _ := old.Arguments.Int("x-expires")
		want, _, _ := spec.Arguments.Int("x-expires")
		if old.Durable == spec.Durable && had == want {
			if may, err := s.mayResume(q); may || err != nil {
				return err
			}
		}
		onReplace()
		_, err := s.Host.Queues.Delete(context.Background(), s.Access, name, s.Origin, true, false)
		if errcode.CodeOf(err) == errcode.Precondition {
			return fault.Link(frame.ResourceLocked, "the subscription %q of container %q is in use", s.Link, s.Container)
		}
		if err != nil {
			return err
		}
	} else if errcode.CodeOf(err) != errcode.NotFound {
		return err
	}
	_, err = s.Host.Queues.Declare(context.Background(), s.Access, hub.QueueDeclaration{Name: name, Spec: spec, Origin: s.Origin})
	return err
}

// isForeign reports whether the queue of a subscription belongs to another user, which still exists.
func (s Subscriber) isForeign(q *hub.Queue) bool {
	user, _, _ := q.Spec().Arguments.Text(hub.SubscriberArgument)
	return !s.Access.Is(auth.Identity(user)) && s.Authority.Protects(auth.Identity(user), s.Host.Name())
}

// mayResume reports whether the user of the connection may continue with a subscription that outlived its link: as its
// user, or when that is gone, and only while it may read the sources of the queue's bindings.
func (s Subscriber) mayResume(q *hub.Queue) (bool, error) {
	if s.isForeign(q) {
		return false, nil
	}
	if s.Access.IsDelegated() { // the end of the subscription presumes this right
		if err := s.Access.Configure(auth.OnQueue, q.Name()); err != nil {
			return false, err
		}
	}
	return s.mayRead(q.Name())
}
