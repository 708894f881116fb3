package hub

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A binding outlives the connection that has made it. It rests on the rights of its authors, unless an administrator has made it.
//
// A binding is suspended while none of its authors could make it, and one of them would gain by it: it could read the messages at the
// destination, now or as the only user who ever could, or send its own through the source. Otherwise the binding goes on, so that the end
// of a user who has only set up the routes of others loses no message.
//
// The rights of a login source's user come with each login. Its bindings are never suspended: it cannot consume from their queues instead.

// SubscriberArgument has the identity of a durable subscription's user among the arguments of its queue.
const SubscriberArgument = "user"

// authorsOf returns the authors that a client's binding gets. The queue is nil for a binding between exchanges.
func authorsOf(access *auth.Access, q *Queue) []string {
	author := string(access.Identity())
	if slices.Contains(access.Tags(), catalog.TagAdministrator) && !isPrivate(q, author) {
		return nil
	}
	return []string{author}
}

// storable returns authors if all members of the cluster can store them.
func (h *Hub) storable(authors []string) []string {
	if h.metadata.FeatureLevel() < feature.Fates {
		return nil
	}
	return authors
}

// isPrivate reports whether a queue, which may be nil, is one that its client reads without a permission for its name.
func isPrivate(q *Queue, author string) bool {
	return q != nil && (q.Exclusive() || q.Spec().Arguments[SubscriberArgument] == author)
}

// setAuthors gives a binding its authors in a posted change, and judges it.
func (xs *Exchanges) setAuthors(r *routerTable, b routerBinding, authors []string) {
	r.SetAuthors(b, authors, xs.isForfeited(r, b, authors))
}

// addAuthors is setAuthors for a transient binding that a client has declared, perhaps again.
func (xs *Exchanges) addAuthors(b routerBinding, authors []string, isNew bool) {
	if isNew && len(authors) == 0 {
		return
	}
	xs.host.router.Post(func(r *routerTable) {
		if !isNew {
			authors = catalog.JoinAuthors(r.AuthorsOf(b).Names(), authors)
		}
		xs.setAuthors(r, b, authors)
	})
}

// isForfeited reports whether a binding with some authors must be suspended.
func (xs *Exchanges) isForfeited(r *routerTable, b routerBinding, authors []string) (forfeited bool) {
	for _, author := range authors {
		access := xs.host.accessOfAuthor(author)
		switch {
		case access == nil:
			continue
		case !auth.Identity(author).IsJudgedAway() || access.DependsOnCertificate():
			return false
		}
		reads := xs.mayReadIn(r, access, b.Source, b.Key) == nil
		writes := !b.ToExchange || mayPublishAll(r, access, b.Exchange, everyTopic) == nil
		if reads && writes {
			return false
		}
		forfeited = forfeited || !reads && readsDestination(access, b, author) || !writes && access.MayAnythingHere(auth.ActionWrite)
	}
	return forfeited
}

func readsDestination(access *auth.Access, b routerBinding, author string) bool {
	if b.ToExchange {
		return access.MayAnythingHere(auth.ActionRead) // the exchange may feed any queue
	}
	name := b.Target.Name()
	return isPrivate(b.Target, author) || access.Read(auth.OnQueue, name) == nil || !access.Revoked() && !access.OthersMayRead(name)
}

// accessOfAuthor returns the rights of an author; nil if its user is gone.
func (v *VirtualHost) accessOfAuthor(author string) *auth.Access {
	return v.hub.authority.AccessOfAuthor(auth.Identity(author), v.Name())
}

// reviewTopology judges the bindings and the forwarding whose authors' rules have changed since the last call.
func (v *VirtualHost) reviewTopology() {
	former, rules := v.authorRules, make(map[string]auth.Rules, len(v.authorRules))
	hasChanged := func(author string) bool {
		now, seen := rules[author]
		if !seen {
			now = v.accessOfAuthor(author).Rules()
			rules[author] = now
		}
		before, known := former[author]
		return !known || before != now
	}
	suspended := make(map[*router.Authors]bool)
	for _, authors := range v.router.AllAuthors() {
		changed := v.suspendedAuthors[authors]   // the queue of such a binding may have got another reader
		for _, author := range authors.Names() { // all of them, so that each has its rules
			changed = hasChanged(author) || changed
		}
		if changed && v.Exchanges.reviewBindings(authors) {
			suspended[authors] = true
		}
	}
	v.reviewForwarders(hasChanged)
	v.authorRules, v.suspendedAuthors = rules, suspended
}

// reviewBindings judges the bindings of some authors, and reports whether any is suspended then.
func (xs *Exchanges) reviewBindings(authors *router.Authors) (someForfeited bool) {
	var suspended []routerBinding
	for _, b := range xs.host.router.BindingsBy(authors) {
		forfeited := xs.isForfeited(xs.host.router, b, authors.Names())
		someForfeited = someForfeited || forfeited
		if forfeited == b.Suspended || !xs.host.router.Suspend(b, forfeited) {
			continue
		}
		if !b.ToExchange && b.Target.Ephemeral() != nil {
			xs.announceBinding(b.Target, bindingOf(b))
		}
		if forfeited {
			suspended = append(suspended, b)
		}
	}
	if len(suspended) > 0 {
		first := bindingOf(suspended[0])
		xs.hub.logger.Warn("bindings are suspended, because their user has lost a permission: give it back, or make them again as an administrator",
			"vhost", xs.host.Name(), "user", auth.Identity(authors.Names()[0]).User(), "count", len(suspended),
			"exchange", first.Source, "destination", first.Destination, "key", first.Key)
	}
	return someForfeited
}

// mayReadOwnBindings returns why a client may not have what its own bindings bring to a queue, directly or through exchanges.
func (xs *Exchanges) mayReadOwnBindings(access *auth.Access, q *Queue) error {
	author := access.Identity()
	if author.IsJudgedAway() && !access.DependsOnCertificate() || !xs.host.router.IsAuthor(string(author)) {
		return nil
	}
	visited := make(map[string]bool)
	for todo := xs.host.router.BindingsOf(q); len(todo) > 0; todo = todo[1:] {
		b := todo[0]
		if slices.Contains(b.Authors.Names(), string(author)) && !xs.hasEntitledAuthor(b) {
			if err := xs.mayReadIn(xs.host.router, access, b.Source, b.Key); err != nil {
				return errcode.Wrapf(errcode.CodeOf(err), err, "%v, which it has bound to '%s': delete the queue, or have an administrator remove or "+
					"repeat that binding", err, bindingOf(b).Destination)
			}
		}
		if !visited[b.Source] {
			visited[b.Source] = true
			todo = append(todo, xs.host.router.BindingsTo(b.Source)...)
		}
	}
	return nil
}

// hasEntitledAuthor reports whether one of a binding's authors is known to have the right to read its source.
func (xs *Exchanges) hasEntitledAuthor(b routerBinding) bool {
	return slices.ContainsFunc(b.Authors.Names(), func(author string) bool {
		access := xs.host.accessOfAuthor(author)
		return access != nil && !access.DependsOnCertificate() && xs.mayReadIn(xs.host.router, access, b.Source, b.Key) == nil
	})
}

// IsSuspended reports whether an object of the catalogue is a binding that is suspended.
func (h *Hub) IsSuspended(o object.Object) bool {
	if o.Kind != object.KindBinding || len(o.Authors) == 0 {
		return false
	}
	v, err := h.VirtualHost(o.VirtualHost)
	if err != nil || v.router.SuspendedCount() == 0 {
		return false
	}
	s := catalog.Stored[object.BindingSpec](&o)
	b := Binding{Source: s.Source, Destination: s.Destination, ToExchange: s.DestinationType == object.DestinationExchange, Key: s.RoutingKey, Arguments: s.Arguments}
	routed := b.routed(v.Queues.Lookup(s.Destination))
	return v.router.Has(routed) && !v.router.Routes(routed)
}

// SuspendedBindings returns how many bindings are suspended, since their authors lack a permission.
func (h *Hub) SuspendedBindings() (n int) {
	for _, v := range h.VirtualHosts() {
		n += v.router.SuspendedCount()
	}
	return n
}
