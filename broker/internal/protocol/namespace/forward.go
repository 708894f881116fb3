package namespace

import (
	"cmp"
	"context"
	"net/url"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An outlet is a way on which a queue passes messages to another entity.
type outlet struct {
	property      string // as errors name it
	exchange, key string // arguments
	address       string // the key in the metadata with the client's URI, which clients compare
}

var (
	forwarding  = outlet{"ForwardTo", object.ForwardExchange, object.ForwardRoutingKey, "forwardTo"}
	deadLetters = outlet{"ForwardDeadLetteredMessagesTo", "x-dead-letter-exchange", "x-dead-letter-routing-key", "deadLettersTo"}
)

// pathOf returns the path in an address, which is a path or a URI with any host.
func pathOf(address string) string {
	if u, err := url.Parse(address); err == nil && u.Host != "" {
		address = u.Path
	}
	return strings.Trim(address, "/")
}

// addressOf returns where an entity's arguments lead; empty for nowhere.
func (o outlet) addressOf(e *Entity) string {
	exchange, ok := e.Arguments[o.exchange].(string)
	if !ok {
		return ""
	}
	path := cmp.Or(exchange, strings.TrimSuffix(textIn(e.Arguments, o.key), object.InboxSuffix))
	if address := textIn(e.metadata(), o.address); strings.EqualFold(pathOf(address), path) {
		return address
	}
	return path
}

// A Sender returns the access with which a user sends to the entity at a path.
type Sender func(path string) (*auth.Access, error)

// direct changes the address of an outlet in the arguments and the metadata of an entity. A nil sender stands for the user's own access.
func (ns Namespace) direct(ctx context.Context, e *Entity, o outlet, a, m object.Arguments, address string, sender Sender) error {
	path := pathOf(address)
	if strings.EqualFold(path, pathOf(o.addressOf(e))) {
		return nil
	}
	delete(a, o.exchange)
	delete(a, o.key)
	delete(m, o.address)
	if path == "" {
		return nil
	}
	const maxAddress = 1024
	if len(address) > maxAddress || strings.EqualFold(path, e.Name) {
		return invalid("%s must name another entity, in at most %d bytes", o.property, maxAddress)
	}
	target, err := ns.target(ctx, e, path, sender)
	switch {
	case errcode.CodeOf(err) == errcode.NotFound || err == nil && target.Kind == Subscription:
		return invalid("%s: there is no queue or topic '%s'", o.property, path)
	case err != nil:
		return err
	case target.Kind == Queue:
		a[o.exchange], a[o.key] = "", target.Name
	case target.NeedsInbox():
		_, err = ns.Inbox(ctx, target)
		a[o.exchange], a[o.key] = "", target.Name+object.InboxSuffix
	default:
		a[o.exchange] = target.Name
	}
	m[o.address] = address
	return err
}

// target returns the entity at a path, if the user may have the messages of another entity sent there.
func (ns Namespace) target(ctx context.Context, from *Entity, path string, sender Sender) (_ *Entity, err error) {
	if ns.own {
		return ns.Find(ctx, path)
	}
	access := ns.Access
	if sender != nil {
		if access, err = sender(path); err != nil {
			return nil, err
		}
	}
	if err := ns.Access.Read(auth.OnQueue, from.Name); err != nil {
		return nil, err
	}
	target, err := ns.Find(ctx, path)
	if err != nil {
		return nil, cmp.Or(access.See(auth.OnQueue, path), err)
	}
	return target, ns.maySend(access, target)
}

// maySend returns why an access may not send every message to a queue or topic.
func (ns Namespace) maySend(access *auth.Access, e *Entity) error {
	if e.Kind == Topic {
		return ns.Host.MayForwardAll(access, e.Name)
	}
	return cmp.Or(access.Write(auth.OnQueue, e.Name), access.Write(auth.OnExchange, ""))
}
