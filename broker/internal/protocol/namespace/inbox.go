package namespace

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An exchange has no state, so a topic keeps its scheduled messages and the IDs of its messages in a queue that forwards to it: its inbox.

// inboxSuffix follows the name of a topic in the name of its inbox.
const inboxSuffix = "/$Inbox"

// ExistingInbox returns the inbox of a topic; nil if it has none yet.
func (ns Namespace) ExistingInbox(topic *Entity) *hub.Queue {
	return ns.Host.Queues.Lookup(topic.Name + inboxSuffix)
}

// Inbox returns the inbox of a topic, which it declares if need be. The caller has checked that the user may send to the topic.
func (ns Namespace) Inbox(ctx context.Context, topic *Entity) (*hub.Queue, error) {
	if q := ns.ExistingInbox(topic); q != nil {
		return q, nil
	}
	a := object.Arguments{object.Scheduling: true, object.ForwardExchange: topic.Name}
	if ms, _, _ := topic.metadata().Int(keyDuplicateWindow); ms > 0 {
		a[object.DuplicateWindow] = ms
	}
	o, err := object.New(object.KindQueue, ns.Host.Name(), topic.Name+inboxSuffix, object.QueueSpec{Durable: true, Arguments: a})
	if err != nil {
		return nil, err
	}
	if _, err := ns.Hub.Apply(ctx, "", []object.Change{{Object: o}}, hub.ApplyOptions{}); err != nil {
		return nil, err
	}
	return ns.Host.Queues.Get(o.Name, 0)
}
