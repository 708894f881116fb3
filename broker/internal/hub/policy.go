package hub

import (
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// pendingPolicies are changes of policies that are not in force yet. One entry's changes take effect together: each queue is
// configured once, and never by a part of them.
type pendingPolicies map[*VirtualHost][]catalog.Change

// follow brings the changes into force.
func (p pendingPolicies) follow() {
	for v, changes := range p {
		v.followPolicies(changes)
	}
	clear(p)
}

// followPolicies applies changes of policies to the queues and exchanges that they concern. It matches the patterns itself, so
// that no shard spends time on that.
func (v *VirtualHost) followPolicies(changes []catalog.Change) {
	v.configuring.Lock()
	defer v.configuring.Unlock()
	effect := v.policies.Apply(changes)
	v.policyChanges.Add(1) // first: a queue that the list lacks finds the number changed
	for _, q := range v.Queues.Append(nil) {
		if effect.Queue(q.Name(), q.Spec().Arguments) {
			q.Unwrap().Configure(v.Queues.settings(q))
		}
		v.hub.metadata.CountChangeStep()
	}
	for _, x := range v.router.Exchanges() {
		if effect.Exchange(x.Name) {
			v.Exchanges.followPolicies(x.Name, x.Spec)
		}
	}
}

// followPolicies sets the alternate of an exchange from the policies.
func (xs *Exchanges) followPolicies(name string, spec object.ExchangeSpec) {
	if name == "" {
		return // the default exchange never has one
	}
	xs.hub.unknown.warn(xs.hub.logger, catalog.UnknownExchangeArguments(spec.Arguments), "vhost", xs.host.Name(), "exchange", name)
	applied := xs.host.policies.Exchange(name, spec.Arguments)
	xs.host.router.Post(func(r *routerTable) { r.SetAlternate(name, xs.permittedAlternate(r, name, spec, applied)) })
}
