package hub

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// addQueue adds a queue to a toll, without its sub-queue.
func addQueue(t *object.Toll, q *Queue) {
	m := q.Metrics()
	t.Messages += m.Messages()
	t.Consumers += m.Consumers
	t.Data.GroupStates += m.GroupStates
}

// tollOf returns the losses from deleting a queue.
func tollOf(q *Queue) object.Toll {
	t := object.Toll{Messages: SubQueueMessages(q)}
	addQueue(&t, q)
	return t
}

// isEmpty reports whether the deletion of a queue would lose nothing that this node knows of.
func isEmpty(q *Queue) bool {
	t := tollOf(q)
	return t.Messages == 0 && t.Data == object.Data{}
}

// losses returns the losses from deleting a virtual host as this node knows them, without objects and documents.
func (v *VirtualHost) losses() object.Toll {
	t := object.Toll{Connections: int(v.connections.Load()) + int(v.hub.node.Usage().Elsewhere(v.usageKey())), Messages: v.state.Delayed()}
	for _, q := range append(v.Queues.AppendWithSubQueues(nil), v.sessions.Queues()...) {
		addQueue(&t, q)
	}
	t.Data.RetainedMessages, t.Data.Sessions = v.state.RetainedCount(), v.persistentSessions()
	return t
}

func (v *VirtualHost) persistentSessions() (n int) {
	for _, c := range v.sessions.Clients() {
		if c.IsPersistent() {
			n++
		}
	}
	return n
}

// toll returns all losses of an owner from deleting a virtual host. After an error it lacks the documents.
func (v *VirtualHost) toll(ctx context.Context, owner string) (object.Toll, error) {
	t := v.losses()
	for _, kind := range object.AllKinds {
		if !kind.InVirtualHost() || kind == object.KindBinding {
			continue
		}
		for _, o := range v.hub.metadata.In(v.Name(), kind) {
			catalog.CountData(&t.Data, o, owner)
		}
	}
	documents, err := v.countDocuments(ctx)
	t.Data.Add(documents)
	return t, err
}

// countDocuments waits for no shard if this node's replicas have no document.
func (v *VirtualHost) countDocuments(ctx context.Context) (object.Data, error) {
	n, fleets := v.documents.Len(), v.hub.fleets.Load()
	if n == 0 || fleets == nil {
		return object.Data{Documents: n}, nil
	}
	return (*fleets).Count(ctx, v)
}
