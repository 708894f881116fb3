package address

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A subscription may be shared: links of any connections of one container, or of all with the capability global, take turns
// at its messages. JMS 2.0 clients name such links SUBSCRIPTION, SUBSCRIPTION|2, SUBSCRIPTION|global,
// SUBSCRIPTION|volatile1 and so on: the part before the bar is the subscription's name.
const shareDelimiter = "|"

// sharedQueue returns the name of the queue of a shared subscription.
func (s Subscriber) sharedQueue(global, lasts bool) string {
	name, _, _ := strings.Cut(s.Link, shareDelimiter)
	prefix := "amqp-shared-volatile/"
	if lasts {
		prefix = "amqp-shared/"
	}
	if global {
		return prefix + "/" + url.PathEscape(name) // no container is called so
	}
	return prefix + url.PathEscape(s.Container) + "/" + url.PathEscape(name)
}

// maxAttempts is how often a link looks for a subscription that may be deleted meanwhile.
const maxAttempts = 10

// JoinShared calls consume with the queue of a shared subscription, which it creates when the link is the first. All of its
// links have one address and one set of filters. One that lasts stays until LeaveShared, another goes with its last link.
func (s Subscriber) JoinShared(n Node, source *frame.Source, lasts bool, consume func(queue string) error) (queue string, err error) {
	queue = s.sharedQueue(slices.Contains(source.Capabilities, GlobalCapability), lasts)
	spec := object.QueueSpec{Durable: lasts, AutoDelete: !lasts, Arguments: sharedArguments(n, source.Filter)}
	for range maxAttempts {
		if err = s.ensureShared(queue, n, spec); err == nil {
			err = consume(queue)
		}
		if errcode.CodeOf(err) != errcode.NotFound {
			break
		}
	}
	return queue, err
}

// sharedArguments distinguish two subscriptions of one name. They are the queue's own, and have no effect on it.
func sharedArguments(n Node, filters frame.Map) object.Arguments {
	a := object.Arguments{"exchange": n.Exchange, "key": n.Key}
	if len(filters) > 0 {
		sum := sha256.Sum256(filters)
		a["filters"] = hex.EncodeToString(sum[:8])
	}
	return a
}

// ensureShared creates the queue and its binding where they are missing.
func (s Subscriber) ensureShared(name string, n Node, spec object.QueueSpec) error {
	d := hub.QueueDeclaration{Name: name, Spec: spec, Origin: s.Origin}
	q, err := s.Host.Queues.Get(name, s.Origin)
	if err == nil {
		if _, differ := q.Spec().Arguments.Differ(spec.Arguments); differ {
			// The client has changed the subscription: it is another one, if no other link uses it.
			_, err = s.Host.Queues.Delete(context.Background(), s.Access, name, s.Origin, true, false)
			if errcode.CodeOf(err) == errcode.Precondition {
				return fault.Link(frame.ResourceLocked, "the shared subscription %q is in use with another address or other filters", s.Link)
			}
			q = nil
		}
	}
	if q == nil || errcode.CodeOf(err) == errcode.NotFound {
		_, err = s.Host.Queues.Declare(context.Background(), s.Access, d)
	}
	if err == nil && s.mustBind(name) {
		err = s.Bind(name, n)
	}
	if err == nil {
		err = s.Host.Exchanges.MayRead(s.Access, hub.Binding{Source: n.Exchange, Key: n.Key})
	}
	return err
}

// mustBind reports whether a shared subscription has no binding, or one that rests on other users although this user could make it.
func (s Subscriber) mustBind(queue string) bool {
	bindings := s.Host.Exchanges.BindingsOf(queue)
	return len(bindings) == 0 || bindings[0].Lacks(s.Access) && s.Access.Write(auth.OnQueue, queue) == nil
}

// LeaveShared deletes the queue of a shared subscription unless another link consumes from it.
func (s Subscriber) LeaveShared(queue string) error {
	_, err := s.Host.Queues.Delete(context.Background(), s.Access, queue, s.Origin, true, false)
	if errcode.CodeOf(err) == errcode.Precondition || errors.Is(err, errcode.ErrClosed) {
		return nil
	}
	return err
}

// FindShared returns the queue and the source of the lasting shared subscription of the link's name; the source is nil if
// there is none that the user may read.
func (s Subscriber) FindShared() (queue string, source *frame.Source, err error) {
	_, kind, _ := strings.Cut(s.Link, shareDelimiter)
	queue = s.sharedQueue(strings.HasPrefix(kind, GlobalCapability), true)
	if q, _ := s.Host.Queues.Get(queue, s.Origin); q == nil {
		return "", nil, nil
	}
	if may, err := s.mayRead(queue); !may {
		return "", nil, err
	}
	return queue, durableSource(QueueAddress(queue), TopicCapability, SharedCapability), nil
}
