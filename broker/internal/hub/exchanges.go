package hub

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Exchanges are the exchanges and bindings of a virtual host, as clients declare them. The router has them.
type Exchanges struct {
	hub         *Hub
	host        *VirtualHost
	autoDeletes atomic.Bool // an auto-delete exchange was declared since the start
	announcing  sync.Mutex  // orders the announcements of bindings
}

// ExchangeDeclaration is a request for an exchange. Passive only checks whether it exists.
type ExchangeDeclaration struct {
	Name    string
	Spec    object.ExchangeSpec
	Passive bool
}

// Declare creates an exchange unless it exists as declared. If it exists and differs, the error names the property.
func (xs *Exchanges) Declare(ctx context.Context, access *auth.Access, d ExchangeDeclaration) error {
	if d.Passive {
		_, err := xs.Get(access, d.Name)
		return err
	}
	if err := access.Configure(auth.OnExchange, d.Name); err != nil {
		return err
	}
	switch spec, ok, err := xs.find(ctx, d.Name); {
	case err != nil:
		return err
	case ok && !slices.Contains(xs.host.router.Abandoned(), d.Name): // otherwise the leader first deletes it
		if err := xs.equivalent(d, spec); err != nil {
			return err
		}
		return xs.takeOver(ctx, access, d.Name, spec)
	}
	if err := xs.mayDivert(access, d.Name, d.Spec.Arguments); err != nil {
		return err
	}
	if strings.HasPrefix(d.Name, "amq.") {
		return errcode.Errorf(errcode.Refused, "exchange name '%s' contains reserved prefix 'amq.*'", d.Name)
	}
	if err := xs.host.admit(object.KindExchange, d.Name, d.Spec.Arguments); err != nil {
		return err
	}
	var authors []string
	if d.Spec.Arguments[object.AlternateExchange] != nil {
		authors = forwardersOf(access)
	}
	if xs.hub.node.Catalogues(d.Spec.Durable) {
		key := object.Key{Kind: object.KindExchange, VirtualHost: xs.host.Name(), Name: d.Name}
		err := xs.hub.editor().declare(ctx, recorderIf(d.Spec.Durable, access), key, d.Spec, authors)
		if err == nil || xs.host.IsOutage(err) {
			return err
		}
		if spec, missing := xs.existing(ctx, d.Name); missing == nil { // another client has declared it meanwhile
			return xs.equivalent(d, spec)
		}
		return err
	}
	if err := catalog.CheckExchange(d.Spec, xs.hub.strictness()); err != nil {
		return precondition(err)
	}
	xs.expect(d.Spec)
	var err error
	xs.host.Queues.claimName(object.KindExchange, d.Name, func() { err = xs.host.router.Declare(d.Name, d.Spec) })
	if err != nil {
		return routerError(err)
	}
	for _, author := range authors {
		xs.setAuthor(d.Name, author)
	}
	xs.followPolicies(d.Name, d.Spec)
	return nil
}

// Get returns the spec of an exchange. A user without any permission on that name is refused, whether the
// exchange exists or not.
func (xs *Exchanges) Get(access *auth.Access, name string) (object.ExchangeSpec, error) {
	if err := access.See(auth.OnExchange, name); err != nil {
		return object.ExchangeSpec{}, err
	}
	return xs.existing(context.Background(), name)
}

func (xs *Exchanges) existing(ctx context.Context, name string) (object.ExchangeSpec, error) {
	spec, ok, err := xs.find(ctx, name)
	if err == nil && !ok {
		err = xs.host.notFound("exchange", name)
	}
	return spec, err
}

// find looks for an exchange. In a cluster no node contradicts the result afterwards.
func (xs *Exchanges) find(ctx context.Context, name string) (spec object.ExchangeSpec, ok bool, err error) {
	if catalog.BuiltIn(name) {
		spec, ok = xs.host.router.Exchange(name)
		return spec, ok, nil
	}
	if err := xs.hub.node.AwaitLease(ctx); err != nil {
		return spec, false, err
	}
	spec, ok = xs.host.router.Exchange(name)
	return spec, ok, xs.hub.node.AwaitVisible(ctx)
}

func (xs *Exchanges) equivalent(d ExchangeDeclaration, spec object.ExchangeSpec) error {
	differ := func(field string, want, have any) error {
		return errcode.Errorf(errcode.Precondition, "inequivalent arg '%s' for exchange '%s' in vhost '%s': received '%v' but current is '%v'", field, d.Name, xs.host.Name(), want, have)
	}
	switch {
	case d.Spec.Type != spec.Type:
		return differ("type", d.Spec.Type, spec.Type)
	case d.Spec.Durable != spec.Durable:
		return differ("durable", d.Spec.Durable, spec.Durable)
	case d.Spec.AutoDelete != spec.AutoDelete:
		return differ("auto_delete", d.Spec.AutoDelete, spec.AutoDelete)
	case d.Spec.Internal != spec.Internal:
		return differ("internal", d.Spec.Internal, spec.Internal)
	}
	if name, ok := xs.host.equivalence().Exchange(d.Spec.Arguments, spec.Arguments); ok {
		return errcode.Errorf(errcode.Precondition, "inequivalent arg '%s' for exchange '%s' in vhost '%s': %s", name, d.Name, xs.host.Name(), object.Mismatch(name, d.Spec.Arguments, spec.Arguments))
	}
	return nil
}

// Delete removes an exchange and its bindings. It is no error if there is none.
func (xs *Exchanges) Delete(ctx context.Context, access *auth.Access, name string, ifUnused bool) error {
	if err := access.Configure(auth.OnExchange, name); err != nil {
		return err
	}
	spec, ok, err := xs.find(ctx, name)
	if err != nil || !ok {
		return err
	}
	if name == "" || strings.HasPrefix(name, "amq.") {
		return errcode.Errorf(errcode.Refused, "deletion of system exchange '%s' in vhost '%s' not allowed", name, xs.host.Name())
	}
	if ifUnused && xs.host.router.InUse(name) {
		return errcode.Errorf(errcode.Precondition, "exchange '%s' in vhost '%s' in use", name, xs.host.Name())
	}
	if xs.hub.node.Catalogues(spec.Durable) {
		return xs.hub.editor().undeclare(ctx, recorderIf(spec.Durable, access), object.KindExchange, xs.host.Name(), name, deletionOf(ifUnused, false))
	}
	defer xs.unbound()
	return routerError(xs.host.router.Delete(name, ifUnused))
}

func deletionOf(ifUnused, ifEmpty bool) object.Deletion {
	switch {
	case ifEmpty:
		return object.DeleteIfEmpty
	case ifUnused:
		return object.DeleteIfUnused
	}
	return object.DeleteAlways
}

// routerError converts an error of the router into one of the hub.
func routerError(err error) error {
	var e *router.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &e):
		codes := map[router.Code]errcode.Code{router.NotFound: errcode.NotFound, router.Reserved: errcode.Refused, router.Inequivalent: errcode.Precondition, router.InUse: errcode.Precondition, router.UnknownType: errcode.Invalid, router.BadArgument: errcode.Precondition}
		return &errcode.Error{Code: codes[e.Code], Text: e.Error()}
	}
	return err
}
