package hub

import (
	"context"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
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
}

// Bind creates a binding if it does not exist. It is an object of the catalogue when both its ends are.
func (v *VirtualHost) Bind(ctx context.Context, access *auth.Access, b Binding) error {
	q, declared, err := v.ends(ctx, access, b)
	if err != nil {
		return err
	}
	if b.ToExchange {
		if err := v.mayBindExchange(access, b); err != nil {
			return err
		}
	}
	if q != nil {
		if there, err := q.Exists(); err != nil {
			return err
		} else if !there {
			return errcode.Errorf(errcode.NotFound, "no queue '%s' in vhost '%s'", q.Name(), v.Name())
		}
	}
	if err := v.admitBinding(b, q); err != nil {
		return err
	}
	if declared {
		if err := v.hub.declare(ctx, object.KindBinding, v.Name(), b.spec().Name(), b.spec()); err != nil {
			return err
		}
		if _, there := v.router.Exchange(b.Source); !there && v.hub.keeper == nil { // the exchange was deleted meanwhile with its last transient binding
			return errcode.Errorf(errcode.NotFound, "no exchange '%s' in vhost '%s'", b.Source, v.Name())
		}
		return nil
	}
	if b.ToExchange {
		_, err = v.router.BindExchange(b.Source, b.Destination, b.Key, b.Arguments)
	} else {
		_, err = v.router.Bind(b.Source, q, b.Key, b.Arguments)
		if !v.has(q) {
			v.router.RemoveTarget(q) // its other bindings were removed before
			return errcode.Errorf(errcode.NotFound, "no queue '%s' in vhost '%s'", q.Name(), v.Name())
		}
	}
	return routerError(err)
}

// has reports whether a queue was not removed.
func (v *VirtualHost) has(q *client.Queue) bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.queues[q.Name()] == q
}

// MayUnbind returns the error with which Unbind would refuse, and changes nothing.
func (v *VirtualHost) MayUnbind(ctx context.Context, access *auth.Access, b Binding) error {
	if _, _, err := v.ends(ctx, access, b); errcode.CodeOf(err) != errcode.NotFound {
		return err
	}
	return nil
}

// Unbind removes a binding; it is no error if there is none.
func (v *VirtualHost) Unbind(ctx context.Context, access *auth.Access, b Binding) error {
	q, declared, err := v.ends(ctx, access, b)
	if errcode.CodeOf(err) == errcode.NotFound {
		return nil
	}
	if err != nil {
		return err
	}
	if declared {
		return v.hub.undeclare(ctx, object.KindBinding, v.Name(), b.spec().Name(), object.DeleteAlways)
	}
	if b.ToExchange {
		v.router.UnbindExchange(b.Source, b.Destination, b.Key, b.Arguments)
	} else {
		v.router.Unbind(b.Source, q, b.Key, b.Arguments)
	}
	v.unbound()
	return nil
}

// BindingsOf returns the bindings of a queue except that of the default exchange; none when there is no such queue.
func (v *VirtualHost) BindingsOf(queue string) (all []Binding) {
	v.mu.RLock()
	q := v.queues[queue]
	v.mu.RUnlock()
	if q == nil {
		return nil
	}
	for _, b := range v.router.BindingsOf(q) {
		if b.Source == "" {
			continue // every queue has it
		}
		all = append(all, Binding{Source: b.Source, Destination: queue, Key: b.Key, Arguments: b.Arguments})
	}
	return all
}

// BindingsTo returns the bindings whose destination is an exchange.
func (v *VirtualHost) BindingsTo(exchange string) (all []Binding) {
	for _, b := range v.router.BindingsTo(exchange) {
		all = append(all, Binding{Source: b.Source, Destination: exchange, ToExchange: true, Key: b.Key, Arguments: b.Arguments})
	}
	return all
}

// unbound handles the end of bindings: declared exchanges that have lost their last one are deleted from the catalogue. Only the
// leader of the metadata does so.
func (v *VirtualHost) unbound() { v.unboundIn(v.router) }

// unboundIn is unbound for a posted change of the router.
func (v *VirtualHost) unboundIn(r *routerTable) {
	if !v.autoDeletes.Load() || !v.hub.metadata.IsLeader() || !r.HasAutoDeleted() && len(r.Abandoned()) == 0 || v.hub.stopping() {
		return
	}
	v.hub.running.Go(v.awaitUnbound) // ends when the catalogue has the change; its own changes lead here, so it cannot be waited for
}

// expectExchange precedes the declaration of an exchange in the router.
func (v *VirtualHost) expectExchange(spec object.ExchangeSpec) {
	if spec.AutoDelete {
		v.autoDeletes.Store(true)
	}
}

// awaitUnbound is the work of unbound.
func (v *VirtualHost) awaitUnbound() {
	v.hub.metadata.Exclusively(func() { v.deleteUnbound() }) //nolint:errcheck // it has logged its error, and the next change tries again
}

// deleteUnbound is unbound for a function of metadata.Store.Exclusively. Every change of the metadata begins and
// ends with it, so that a declaration never finds a deleted exchange in the catalogue.
func (v *VirtualHost) deleteUnbound() error {
	if !v.autoDeletes.Load() {
		return nil // without a wait for the router
	}
	if names := v.router.TakeAutoDeleted(); len(names) > 0 {
		if err := v.undeclareExchanges(names); err != nil {
			v.router.ReturnAutoDeleted(names)
			return err
		}
	}
	var tried []string
	for names := v.router.Abandoned(); len(names) > 0 && !slices.Equal(names, tried); names = v.router.Abandoned() {
		if err := v.undeclareExchanges(names); err != nil { // which may abandon their sources
			return err
		}
		tried = names
	}
	return nil
}

func (v *VirtualHost) undeclareExchanges(names []string) error {
	changes := make([]object.Change, len(names))
	for i, x := range names {
		changes[i] = deletion(object.KindExchange, v.Name(), x, object.DeleteAlways)
	}
	err := v.hub.metadata.ApplyHeld(changes)
	if err != nil {
		v.hub.logger.Warn("cannot delete auto-delete exchanges without bindings", "vhost", v.Name(), "exchanges", names, "error", err)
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
func (v *VirtualHost) ends(ctx context.Context, access *auth.Access, b Binding) (q *client.Queue, declared bool, err error) {
	if b.Source == "" || b.ToExchange && b.Destination == "" {
		return nil, false, errcode.Errorf(errcode.Refused, "operation not permitted on the default exchange")
	}
	if err := access.Write(b.Destination); err != nil {
		return nil, false, err
	}
	if err := access.Read(b.Source); err != nil {
		return nil, false, err
	}
	source, err := v.existingExchange(ctx, b.Source)
	if err != nil {
		return nil, false, err
	}
	shared := v.hub.keeper != nil
	if b.ToExchange {
		to, err := v.existingExchange(ctx, b.Destination)
		if err != nil {
			return nil, false, err
		}
		declared = to.Durable || shared
	} else {
		if q, err = v.queueFor(b.Destination, b.Origin); err != nil {
			return nil, false, err
		}
		declared = q.Durable()
	}
	if err := v.MayRead(access, b); err != nil {
		return nil, false, err
	}
	return q, declared && (source.Durable || shared), nil
}

// MayRead returns why a client may not have the messages of a binding; nil when it may.
func (v *VirtualHost) MayRead(access *auth.Access, b Binding) error {
	if err := access.Read(b.Source); err != nil {
		return err
	}
	if source, _ := v.router.Exchange(b.Source); source.RoutesAs() == object.ExchangeTopic {
		return access.SubscribeTo(b.Source, v.mapping().Topic(b.Key))
	}
	return nil
}
