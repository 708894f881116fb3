package destination

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"net/url"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/review"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A subscription to topics is a queue that is bound to them. Where the broker names that queue, the client needs only the permission to
// read the topics, like a session of MQTT.

// durablePrefix begins the names of the queues of durable subscriptions.
const durablePrefix = "jms-subscription/"

func (s Space) binding(queue string, topic Destination) hub.Binding {
	exchange, key := s.Route(topic)
	if topic.Kind == Topic {
		key = s.BindingKey(key)
	}
	return hub.Binding{Source: exchange, Destination: queue, Key: key, Origin: s.Origin, ImplicitDestination: true, ImplicitSource: topic.Kind == TemporaryTopic}
}

// bindings returns the bindings of a subscription, or why the client may not have it.
func (s Space) bindings(queue string, topics []Destination) (all []hub.Binding, err error) {
	for _, topic := range topics {
		b := s.binding(queue, topic)
		if topic.Kind == TemporaryTopic {
			_, err = s.OwnTemporary(topic)
		} else if err = s.Host.Exchanges.MayRead(s.Access, b); err == nil {
			_, err = s.Host.Exchanges.Get(s.Access, b.Source)
		}
		if err != nil {
			return nil, err
		}
		all = append(all, b)
	}
	return all, nil
}

// Reading returns the check of a subscription to topics.
func (s Space) Reading(topics []Destination) review.Check {
	bindings := make([]hub.Binding, len(topics))
	for i, topic := range topics {
		bindings[i] = s.binding("", topic)
	}
	return func(access *auth.Access) error {
		for _, b := range bindings {
			if err := s.Host.Exchanges.MayRead(access, b); err != nil {
				return err
			}
		}
		return nil
	}
}

// declareBound declares a queue and binds it. If a binding fails, it deletes an implicit queue again.
func (s Space) declareBound(d hub.QueueDeclaration, bindings []hub.Binding) (*hub.Queue, error) {
	d.Origin = s.Origin
	q, err := s.Host.Queues.Declare(context.Background(), s.Access, d)
	if err != nil {
		return nil, err
	}
	for _, b := range bindings {
		b.ImplicitDestination = d.Implicit
		if err := s.Host.Exchanges.Bind(context.Background(), s.Access, b); err != nil {
			if d.Implicit {
				err = errors.Join(err, s.deleteUnused(d.Name))
			}
			return nil, err
		}
	}
	return q, nil
}

func (s Space) deleteUnused(queue string) error {
	const ifUnused, ifEmpty = true, false
	_, err := s.Host.Queues.DeleteImplicit(context.Background(), s.Access, queue, s.Origin, ifUnused, ifEmpty)
	return err
}

// Subscribe returns a new queue of the connection that is bound to some topics. It ends with its consumer, or by Abandon. Its name
// begins with a prefix.
func (s Space) Subscribe(prefix string, topics []Destination, arguments object.Arguments) (*hub.Queue, error) {
	name := prefix + rand.Text()
	bindings, err := s.bindings(name, topics)
	if err != nil {
		return nil, err
	}
	spec := object.QueueSpec{AutoDelete: true, Arguments: arguments}
	return s.declareBound(hub.QueueDeclaration{Name: name, Spec: spec, Exclusive: true, Implicit: true}, bindings)
}

// Abandon deletes a queue of Subscribe that has got no consumer.
func (s Space) Abandon(q *hub.Queue) error { return s.deleteUnused(q.Name()) }

// SubscribeAs binds a queue that the client declares to some topics, with all the permissions that AMQP needs for that.
func (s Space) SubscribeAs(d hub.QueueDeclaration, topics []Destination) (*hub.Queue, error) {
	bindings, err := s.bindings(d.Name, topics)
	if err == nil {
		err = s.Host.Queues.MayRead(s.Access, d.Name)
	}
	if err != nil {
		return nil, err
	}
	return s.declareBound(d, bindings)
}

// A Durable names a subscription that keeps messages while it has no consumer. It belongs to the user who has made it.
type Durable struct{ ClientID, Name string }

func (d Durable) queue() string {
	name := durablePrefix + url.PathEscape(d.ClientID) + "/" + url.PathEscape(d.Name)
	if len(name) > maxName {
		sum := sha256.Sum256([]byte(name))
		digest := "/" + base64.RawURLEncoding.EncodeToString(sum[:])
		name = name[:maxName-len(digest)] + digest
	}
	return name
}

// SubscribeDurably returns the queue of a durable subscription. One with other topics or another selector is replaced, with its
// messages. [JMS 2.0 §8.3.3]
func (s Space) SubscribeDurably(d Durable, topics []Destination, selector string, users *auth.Authority) (*hub.Queue, error) {
	if slices.ContainsFunc(topics, Destination.IsTemporary) {
		return nil, errcode.Errorf(errcode.Invalid, "a temporary topic cannot have a durable subscription")
	}
	bindings, err := s.bindings(d.queue(), topics)
	if err != nil {
		return nil, err
	}
	for i := range bindings {
		if selector != "" {
			bindings[i].Arguments = object.Arguments{object.FilterSelector: selector}
		}
	}
	switch q, err := s.findDurable(d, users); {
	case errcode.CodeOf(err) == errcode.NotFound:
	case err != nil:
		return nil, err
	case sameBindings(s.Host.Exchanges.BindingsOf(q.Name()), bindings):
		return q, nil
	default:
		if err := s.deleteDurable(d); err != nil {
			return nil, err
		}
	}
	spec := object.QueueSpec{Durable: true, Arguments: object.Arguments{hub.SubscriberArgument: string(s.Access.Identity())}}
	return s.declareBound(hub.QueueDeclaration{Name: d.queue(), Spec: spec, Implicit: true}, bindings)
}

func sameBindings(have, want []hub.Binding) bool {
	within := func(some, all []hub.Binding) bool {
		return !slices.ContainsFunc(some, func(a hub.Binding) bool {
			return !slices.ContainsFunc(all, func(b hub.Binding) bool {
				_, differ := a.Arguments.Differ(b.Arguments)
				return a.Source == b.Source && a.Key == b.Key && !differ
			})
		})
	}
	return within(have, want) && within(want, have)
}

// findDurable returns the queue of a durable subscription if the client may use it: as its user, when that user is gone, or with the
// permissions to read and to delete the queue.
func (s Space) findDurable(d Durable, users *auth.Authority) (*hub.Queue, error) {
	q, err := s.Host.Queues.Get(d.queue(), s.Origin)
	if errcode.CodeOf(err) == errcode.NotFound {
		return nil, errcode.Errorf(errcode.NotFound, "client %q has no durable subscription %q", d.ClientID, d.Name)
	} else if err != nil {
		return nil, err
	}
	text, _, _ := q.Spec().Arguments.Text(hub.SubscriberArgument)
	if user := auth.Identity(text); s.Access.Is(user) || text != "" && users.AccessOf(user, s.Host.Name(), "") == nil {
		return q, nil
	}
	if s.Access.Read(auth.OnQueue, q.Name()) != nil || s.Access.Configure(auth.OnQueue, q.Name()) != nil {
		return nil, errcode.Errorf(errcode.Refused, "the durable subscription %q of client %q belongs to another user", d.Name, d.ClientID)
	}
	return q, nil
}

// Unsubscribe deletes a durable subscription that has no consumer.
func (s Space) Unsubscribe(d Durable, users *auth.Authority) error {
	if _, err := s.findDurable(d, users); err != nil {
		return err
	}
	return s.deleteDurable(d)
}

func (s Space) deleteDurable(d Durable) error {
	err := s.deleteUnused(d.queue())
	if errcode.CodeOf(err) == errcode.Precondition {
		return d.InUse()
	}
	return err
}

// InUse returns the error for a durable subscription that has a consumer.
func (d Durable) InUse() error {
	return errcode.Errorf(errcode.Locked, "the durable subscription %q of client %q is in use", d.Name, d.ClientID)
}
