package rabbitapi

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A policyKind has the handlers of policies, or those of operator policies.
type policyKind struct {
	api  *API
	kind object.Kind
}

func (k policyKind) key(r *request) object.Key {
	return object.Key{Kind: k.kind, VirtualHost: r.path["vhost"], Name: r.path["name"]}
}

func policyOf(p entry[object.PolicySpec]) fields {
	return fields{
		"vhost": p.VirtualHost, "name": p.Name, "pattern": p.spec.Pattern, "apply-to": cmp.Or(p.spec.ApplyTo, object.ApplyToAll),
		"priority": p.spec.Priority, "definition": fieldsOf(p.spec.Definition),
	}
}

func (k policyKind) list(r *request) error {
	all, err := entries[object.PolicySpec](k.api, r, k.kind)
	if err != nil {
		return err
	}
	return serveList(r, converted(slices.Values(all), policyOf))
}

func (k policyKind) get(r *request) error {
	p, err := lookup[object.PolicySpec](k.api, r, k.key(r))
	if err != nil {
		return err
	}
	return r.reply(policyOf(p))
}

func (k policyKind) put(r *request) error {
	var body struct {
		Pattern    *string           `json:"pattern"`
		ApplyTo    object.ApplyTo    `json:"apply-to"`
		Priority   integer           `json:"priority"`
		Definition definitions.Pairs `json:"definition"`
	}
	if err := r.decode(k.api.service.MayApply(r.caller, k.key(r)), &body); err != nil {
		return err
	}
	if body.Pattern == nil || body.Definition == nil {
		return badRequest("pattern and definition are required")
	}
	spec := object.PolicySpec{
		Pattern: definitions.Expression(*body.Pattern), ApplyTo: cmp.Or(body.ApplyTo, object.ApplyToAll), Priority: int(body.Priority),
		Definition: object.Arguments(body.Definition),
	}
	if k.kind == object.KindOperatorPolicy && spec.ApplyTo == object.ApplyToAll {
		spec.ApplyTo = object.ApplyToQueues // an operator can limit nothing else
	}
	return r.stored(k.api.store(r, k.key(r), spec))
}

func (k policyKind) delete(r *request) error { return k.api.remove(r, k.key(r)) }
