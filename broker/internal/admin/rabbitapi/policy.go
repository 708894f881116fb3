package rabbitapi

import (
	"cmp"

	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func policyOf(p entry[object.PolicySpec]) fields {
	return fields{
		"vhost": p.VirtualHost, "name": p.Name, "pattern": p.spec.Pattern, "apply-to": cmp.Or(p.spec.ApplyTo, object.ApplyToAll),
		"priority": p.spec.Priority, "definition": fieldsOf(p.spec.Definition),
	}
}

// policies has the handlers of policies, or of operator policies.
type policies struct{ objects[object.PolicySpec] }

func newPolicies(c *catalogue, kind object.Kind) policies {
	return policies{objects[object.PolicySpec]{c, kind, "name", policyOf}}
}

func (p policies) put(r *request) error {
	var body struct {
		Pattern    *string           `json:"pattern"`
		ApplyTo    object.ApplyTo    `json:"apply-to"`
		Priority   integer           `json:"priority"`
		Definition definitions.Pairs `json:"definition"`
	}
	if err := r.decode(p.catalogue.service.MayApply(r.caller, p.key(r)), &body); err != nil {
		return err
	}
	if body.Pattern == nil || body.Definition == nil {
		return badRequest("pattern and definition are required")
	}
	spec := object.PolicySpec{
		Pattern: definitions.Expression(*body.Pattern), ApplyTo: cmp.Or(body.ApplyTo, object.ApplyToAll), Priority: int(body.Priority),
		Definition: object.Arguments(body.Definition),
	}
	if p.kind == object.KindOperatorPolicy && spec.ApplyTo == object.ApplyToAll {
		spec.ApplyTo = object.ApplyToQueues // an operator can limit nothing else
	}
	return r.stored(p.catalogue.store(r, p.key(r), spec))
}
