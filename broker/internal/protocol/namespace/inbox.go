package namespace

import (
	"cmp"
	"context"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An exchange has no state, so a topic keeps its scheduled messages and the IDs of its messages in a queue that forwards to it: its inbox.

// ExistingInbox returns the inbox of a topic; nil if it has none yet.
func (ns Namespace) ExistingInbox(topic *Entity) *hub.Queue {
	return ns.Host.Queues.Lookup(topic.Name + object.InboxSuffix)
}

func isInbox(name string) bool { return strings.HasSuffix(name, object.InboxSuffix) }

// Inbox returns the inbox of a topic, which it declares if need be. The caller has checked that the user may send to the topic.
func (ns Namespace) Inbox(ctx context.Context, topic *Entity) (*hub.Queue, error) {
	if q := ns.ExistingInbox(topic); q != nil {
		return q, nil
	}
	err := retry(ctx, func() error {
		exchange, ok := ns.stored(object.KindExchange, topic.Name)
		if !ok {
			return ErrNotFound(topic.Name)
		}
		if ns.ExistingInbox(topic) != nil {
			return nil
		}
		spec, err := object.Decode[object.ExchangeSpec](exchange)
		if err != nil {
			return err
		}
		inbox := object.QueueSpec{Durable: true, Arguments: object.Arguments{object.Scheduling: true, object.ForwardExchange: topic.Name}}
		followWindow(inbox.Arguments, spec.Arguments)
		// The revision of the exchange keeps the inbox from outliving its topic, and from having an old window.
		return ns.edit(ctx, hub.Edit{Changes: []object.Change{replacement(exchange, spec), ns.creation(object.KindQueue, topic.Name+object.InboxSuffix, inbox)}})
	})
	if err != nil {
		return nil, err
	}
	return ns.Host.Queues.Get(topic.Name+object.InboxSuffix, 0)
}

// followWindow gives the arguments of an inbox the duplicate window in the arguments of its topic.
func followWindow(inbox, topic object.Arguments) {
	delete(inbox, object.DuplicateWindow)
	if ms, _, _ := (&Entity{Arguments: topic}).metadata().Int(keyDuplicateWindow); ms > 0 {
		inbox[object.DuplicateWindow] = ms
	}
}

// inboxChange returns the change that keeps the inbox of a topic, if there is one, in step with the topic's new arguments.
func (ns Namespace) inboxChange(topic string, a object.Arguments) (object.Change, error) {
	inbox, ok := ns.stored(object.KindQueue, topic+object.InboxSuffix)
	if !ok {
		return absence(inbox.Key), nil
	}
	spec, err := object.Decode[object.QueueSpec](inbox)
	if spec.Arguments != nil {
		followWindow(spec.Arguments, a)
	}
	return replacement(inbox, spec), cmp.Or(err, checkUnowned(inbox))
}
