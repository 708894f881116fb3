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
	effect := v.policies.Apply(changes)
	v.policyChanges.Add(1) // first: a queue that the list lacks finds the number changed
	for _, q := range v.AppendQueues(nil) {
		if effect.Queue(q.Name(), q.Spec().Arguments) {
			q.Unwrap().Configure(v.settings(q))
		}
		v.hub.metadata.CountChangeStep()
	}
	for _, x := range v.router.Exchanges() {
		if effect.Exchange(x.Name) {
			v.followExchange(x.Name, x.Spec)
		}
	}
}

// catchUpPolicies follows the addition of a queue that is no object. Seen is policyChanges before the queue was made.
func (v *VirtualHost) catchUpPolicies(q *Queue, seen uint64) {
	if v.policyChanges.Load() != seen {
		q.Unwrap().Reconfigure()
	}
}

// followExchange sets the alternate of an exchange from the policies.
func (v *VirtualHost) followExchange(name string, spec object.ExchangeSpec) {
	if name == "" {
		return // the default exchange never has one
	}
	v.hub.unknown.warn(v.hub.logger, catalog.UnknownExchangeArguments(spec.Arguments), "vhost", v.Name(), "exchange", name)
	alternate, _, _ := v.policies.Exchange(name, spec.Arguments).Arguments.Text(object.AlternateExchange)
	v.router.Post(func(r *routerTable) { r.SetAlternate(name, alternate) })
}
