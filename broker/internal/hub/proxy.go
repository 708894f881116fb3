package hub

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/batch"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// observer is the hub as package ephemeral sees it.
type observer struct{ *Hub }

var _ ephemeral.Observer = observer{}

// Begin makes the proxy of another node's session, queue or seal.
func (h observer) Begin(ref *ephemeral.Ref, first ephemeral.Record) (p ephemeral.Proxy, objects bool) {
	switch r := first.(type) {
	case *ephemeral.Session:
		if v := h.hostAt(r.Place); v != nil {
			return v.sessions.BeginProxy(ref, r)
		}
	case *ephemeral.Queue:
		if v := h.hostAt(r.Place); v != nil {
			return v.Queues.beginProxy(ref, r)
		}
	case *ephemeral.Seal:
		if v := h.hostAt(r.Place); v != nil {
			s, empty := v.sealHere()
			return s, !empty
		}
	}
	return nil, false
}

// hostAt returns the virtual host of a place; nil if it has been deleted since.
func (h observer) hostAt(p ephemeral.Place) *VirtualHost {
	if v, err := h.VirtualHost(p.VirtualHost); err == nil && v.created <= p.Revision {
		return v
	}
	return nil
}

// NewInbox returns the inbox for the messages from a peer.
func (h observer) NewInbox(from *ephemeral.Peer) ephemeral.Inbox { return batch.NewInbox(from) }

// ValidLease is member.Node.ValidLease.
func (h observer) ValidLease() uint64 { return h.node.ValidLease() }

// Completed deletes the auto-delete exchanges that the leader of the metadata has kept while it lacked bindings of other nodes.
func (h observer) Completed() {
	for _, v := range h.VirtualHosts() {
		v.Exchanges.unbound()
	}
}

// A queueProxy stands for an exclusive queue of another node. It has that queue's bindings, and its name unless a rival has that.
type queueProxy struct {
	*Queues
	queue *Queue
}

func (qs *Queues) beginProxy(ref *ephemeral.Ref, r *ephemeral.Queue) (p ephemeral.Proxy, objects bool) {
	spec := object.QueueSpec{Durable: r.Durable, AutoDelete: r.AutoDelete, Arguments: decodeArguments(r.Arguments)}
	q := qs.newQueue(r.Name, spec, shard.Identity{Exclusive: r.Origin})
	q.SetEphemeral(ref)
	qs.mu.Lock()
	defer qs.mu.Unlock()
	_, reserved := qs.reserved[object.Key{Kind: object.KindQueue, VirtualHost: qs.host.Name(), Name: r.Name}]
	rival := qs.byName[r.Name]
	objects = reserved || rival != nil && rival.Ephemeral() == nil
	if objects || rival != nil && rival.Ephemeral().ID > ref.ID {
		qs.outranked[r.Name] = append(qs.outranked[r.Name], q)
	} else {
		qs.outrankLocked(rival)
		qs.nameLocked(q)
	}
	return queueProxy{qs, q}, objects
}

// outrankLocked takes the name from an ephemeral queue, which may be nil. A proxy waits for its end, or for the end of its rival, whose
// node may have been lost before the proxy's home learnt of it. This node's own queue is removed.
func (qs *Queues) outrankLocked(q *Queue) {
	if q == nil {
		return
	}
	if qs.removeLocked(q); q.IsProxy() {
		qs.outranked[q.Name()] = append(qs.outranked[q.Name()], q)
	} else {
		qs.hub.running.Go(func() { qs.remove(q) }) // ends when its consumers are cancelled
	}
}

// nameLocked gives a proxy its name.
func (qs *Queues) nameLocked(q *Queue) {
	qs.addLocked(q)
	qs.host.router.Post(func(r *routerTable) { r.AddQueue(q.Name(), q) })
}

// succeedLocked follows the removal of a queue: it is no rival any more, and the highest remaining proxy gets a free name.
func (qs *Queues) succeedLocked(gone *Queue) {
	name := gone.Name()
	rivals := slices.DeleteFunc(qs.outranked[name], func(q *Queue) bool { return q == gone })
	if len(rivals) > 0 && qs.byName[name] == nil {
		slices.SortFunc(rivals, func(a, b *Queue) int { return cmp.Compare(b.Ephemeral().ID, a.Ephemeral().ID) })
		qs.nameLocked(rivals[0])
		rivals = rivals[1:]
	}
	qs.setOutrankedLocked(name, rivals)
}

func (qs *Queues) setOutrankedLocked(name string, rivals []*Queue) {
	if qs.outranked[name] = rivals; len(rivals) == 0 {
		delete(qs.outranked, name)
	}
}

// Apply implements ephemeral.Proxy.
func (p queueProxy) Apply(record ephemeral.Record) {
	switch r := record.(type) {
	case *ephemeral.Counts:
		p.queue.SetCounts(r)
	case *ephemeral.Binding:
		p.applyBinding(r)
	case *ephemeral.Confirmation:
		p.forgetOutranked()
	}
}

// forgetOutranked keeps the proxies with lower ids from getting the name back. Their ends are on the way.
func (p queueProxy) forgetOutranked() {
	name, id := p.queue.Name(), p.queue.Ephemeral().ID
	p.mu.Lock()
	defer p.mu.Unlock()
	p.setOutrankedLocked(name, slices.DeleteFunc(p.outranked[name], func(q *Queue) bool { return q.Ephemeral().ID < id }))
}

// applyBinding does not wait for the router, since the stream serves all virtual hosts. It leaves out a binding whose exchange has been
// deleted since, and undoes one that may have reached a later exchange of that name.
func (p queueProxy) applyBinding(b *ephemeral.Binding) {
	xs, arguments := &p.host.Exchanges, decodeArguments(b.Arguments)
	if !b.Removed {
		if !xs.existedAt(b.Source, b.Revision) {
			return
		}
		p.host.router.Post(func(r *routerTable) { r.Bind(b.Source, p.queue, b.Key, arguments) }) //nolint:errcheck // the exchange is gone
		if xs.existedAt(b.Source, b.Revision) {
			return
		}
	}
	p.host.router.Post(func(r *routerTable) {
		r.Unbind(b.Source, p.queue, b.Key, arguments)
		xs.unboundIn(r)
	})
}

// End implements ephemeral.Proxy.
func (p queueProxy) End(bool) { p.remove(p.queue) }

// decodeArguments is the reverse of encodeArguments. It returns none for JSON that no node writes.
func decodeArguments(text []byte) (a object.Arguments) {
	if len(text) > 0 && json.Unmarshal(text, &a) != nil {
		return nil
	}
	return a
}
