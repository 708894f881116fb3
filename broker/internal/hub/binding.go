package hub

import (
	"context"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Binding is a request to bind a queue or an exchange to an exchange.
type Binding struct {
	Source      string
	Destination string
	ToExchange  bool // the destination is an exchange
	Key         string
	Arguments   object.Arguments
	Origin      uint64
	// ImplicitDestination and ImplicitSource mean that the front end has chosen that end, so that the client needs no permission on it.
	ImplicitDestination, ImplicitSource bool
	// Authors are only in lists; see author.go.
	Authors []string
}

// bindingOf describes a binding of the router.
func bindingOf(b routerBinding) Binding {
	described := Binding{Source: b.Source, Destination: b.Exchange, ToExchange: b.ToExchange, Key: b.Key, Arguments: b.Arguments, Authors: b.Authors.Names()}
	if !b.ToExchange {
		described.Destination = b.Target.Name()
	}
	return described
}

// routed is the reverse of bindingOf. The queue is nil for a binding between exchanges.
func (b Binding) routed(q *Queue) routerBinding {
	if b.ToExchange {
		return routerBinding{Source: b.Source, ToExchange: true, Exchange: b.Destination, Key: b.Key, Arguments: b.Arguments}
	}
	return routerBinding{Source: b.Source, Target: q, Key: b.Key, Arguments: b.Arguments}
}

// Lacks reports whether a listed binding rests on the rights of other clients alone. A client that needs it should then make it too.
func (b Binding) Lacks(access *auth.Access) bool {
	return len(b.Authors) > 0 && !slices.Contains(b.Authors, string(access.Identity()))
}

// DestinationResource returns the kind of the binding's destination.
func (b Binding) DestinationResource() auth.Resource {
	if b.ToExchange {
		return auth.OnExchange
	}
	return auth.OnQueue
}

// Bind creates a binding if it does not exist. It is an object of the catalogue when both its ends are.
func (xs *Exchanges) Bind(ctx context.Context, access *auth.Access, b Binding) error {
	q, declared, err := xs.ends(ctx, access, b)
	if err != nil {
		return err
	}
	revision := xs.hub.metadata.Installed()
	if b.ToExchange {
		if err := xs.mayBindExchange(access, b); err != nil {
			return err
		}
	}
	if q != nil {
		if there, err := q.Exists(); err != nil {
			return err
		} else if !there {
			return xs.host.notFound("queue", q.Name())
		}
	}
	if err := xs.admitBinding(b, q); err != nil {
		return err
	}
	var authors []string
	if !b.ImplicitSource {
		authors = authorsOf(access, q)
	}
	if declared {
		key := object.Key{Kind: object.KindBinding, VirtualHost: xs.host.Name(), Name: b.spec().Name()}
		if err := xs.hub.editor().declare(ctx, xs.bindingRecorder(access, b, q), key, b.spec(), authors); err != nil {
			return err
		}
		if _, there := xs.host.router.Exchange(b.Source); !there && !xs.host.router.KeepsAbandoned() { // the exchange was deleted meanwhile with its last transient binding
			return xs.host.notFound("exchange", b.Source)
		}
		return nil
	}
	var isNew bool
	if b.ToExchange {
		isNew, err = xs.host.router.BindExchange(b.Source, b.Destination, b.Key, b.Arguments)
	} else {
		isNew, err = xs.host.router.Bind(b.Source, q, b.Key, b.Arguments)
		if !xs.host.Queues.has(q) {
			xs.host.router.RemoveTarget(q) // its other bindings were removed before
			return xs.host.notFound("queue", q.Name())
		}
	}
	if err != nil {
		return routerError(err)
	}
	xs.addAuthors(b.routed(q), authors, isNew)
	if q != nil && q.Ephemeral() != nil {
		return xs.bindEphemeral(ctx, q, b, revision)
	}
	return nil
}

// MayUnbind returns the error with which Unbind would refuse, and changes nothing.
func (xs *Exchanges) MayUnbind(ctx context.Context, access *auth.Access, b Binding) error {
	if _, _, err := xs.ends(ctx, access, b); errcode.CodeOf(err) != errcode.NotFound {
		return err
	}
	return nil
}

// Unbind removes a binding; it is no error if there is none.
func (xs *Exchanges) Unbind(ctx context.Context, access *auth.Access, b Binding) error {
	q, declared, err := xs.ends(ctx, access, b)
	if errcode.CodeOf(err) == errcode.NotFound {
		return nil
	}
	if err != nil {
		return err
	}
	if declared {
		return xs.hub.editor().undeclare(ctx, xs.bindingRecorder(access, b, q), object.KindBinding, xs.host.Name(), b.spec().Name(), object.DeleteAlways)
	}
	if b.ToExchange {
		xs.host.router.UnbindExchange(b.Source, b.Destination, b.Key, b.Arguments)
	} else {
		xs.host.router.Unbind(b.Source, q, b.Key, b.Arguments)
	}
	if xs.unbound(); q != nil && q.Ephemeral() != nil {
		return xs.unbindEphemeral(ctx, q, b)
	}
	return nil
}

// BindingsOf returns the bindings of a queue except its binding to the default exchange; none when there is no such queue.
func (xs *Exchanges) BindingsOf(queue string) (all []Binding) {
	q := xs.host.Queues.Lookup(queue)
	if q == nil {
		return nil
	}
	for _, b := range xs.host.router.BindingsOf(q) {
		if b.Source == "" {
			continue // every queue has it
		}
		all = append(all, bindingOf(b))
	}
	return all
}

// BindingsTo returns the bindings whose destination is an exchange.
func (xs *Exchanges) BindingsTo(exchange string) (all []Binding) {
	for _, b := range xs.host.router.BindingsTo(exchange) {
		all = append(all, bindingOf(b))
	}
	return all
}

// unbound handles the end of bindings: declared exchanges that have lost their last one are deleted from the catalogue. Only the
// leader of the metadata does so.
func (xs *Exchanges) unbound() { xs.unboundIn(xs.host.router) }

// unboundIn is unbound for a posted change of the router.
func (xs *Exchanges) unboundIn(r *routerTable) {
	if !xs.autoDeletes.Load() || !xs.hub.metadata.IsLeader() || !r.HasAutoDeleted() && len(r.Abandoned()) == 0 || xs.hub.stopping() {
		return
	}
	xs.hub.running.Go(xs.awaitUnbound) // ends when the catalogue has the change; its own changes lead here, so it cannot be waited for
}

// expect precedes the declaration of an exchange in the router.
func (xs *Exchanges) expect(spec object.ExchangeSpec) {
	if spec.AutoDelete {
		xs.autoDeletes.Store(true)
	}
}

// awaitUnbound is the work of unbound.
func (xs *Exchanges) awaitUnbound() {
	xs.hub.metadata.Exclusively(func() { xs.deleteUnbound() }) //nolint:errcheck // it has logged its error, and the next change tries again
}

// deleteUnbound is unbound for a function of metadata.Store.Exclusively. Every change of the metadata begins and
// ends with it, so that a declaration never finds a deleted exchange in the catalogue.
func (xs *Exchanges) deleteUnbound() error {
	if !xs.autoDeletes.Load() {
		return nil // without a wait for the router
	}
	if names := xs.host.router.TakeAutoDeleted(); len(names) > 0 {
		if err := xs.undeclare(names); err != nil {
			xs.host.router.ReturnAutoDeleted(names)
			return err
		}
	}
	if others := xs.hub.store.Ephemerals(); others != nil && !others.Complete() {
		return nil // their exclusive queues may be bound to an exchange that seems abandoned
	}
	var tried []string
	for names := xs.host.router.Abandoned(); len(names) > 0 && !slices.Equal(names, tried); names = xs.host.router.Abandoned() {
		if err := xs.undeclare(names); err != nil { // which may abandon their sources
			return err
		}
		tried = names
	}
	return nil
}

func (xs *Exchanges) undeclare(names []string) error {
	changes := make([]object.Change, len(names))
	for i, x := range names {
		changes[i] = deletion(object.KindExchange, xs.host.Name(), x, object.DeleteAlways)
	}
	err := xs.hub.metadata.ApplyHeld(changes)
	if err != nil {
		xs.hub.logger.Warn("cannot delete auto-delete exchanges without bindings", "vhost", xs.host.Name(), "exchanges", names, "error", err)
	}
	return err
}

func (b Binding) spec() object.BindingSpec {
	s := object.BindingSpec{Source: b.Source, DestinationType: object.DestinationQueue, Destination: b.Destination, RoutingKey: b.Key, Arguments: b.Arguments}
	if b.ToExchange {
		s.DestinationType = object.DestinationExchange
	}
	return s
}

// ends checks the permissions on both ends of a binding (write on the destination, read on the source), then the
// ends themselves, and reports whether both are objects of the catalogue.
func (xs *Exchanges) ends(ctx context.Context, access *auth.Access, b Binding) (q *Queue, declared bool, err error) {
	if b.Source == "" || b.ToExchange && b.Destination == "" {
		return nil, false, errcode.Errorf(errcode.Refused, "operation not permitted on the default exchange")
	}
	if !b.ImplicitDestination {
		err = access.Write(b.DestinationResource(), b.Destination)
	}
	if err == nil && !b.ImplicitSource {
		err = access.Read(auth.OnExchange, b.Source)
	}
	if err != nil {
		return nil, false, err
	}
	source, err := xs.existing(ctx, b.Source)
	if err != nil {
		return nil, false, err
	}
	if b.ToExchange {
		to, err := xs.existing(ctx, b.Destination)
		if err != nil {
			return nil, false, err
		}
		declared = xs.hub.node.Catalogues(to.Durable)
	} else {
		if q, err = xs.host.Queues.Get(b.Destination, b.Origin); err != nil {
			return nil, false, err
		}
		declared = q.Durable()
	}
	if err := xs.MayRead(access, b); err != nil {
		return nil, false, err
	}
	return q, declared && xs.hub.node.Catalogues(source.Durable), nil
}

// MayRead returns why a client may not have the messages of a binding; nil when it may.
func (xs *Exchanges) MayRead(access *auth.Access, b Binding) error {
	if b.ImplicitSource {
		return nil
	}
	return xs.mayReadIn(xs.host.router, access, b.Source, b.Key)
}

// mayReadIn is MayRead for a view of the router.
func (xs *Exchanges) mayReadIn(r *routerTable, access *auth.Access, exchange, key string) error {
	if err := access.Read(auth.OnExchange, exchange); err != nil {
		return err
	}
	if source, _ := r.Exchange(exchange); source.RoutesAs() == object.ExchangeTopic {
		return access.SubscribeTo(exchange, xs.host.TopicMapping().Topic(key))
	}
	return nil
}
