package hub

import (
	"context"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/policy"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/pattern"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/turn"
	"github.com/turnstone-mq/turnstone/broker/object"
)

const (
	// maxPatternSteps bounds the work of matching one name against all patterns of a virtual host's policies.
	maxPatternSteps = 1 << 22
	// stepsPerObject is how many steps weigh as much as the change of an ordinary object; see metadata.Store.Weight.
	stepsPerObject = 1 << 13
	// followTimeout is how long the other changes of the catalogue wait while policies are matched against queues and exchanges.
	followTimeout = 100 * time.Millisecond
)

// patternSteps returns the work of matching a name against an object, if that is a policy of any kind. The object may be nil.
func patternSteps(o *object.Object) int64 {
	if o == nil {
		return 0
	}
	switch o.Kind {
	case object.KindPolicy, object.KindOperatorPolicy:
		return pattern.StepsOf(catalog.Stored[object.PolicySpec](o).Pattern)
	case object.KindTopicPolicy:
		if text := catalog.Stored[object.TopicPolicySpec](o).QueuePattern; text != "" {
			return pattern.StepsOf(text)
		}
	}
	return 0
}

// patternStepsOf returns the patternSteps of all objects of a virtual host.
func (h *Hub) patternStepsOf(host string) int64 {
	v, err := h.VirtualHost(host)
	if err != nil {
		return 0
	}
	return v.patternSteps.Load()
}

// NameWeight returns how much a change in a virtual host weighs beside its object, since a new name meets the policies.
func (r runtime) NameWeight(host string) int { return int(r.patternStepsOf(host) / stepsPerObject) }

// checkPatternSteps returns why the patterns of a virtual host may not need so many more steps.
func (h *Hub) checkPatternSteps(host string, more int64) error {
	steps := h.patternStepsOf(host) + more
	if steps <= maxPatternSteps {
		return nil
	}
	return errcode.Errorf(errcode.TooMany, "the patterns of the policies in vhost '%s' would need %d steps for one name, and the maximum is %d: "+
		"begin patterns with ^, write * or + in place of counts such as {1000}, or delete policies", host, steps, maxPatternSteps)
}

// pendingPolicies are changes of policies that are not in force yet. One entry's changes take effect together: each queue is
// configured once, and never by a part of them.
type pendingPolicies map[*VirtualHost][]catalog.Change

// follow brings the changes into force. What is left at a deadline is done in the background; zero is no deadline.
func (p pendingPolicies) follow(deadline time.Time) {
	for v, changes := range p {
		v.followPolicies(changes, deadline)
	}
	clear(p)
}

// followPolicies applies changes of policies to the queues and exchanges that they concern. It matches the patterns itself, so
// that no shard spends time on that.
func (v *VirtualHost) followPolicies(changes []catalog.Change, deadline time.Time) {
	r := &policyRound{host: v, effect: v.policies.Apply(changes)}
	v.policyChanges.Add(1) // first: a queue that the list lacks finds the number changed
	r.queues, r.exchanges = v.Queues.Append(nil), v.router.Exchanges()
	for deadline.IsZero() || time.Now().Before(deadline) && !v.hasPolicyRound() {
		if !r.step() {
			return
		}
		v.hub.metadata.CountChangeStep()
	}
	done := make(chan struct{})
	earlier := v.lastRound.Swap(&done)
	v.hub.running.Go(func() { // ends with the round, the virtual host or the hub
		defer close(done)
		if earlier != nil {
			<-*earlier
		}
		for work := turn.Begin(); !v.Deleted() && !v.hub.stopping() && r.step(); {
			work.Yield()
		}
	})
}

// hasPolicyRound reports whether some queues or exchanges have yet to follow the installed policies.
func (v *VirtualHost) hasPolicyRound() bool {
	done := v.lastRound.Load()
	return done != nil && !syncs.Closed(*done)
}

// hasPolicyRound is VirtualHost.hasPolicyRound by the name of a virtual host. A hub that stops gives its rounds up, so they never end.
func (h *Hub) hasPolicyRound(host string) bool {
	v, err := h.VirtualHost(host)
	return err == nil && v.hasPolicyRound() || h.stopping()
}

// awaitPolicies returns when all queues and exchanges follow the installed policies.
func (v *VirtualHost) awaitPolicies() {
	if done := v.lastRound.Load(); done != nil {
		<-*done
	}
}

// awaitPolicies is VirtualHost.awaitPolicies for all virtual hosts. It precedes the use of a new lease: requests have not waited for
// this node while it had none.
func (h *Hub) awaitPolicies() {
	for _, v := range h.VirtualHosts() {
		v.awaitPolicies()
	}
}

// awaitPolicyRounds waits until the policies among some results are in force on all members that respond, so that none of them drops a
// message by a former policy. It also waits for unchanged policies, since the request may repeat one that has timed out.
func (h editor) awaitPolicyRounds(ctx context.Context, results []object.Result) error {
	var hosts []string
	for i := range results {
		r := &results[i]
		isPolicy := r.Kind == object.KindPolicy || r.Kind == object.KindOperatorPolicy || r.Kind == object.KindTopicPolicy
		if isPolicy && r.Reason == "" {
			hosts = append(hosts, r.VirtualHost)
		}
	}
	if len(hosts) == 0 {
		return nil
	}
	slices.Sort(hosts)
	hosts = slices.Compact(hosts)
	for _, name := range hosts {
		if v, err := h.VirtualHost(name); err == nil {
			v.awaitPolicies()
		}
	}
	if h.stopping() {
		return errcode.ErrClosed
	}
	return h.node.AwaitPolicyRounds(ctx, hosts)
}

// A policyRound has the queues and exchanges that have yet to follow a change of policies. Each gets the policies that are current at its
// turn, so rounds may overlap.
type policyRound struct {
	host      *VirtualHost
	effect    policy.Effect
	queues    []*Queue
	exchanges []router.Exchange
}

// step handles the next queue or exchange, and reports whether there was one.
func (r *policyRound) step() bool {
	switch {
	case len(r.queues) > 0:
		q := r.queues[0]
		r.queues = r.queues[1:]
		if r.effect.Queue(q.Name(), q.Spec().Arguments) {
			r.host.Queues.configure(q)
		}
	case len(r.exchanges) > 0:
		name := r.exchanges[0].Name
		r.exchanges = r.exchanges[1:]
		if r.effect.Exchange(name) {
			r.host.Exchanges.configure(name)
		}
	default:
		return false
	}
	return true
}

// match matches a queue against the current policies.
func (qs *Queues) match(q *Queue) policy.Match {
	defaults := qs.withHostDefaults(q, qs.hub.authority.QueueArguments(qs.host.Name(), q.Name()))
	return qs.host.policies.Match(q.Name(), q.Spec().Arguments, defaults)
}

// lastMatch returns the policies that a queue had when it was last configured. Shards call it for all their queues at once, as when they
// get a new leader, so it matches only the first time.
func (qs *Queues) lastMatch(q *Queue) policy.Match {
	kept := q.Unwrap().Derived()
	if kept == nil {
		return qs.match(q)
	}
	if kept.Load() == nil {
		kept.CompareAndSwap(nil, new(qs.match(q))) // otherwise configure has stored a later match
	}
	return *kept.Load().(*policy.Match)
}

// configure gives a queue the settings of its current spec and the current policies.
func (qs *Queues) configure(q *Queue) {
	qs.host.configuring.Lock()
	defer qs.host.configuring.Unlock()
	if kept := q.Unwrap().Derived(); kept != nil {
		kept.Store(new(qs.match(q)))
	}
	q.Unwrap().Configure(qs.settings(q))
}

// configure gives an exchange its current alternate, if it still exists.
func (xs *Exchanges) configure(name string) {
	xs.host.configuring.Lock()
	defer xs.host.configuring.Unlock()
	if spec, exists := xs.host.router.Exchange(name); exists {
		xs.followPoliciesLocked(name, spec)
	}
}

// followPolicies sets the alternate of an exchange from the policies.
func (xs *Exchanges) followPolicies(name string, spec object.ExchangeSpec) {
	xs.host.configuring.Lock()
	defer xs.host.configuring.Unlock()
	xs.followPoliciesLocked(name, spec)
}

func (xs *Exchanges) followPoliciesLocked(name string, spec object.ExchangeSpec) {
	if name == "" {
		return // the default exchange never has one
	}
	xs.hub.unknown.warn(xs.hub.logger, catalog.UnknownExchangeArguments(spec.Arguments), "vhost", xs.host.Name(), "exchange", name)
	applied := xs.host.policies.Exchange(name, spec.Arguments)
	xs.host.router.Post(func(r *routerTable) { r.SetAlternate(name, xs.permittedAlternate(r, name, spec, applied)) })
}
