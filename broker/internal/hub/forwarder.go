package hub

import (
	"context"
	"maps"
	"slices"
	"unique"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/policy"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A queue, an exchange or a policy that forwards messages rests on the rights of its author, as a binding does. Its forwarding is
// suspended while the author lacks a right that it needs, and could gain by it. A queue then keeps its dead letters as if their exchange
// were missing, and an exchange has no alternate.

// suspendedTarget stands for the exchange of a suspended forwarding, also in the log. No exchange can have this name.
const suspendedTarget = "amq.suspended (the user who has set up the forwarding lacks a permission)"

// forwardersOf returns the authors of an object by which a client has messages forwarded; none for an administrator.
func forwardersOf(access *auth.Access) []string {
	if slices.Contains(access.Tags(), catalog.TagAdministrator) {
		return nil
	}
	return []string{unique.Make(string(access.Owner().WithoutExpiry())).Value()}
}

// setAuthors sets the author of a queue's own arguments. The next configuration of the queue judges it.
func (qs *Queues) setAuthors(q *Queue, authors []string) {
	if len(authors) == 0 {
		qs.authors.Delete(q)
	} else {
		qs.authors.Store(q, authors[0])
	}
}

func (qs *Queues) authorOf(q *Queue) string {
	stored, _ := qs.authors.Load(q)
	author, _ := stored.(string)
	return author
}

// setAuthor sets the author of an exchange's own arguments. The next call of followPolicies judges it.
func (xs *Exchanges) setAuthor(name, author string) {
	if author != "" {
		xs.host.hasDiverters.Store(true)
	} else if !xs.host.hasDiverters.Load() {
		return
	}
	xs.host.router.Post(func(r *routerTable) { r.SetAuthor(name, author) })
}

// takeOver lets the arguments of an existing queue rest on no user, if an administrator declares it.
func (qs *Queues) takeOver(ctx context.Context, access *auth.Access, q *Queue) error {
	if qs.authorOf(q) == "" || forwardersOf(access) != nil {
		return nil
	}
	key := object.Key{Kind: object.KindQueue, VirtualHost: qs.host.Name(), Name: q.Name()}
	if o, stored := qs.hub.metadata.Get(key); stored && o.ID == q.Identity() {
		return qs.hub.editor().declare(ctx, nil, key, q.Spec(), nil)
	}
	qs.setAuthors(q, nil)
	qs.configure(q)
	return nil
}

// takeOver is Queues.takeOver for an exchange.
func (xs *Exchanges) takeOver(ctx context.Context, access *auth.Access, name string, spec object.ExchangeSpec) error {
	if spec.Arguments[object.AlternateExchange] == nil || xs.host.router.AuthorOf(name) == "" || forwardersOf(access) != nil {
		return nil
	}
	if xs.hub.node.Catalogues(spec.Durable) {
		return xs.hub.editor().declare(ctx, nil, object.Key{Kind: object.KindExchange, VirtualHost: xs.host.Name(), Name: name}, spec, nil)
	}
	xs.setAuthor(name, "")
	xs.followPolicies(name, spec)
	return nil
}

// A forwarding leads the messages of a queue or an exchange to a target exchange. The filter matches their topics.
type forwarding struct {
	from           auth.Resource
	name           string
	target, filter string
}

// isForfeitedBy reports whether an author, which may be empty, makes a forwarding suspended.
func (v *VirtualHost) isForfeitedBy(r *routerTable, author string, f forwarding) bool {
	if author == "" {
		return false
	}
	access := v.accessOfAuthor(author)
	switch {
	case access == nil || access.DependsOnCertificate():
		return false
	case access.Revoked(): // a login source may have given its user other rights since
		return !auth.Identity(author).IsJudgedAway()
	case access.Read(f.from, f.name) != nil && access.MayAnythingHere(auth.ActionRead):
		return true
	}
	feeds := access.MayAnythingHere(auth.ActionWrite) || access.MayAnythingHere(auth.ActionRead) // by any route, or by rejecting
	return feeds && mayPublishAll(r, access, f.target, f.filter) != nil
}

// withPermittedTargets returns a queue's arguments with suspendedTarget in the place of each exchange that it may not forward to.
func (qs *Queues) withPermittedTargets(q *Queue, applied policy.Applied) object.Arguments {
	a, own, author := applied.Arguments, q.Spec().Arguments, qs.authorOf(q)
	if author == "" && applied.Author == "" {
		return a
	}
	for _, t := range queueTargets {
		exchange, key := "x-"+t.exchange, "x-"+t.key
		target, forwards, _ := a.Text(exchange)
		if !forwards {
			continue
		}
		f := forwarding{from: auth.OnQueue, name: q.Name(), target: target, filter: everyTopic}
		if fixed, ok, _ := a.Text(key); ok {
			f.filter = qs.host.TopicMapping().Topic(fixed)
		}
		var responsible []string
		if own[exchange] != nil {
			responsible = append(responsible, author)
		}
		if own[exchange] == nil || own[key] == nil && a[key] != nil {
			responsible = append(responsible, applied.Author)
		}
		if i := slices.IndexFunc(responsible, func(author string) bool { return qs.host.isForfeitedBy(qs.host.router, author, f) }); i >= 0 {
			qs.host.warnOfForfeit(responsible[i], f)
			a = maps.Clone(a)
			a[exchange] = suspendedTarget
		}
	}
	return a
}

// permittedAlternate returns the alternate of an exchange in a posted change; empty if it has none, or may not forward to it.
func (xs *Exchanges) permittedAlternate(r *routerTable, name string, spec object.ExchangeSpec, applied policy.Applied) string {
	alternate, _, _ := applied.Arguments.Text(object.AlternateExchange)
	author := applied.Author
	if spec.Arguments[object.AlternateExchange] != nil {
		author = r.AuthorOf(name)
	}
	f := forwarding{from: auth.OnExchange, name: name, target: alternate, filter: everyTopic}
	if alternate == "" || !xs.host.isForfeitedBy(r, author, f) {
		return alternate
	}
	xs.host.warnOfForfeit(author, f)
	return ""
}

func (v *VirtualHost) warnOfForfeit(author string, f forwarding) {
	v.hub.logger.Warn("forwarding is suspended, because the user who has set it up lacks a permission: give it that permission, or "+
		"write the object or its policy again as an administrator",
		"vhost", v.Name(), "user", auth.Identity(author).User(), "kind", f.from, "name", f.name, "target", f.target)
}

// reviewForwarders judges the forwarding of the queues and exchanges whose authors, or whose policies' authors, have other rules now.
func (v *VirtualHost) reviewForwarders(hasChanged func(author string) bool) {
	byPolicy := false
	for _, author := range v.policies.Authors() {
		byPolicy = hasChanged(author) || byPolicy
	}
	concerns := func(author string) bool { return author != "" && hasChanged(author) }
	for q, author := range v.Queues.authors.Range {
		if concerns(author.(string)) {
			v.Queues.configure(q.(*Queue))
		}
	}
	if byPolicy {
		v.policyChanges.Add(1) // see followPolicies
		for _, q := range v.Queues.Append(nil) {
			if concerns(v.Queues.PoliciesOf(q).Author) {
				v.Queues.configure(q)
			}
		}
	}
	if !byPolicy && !v.hasDiverters.Load() {
		return
	}
	for _, x := range v.router.Exchanges() {
		if concerns(x.Author) || byPolicy && concerns(v.policies.Exchange(x.Name, x.Spec.Arguments).Author) {
			v.Exchanges.configure(x.Name)
		}
	}
}
