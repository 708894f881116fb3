package link

import (
	"context"
	"errors"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/ruleplan"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/local"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/rule"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A rule runs as a link from a queue of this broker to the end in package rule.

// ruleInFlight is the object.LinkSpec.MaxInFlight of rules. The queue delivers the next messages while a round waits for its confirmation.
const ruleInFlight = 4000

// linkOfRule returns the link that a rule is, without its topics.
func linkOfRule(s *object.RuleSpec) object.LinkSpec {
	l := object.LinkSpec{User: s.User, Paused: s.Disabled, MaxHops: s.MaxHops, MaxInFlight: ruleInFlight, DropRefused: s.DropFailed}
	if l.Source = (object.LinkEnd{Queue: s.Queue, Predeclared: true}); s.Queue == "" {
		l.Source = object.LinkEnd{QueueArguments: s.QueueArguments}
	}
	return l
}

// startRule starts the flow of a rule.
func (r *run) startRule(ctx context.Context) error {
	plan, source, err := r.ruleSource()
	if err != nil {
		return err
	}
	f := r.newFlow(flowKey{direction: object.LinkForward}, source, nil)
	target, err := rule.New(rule.Options{
		Hub: r.Hub, Host: r.host, Fleets: r.Fleets, Logger: r.Logger, Access: r.access, Plan: plan, Counts: r.counts, Turns: r.turns,
		EndOptions: func(e *object.LinkEnd) (end.Options, error) { return r.endOptions(e, object.LinkReverse) },
		Account:    f.stall.currentAccount, OnCompute: f.stall.compute, OnFailure: f.progress.note,
		OnRetry: func(err error) {
			if !errors.Is(err, budget.ErrExhausted) {
				f.stall.failed()
			}
			f.progress.fail(err)
		},
	})
	if err != nil {
		return err
	}
	f.to, f.isPatient, f.mayAct = target, true, func() bool { return r.mayAct() && r.isCurrent() }
	f.setsAside, f.stall.countsAttempts = true, r.rule.Attempts() > 0
	f.prepare = func(m *message.Message, _ bool) verdict {
		v := send
		if !target.Takes(m) {
			v = skip
		} else if isLoop(m, mapping.Hops(m)+1, r.spec.Hops()) {
			v = looped
			target.Trace(m, "it has passed maxHops rules and links")
		}
		if v != send && !r.isCurrent() {
			return send // which mayAct prevents: the message returns to the queue, for the rule's next revision
		}
		return v
	}
	r.startFlow(ctx, f)
	return nil
}

// isCurrent reports whether the catalogue still has the run's revision. No message that follows the change of a rule meets the former rule.
func (r *run) isCurrent() bool {
	o, _ := r.Hub.Catalog().Get(r.object.Key)
	return o.Revision == r.object.Revision
}

// ruleSource compiles a rule, and returns the end that it reads. The buffer of a disabled rule has no bindings.
func (r *run) ruleSource() (*ruleplan.Plan, *local.End, error) {
	plan, err := ruleplan.Compile(r.object.Name, r.rule)
	if err != nil {
		return nil, nil, err
	}
	o := local.Options{Hub: r.Hub, Access: r.access, IsCurrent: r.isCurrent, StartsSlowly: true, Buffer: catalog.BufferOf(r.object.Key, &r.spec, object.LinkForward).Name}
	if o.Options, err = r.endOptions(&r.spec.Source, object.LinkForward); o.Buffer != "" && !r.rule.Disabled {
		o.Dropped = &r.counts.Dropped
		for _, filter := range plan.Filters() {
			o.Filters = append(o.Filters, end.Filter{Filter: filter})
		}
	}
	return plan, local.New(o), err
}

// PrepareRule makes the queue and the bindings of a rule, whichever node is to run it. The rule has all messages that come afterwards.
func PrepareRule(ctx context.Context, h *hub.Hub, key object.Key) (*ruleplan.Plan, error) {
	r, err := runToPrepare(h, key)
	if err != nil {
		return nil, err
	}
	plan, source, err := r.ruleSource()
	if err != nil {
		return nil, err
	}
	return plan, source.Declare(ctx)
}

var ruleStates = map[client.LinkState]client.RuleState{
	client.LinkStarting: client.RuleStarting, client.LinkIdle: client.RuleStarting, client.LinkRunning: client.RuleRunning,
	client.LinkRetrying: client.RuleRetrying, client.LinkPaused: client.RuleDisabled,
}

// Rules returns the rules that this node runs, without their specs.
func (s *Service) Rules() (rules []client.Rule) {
	s.eachHeld(object.KindRule, func(r *run, l client.Link) {
		counts := r.counts.Load()
		counts.Unhandled, counts.Looped = l.Refused, l.Looped
		rules = append(rules, client.Rule{
			VirtualHost: l.VirtualHost, Name: l.Name, Revision: l.Revision, Node: l.Node, State: ruleStates[l.State], Since: l.Since,
			Error: l.Error, ErrorAt: l.ErrorAt, Rate: l.Rate, Lag: l.Lag, RuleCounts: counts,
		})
	})
	return rules
}

// specOf returns the link that an object is, and the spec of a rule; nil for a link.
func specOf(o *object.Object) (object.LinkSpec, *object.RuleSpec) {
	if o.Kind == object.KindLink {
		return catalog.Stored[object.LinkSpec](o), nil
	}
	s := new(catalog.Stored[object.RuleSpec](o))
	return linkOfRule(s), s
}
