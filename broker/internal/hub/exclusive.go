package hub

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// In a cluster an exclusive queue is an ephemeral object: a transient queue on the node of its connection, with proxies on the others
// (proxy.go). Its announcement also takes its name:
//
//   - Of two nodes that declare a name at once, each learns of the other before its own declaration is visible. All nodes give the name
//     to the queue with the higher id. That is also right when one queue was deleted before, and its end is still on the way.
//   - A queue is announced before it can outrank a proxy. Otherwise the proxy's home would get the acknowledgement first, and keep the name.
//   - Until its home has confirmed it, a queue can lose its name to a declaration that has not even begun. So no client is refused for
//     its sake before that. The confirmation also proves that the queues which it has outranked are gone.
//   - A declaration seizes the queue of a node that is away.
//   - The catalogue creates no queue while its leader has a proxy of the name. If it has begun to, the leader objects.

// A homeQueue is an exclusive queue as an ephemeral.Object.
type homeQueue struct{ queue *Queue }

// Queue returns the queue for the messages from other nodes.
func (h homeQueue) Queue() *Queue { return h.queue }

func (h homeQueue) Counts() ephemeral.Counts { return h.queue.Counts() }

// Yield deletes the queue, which was seized or whose tenure has ended.
func (h homeQueue) Yield(bool) { hostOf(h.queue).Queues.remove(h.queue) }

func (h homeQueue) Describe(send func(ephemeral.Record)) {
	v := hostOf(h.queue)
	send(h.record())
	revision := v.hub.metadata.Installed()
	for _, b := range v.router.BindingsOf(h.queue) {
		if b.Source != "" && !b.Suspended {
			send(&ephemeral.Binding{Source: b.Source, Revision: revision, Key: b.Key, Arguments: encodeArguments(b.Arguments)})
		}
	}
}

func (h homeQueue) record() *ephemeral.Queue {
	q, spec := h.queue, h.queue.Spec()
	return &ephemeral.Queue{
		Place: ephemeral.Place{VirtualHost: q.VirtualHost(), Revision: hostOf(q).hub.metadata.Installed(), Origin: q.ExclusiveTo()},
		Name:  q.Name(), Durable: spec.Durable, AutoDelete: spec.AutoDelete, Arguments: encodeArguments(spec.Arguments),
	}
}

// encodeArguments returns arguments in JSON. catalog.CheckTransient has checked that they have that form.
func encodeArguments(a object.Arguments) []byte {
	if len(a) == 0 {
		return nil
	}
	text, err := json.Marshal(a)
	if err != nil {
		panic(err)
	}
	return text
}

// makeEphemeral is make for an exclusive queue in a cluster.
func (qs *Queues) makeEphemeral(ctx context.Context, node *ephemeral.Node, d QueueDeclaration) (*Queue, error) {
	lease, err := qs.hub.node.Lease(ctx)
	if err != nil {
		return nil, err
	}
	leased := false
	q, err := qs.makeInMemory(d, func(q *Queue) {
		q.SetEphemeral(node.NewRef(node.Tenure()))
		leased = qs.hub.node.ValidLease() == lease
		if leased { // after an absence its id could outrank a queue that is confirmed
			q.Ephemeral().Begin(homeQueue{q}, homeQueue{q}.record())
		}
	})
	if q == nil {
		return nil, err
	}
	if !leased {
		qs.remove(q)
		return nil, nil
	}
	ref := q.Ephemeral()
	if err = ref.AwaitVisible(ctx); err == nil && !ref.Objected() && qs.confirm(q, d.Gone) {
		ref.Confirm()
		q.Unwrap().Removal().BeginExpiry()
		return q, nil
	}
	if qs.remove(q); err != nil {
		return nil, err
	}
	if err := ref.AwaitVisible(ctx); err != nil || !ref.Objected() { // the proxies would get the name when its owner goes
		return nil, err
	}
	return nil, qs.hub.editor().awaitChanges(ctx)
}

// seize frees the name of another connection's exclusive queue, if the queue's node is away. Otherwise it returns the refusal. A
// declaration that would fail afterwards leaves the queue alone.
func (qs *Queues) seize(ctx context.Context, access *auth.Access, d QueueDeclaration, refusal error) error {
	q := qs.LookupAny(d.Name)
	if q == nil || q.MayUse(0) { // another declaration was faster
		return nil
	}
	if !q.Ephemeral().Home().Away() {
		return refusal
	}
	if err := qs.mayMake(access, d); err != nil {
		return err
	}
	if err := catalog.CheckQueue(d.Spec, qs.hub.strictness()); err != nil {
		return precondition(err)
	}
	if seized, err := q.Ephemeral().Seize(ctx); seized {
		return err
	}
	return refusal
}

// confirm reports whether a new queue still has its name, and then has gone called after its removal. Gone may be nil.
func (qs *Queues) confirm(q *Queue, gone func()) bool {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	exists := qs.byName[q.Name()] == q
	if exists && gone != nil {
		qs.watchLocked(q, gone)
	}
	return exists
}

// awaitChanges waits until this node has all changes that the leader of the metadata has begun.
func (h editor) awaitChanges(ctx context.Context) error {
	_, err := h.node.Submit(ctx, metadata.Request{})
	return err
}

// withdraw ends the proxies of queues that are about to be removed, so that their names are free on all nodes by then. Without a quorum
// it returns before, and they end when the node returns, or with its tenure.
func (qs *Queues) withdraw(queues ...*Queue) {
	var last *ephemeral.Ref
	for _, q := range queues {
		q.Ephemeral().End()
		last = cmp.Or(q.Ephemeral(), last)
	}
	if last != nil {
		qs.hub.node.AwaitWithdrawal(qs.hub.store.Ephemerals())
	}
}

// bindEphemeral binds an exclusive queue on all nodes. Revision was installed when the source was found.
func (xs *Exchanges) bindEphemeral(ctx context.Context, q *Queue, b Binding, revision uint64) error {
	if !xs.existedAt(b.Source, revision) { // the proxies would not bind to its successor
		xs.host.router.Unbind(b.Source, q, b.Key, b.Arguments)
		return xs.host.notFound("exchange", b.Source)
	}
	xs.announceBinding(q, b)
	if err := q.Ephemeral().AwaitVisible(ctx); err != nil {
		return err
	}
	if spec, _ := xs.host.router.Exchange(b.Source); !spec.AutoDelete {
		return nil
	}
	if err := xs.hub.editor().awaitChanges(ctx); err != nil { // the leader may have found the exchange without bindings just before
		return err
	}
	if !xs.existedAt(b.Source, revision) {
		return xs.host.notFound("exchange", b.Source)
	}
	return nil
}

// unbindEphemeral removes a binding of an exclusive queue from its proxies.
func (xs *Exchanges) unbindEphemeral(ctx context.Context, q *Queue, b Binding) error {
	xs.announceBinding(q, b)
	return q.Ephemeral().AwaitVisible(ctx)
}

// announceBinding tells the proxies of an exclusive queue whether one of its bindings routes now.
func (xs *Exchanges) announceBinding(q *Queue, b Binding) {
	xs.announcing.Lock()
	defer xs.announcing.Unlock()
	revision := xs.hub.metadata.Installed()
	routes := xs.host.router.Routes(b.routed(q))
	q.Ephemeral().Announce(&ephemeral.Binding{Source: b.Source, Revision: revision, Key: b.Key, Arguments: encodeArguments(b.Arguments), Removed: !routes})
}

// existedAt reports whether the catalogue has an exchange, and had the same one at a revision.
func (xs *Exchanges) existedAt(name string, revision uint64) bool {
	if catalog.BuiltIn(name) {
		return true
	}
	id := xs.hub.metadata.IDOf(object.Key{Kind: object.KindExchange, VirtualHost: xs.host.Name(), Name: name})
	return id != 0 && id <= revision
}

// feedsEphemeral reports whether an exclusive queue of a cluster is bound to an exchange.
func (xs *Exchanges) feedsEphemeral(name string) bool {
	return slices.ContainsFunc(xs.host.router.BindingsFrom(name), func(b routerBinding) bool {
		return !b.ToExchange && b.Target.Ephemeral() != nil && !b.Target.IsSession()
	})
}
