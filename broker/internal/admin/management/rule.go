package management

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/model/ruleplan"
	"github.com/turnstone-mq/turnstone/broker/internal/model/rulesql"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/turn"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

type ruleRow = *client.Rule

var ruleTable = table[ruleRow, client.Rule]{
	key: func(r ruleRow) (string, string) { return r.VirtualHost, r.Name },
	texts: map[string]func(ruleRow) string{
		"vhost": func(r ruleRow) string { return r.VirtualHost },
		"name":  func(r ruleRow) string { return r.Name },
		"node":  func(r ruleRow) string { return r.Node },
		"state": func(r ruleRow) string { return string(r.State) },
	},
	numbers: map[string]func(ruleRow) float64{
		"matched":  func(r ruleRow) float64 { return float64(r.Matched) },
		"selected": func(r ruleRow) float64 { return float64(r.Selected) },
		"failed":   func(r ruleRow) float64 { return float64(r.Failed) },
		"rate":     func(r ruleRow) float64 { return r.Rate },
		"lag":      func(r ruleRow) float64 { return float64(r.Lag) },
	},
	item:     func(r ruleRow) client.Rule { return *r },
	rowBytes: unsafe.Sizeof(client.Rule{}),
}

// Rules lists the rules with their status, whichever node runs them. It needs what Links needs.
func (s *Service) Rules(c *Caller, q Query) (List[client.Rule], error) {
	return listRunning(s, c, q, &ruleTable, object.KindRule, s.Cluster.runningRules, s.describeRule)
}

// describeRule joins a rule with the status that a node has reported, unless that belongs to an earlier revision.
func (s *Service) describeRule(o object.Object, r client.Rule) client.Rule {
	spec := catalog.Stored[object.RuleSpec](&o)
	spec.HideSecrets()
	if r.Revision != o.Revision {
		r = client.Rule{State: client.RuleStarting, RuleCounts: client.RuleCounts{Actions: []client.RuleActionCounts{}}}
	}
	if spec.Disabled || spec.Held {
		r.State = client.RuleDisabled
	}
	r.VirtualHost, r.Name, r.Owner, r.Revision, r.Spec = o.VirtualHost, o.Name, o.Owner, o.Revision, spec
	r.Aside = link.AsideOf(s.hub, &o)
	return r
}

// runningRules returns the status of the rules on all nodes that respond.
func (cl *Cluster) runningRules() map[object.Key]client.Rule {
	return cl.rules.with(cl, peerRequest{Rules: true}, cl.options.Rules(), func(r *client.Rule) object.Key {
		return object.Key{Kind: object.KindRule, VirtualHost: r.VirtualHost, Name: r.Name}
	})
}

// maxPrepared is how many rules and links of one request get their queues before the answer. Further ones get them when they start.
const maxPrepared = 16

// prepareSources lets a client publish for a rule or a link as soon as it has stored it, and adds warnings to the results.
func prepareSources(ctx context.Context, h *hub.Hub, results []object.Result) {
	prepared := 0
	for i, r := range results {
		if r.Outcome != object.Created && r.Outcome != object.Updated || prepared == maxPrepared {
			continue
		}
		switch r.Kind {
		case object.KindRule:
			if plan, err := link.PrepareRule(ctx, h, r.Key); err != nil {
				results[i].Warning = fmt.Sprintf("the rule cannot start yet, and may miss messages until it does: %v", err)
			} else {
				results[i].Warning = plan.Statement.Warning()
			}
			prepared++
		case object.KindLink:
			if err := link.PrepareLink(ctx, h, r.Key); err != nil && r.Warning == "" {
				results[i].Warning = fmt.Sprintf("the link cannot start yet, and may miss messages until it does: %v", err)
			}
			prepared++
		}
	}
}

// PutRule replaces a revision of a rule for the API of a dialect, whose caller may change rules. Zero is the revision of a rule that does
// not exist, and a nil spec deletes the rule. The error has the code errcode.Precondition if the rule has another revision, or an owner.
func PutRule(ctx context.Context, h *hub.Hub, access *auth.Access, by audit.Actor, key object.Key, revision uint64, s *object.RuleSpec, discard bool) (err error) {
	change := object.Change{Object: object.Object{Key: key}, IfRevision: &revision, Discard: discard}
	isAdministrator := slices.Contains(access.Tags(), string(Administrator))
	if s == nil {
		change.Delete = object.DeleteAlways
	} else if change.Object, err = object.New(key.Kind, key.VirtualHost, key.Name, s); err == nil && !isAdministrator {
		err = MayActAs(access, change.Object)
	}
	if err == nil && !isAdministrator {
		err = mayReplace(h, access, key)
	}
	if err != nil {
		return err
	}
	results, err := ApplyAs(ctx, h, by, "", []object.Change{change}, hub.ApplyOptions{KeepGuest: true})
	return cmp.Or(err, RefusalIn(results))
}

// TestRule returns what a rule would do with a sample. It needs the tag Policymaker or Monitoring.
func (s *Service) TestRule(ctx context.Context, c *Caller, t client.RuleTest) (out client.RuleOutcome, err error) {
	if !c.Has(Monitoring) {
		if err := c.Require(Policymaker); err != nil {
			return out, err
		}
	}
	select {
	case s.ruleTests <- struct{}{}:
		defer func() { <-s.ruleTests }()
	case <-ctx.Done():
		return out, errcode.Errorf(errcode.Unavailable, "too many rules are being tested: try again")
	}
	t.Spec.User = cmp.Or(t.Spec.User, "-")
	plan, err := ruleplan.Compile(cmp.Or(t.Name, "test"), &t.Spec)
	if err != nil {
		return out, errcode.Wrap(errcode.Invalid, err.Error(), err)
	}
	in, err := inputOf(plan, &t.Sample, time.Now())
	if err != nil {
		return out, errcode.Errorf(errcode.Invalid, "sample: %v", err)
	}
	in.Node, out.Topic, out.Warning, out.Effects = s.options.Name, in.Topic, plan.Statement.Warning(), []client.RuleEffect{}
	for _, f := range s.hub.Configuration().AllFleets() { // a test has no virtual host, so it gets the first account
		in.Account = cmp.Or(in.Account, f.Account)
	}
	intake, seen := plan.Intake(in.Topic)
	if out.Matched = intake != ruleplan.Ignored; out.Matched {
		if in.Topic = seen; intake != ruleplan.AsEvent {
			in.Event = nil
		}
		tryRule(plan, in, &out)
	}
	if err := c.Reserve(sizeOfOutcome(&out), "the outcome of a rule"); err != nil {
		return client.RuleOutcome{}, err
	}
	return out, nil
}

// sizeOfOutcome estimates the memory of an outcome and of its response, in which JSON may write six bytes for one.
func sizeOfOutcome(out *client.RuleOutcome) int64 {
	const copies = 1 + 6
	size := len(out.Result)
	for _, e := range out.Effects {
		size += len(e.Payload)
	}
	return copies * int64(size)
}

// tryRule adds the result and the effects of a rule to an outcome.
func tryRule(plan *ruleplan.Plan, in *rulesql.Input, out *client.RuleOutcome) {
	var runner ruleplan.Runner
	var output ruleplan.Output
	var failures []ruleplan.Failure
	add := func(a *ruleplan.Action, err error) {
		e := client.RuleEffect{Name: a.Label(), Kind: a.Kind()}
		switch {
		case err != nil:
			e.Error, failures = err.Error(), append(failures, a.Failure(&output, err))
		case a.Webhook != nil:
			e.Target, e.Payload = output.Lines[0], string(output.Payload)
		case output.Document != "":
			e.Target, e.Payload = output.Target+"/"+output.Document, string(output.Payload)
		default:
			e.Target, e.Payload = output.Target, string(output.Payload)
		}
		out.Effects = append(out.Effects, e)
	}
	if selected, err := runner.Run(plan, in); err != nil {
		out.Error, failures = err.Error(), []ruleplan.Failure{{Action: ruleplan.StatementLabel, Error: err.Error()}}
	} else if selected {
		out.Selected, out.Result = true, string(runner.Result())
		for _, a := range plan.Actions {
			turn.AwaitHalt() // each output may have megabytes
			add(a, runner.Fill(a, &output))
		}
	}
	if len(failures) > 0 && plan.ErrorAction != nil {
		add(plan.ErrorAction, runner.FillReport(failures, &output))
	}
}

// inputOf returns a sample as a rule gets it. An empty sample is something that the rule takes.
func inputOf(plan *ruleplan.Plan, s *client.RuleSample, now time.Time) (_ *rulesql.Input, err error) {
	in := &rulesql.Input{
		Topic: s.Topic, QoS: s.QoS, Retain: s.Retain, ClientID: s.ClientID, User: s.User, Address: s.Address,
		Received: now.UnixMilli(), Now: now.UnixMilli(), Rule: plan.Name,
	}
	if in.Payload, err = s.Encoding.Decode(s.Payload); err != nil {
		return nil, err
	}
	in.Properties = func() (p packet.Properties) {
		for _, name := range slices.Sorted(maps.Keys(s.Headers)) {
			p = p.AppendUser(name, s.Headers[name])
		}
		return p
	}
	kinds, filters := plan.Statement.Events(), plan.Filters()
	switch {
	case s.QoS > 2:
		return nil, errcode.Errorf(errcode.Invalid, "qos must be 0, 1 or 2")
	case s.Event != "" && !slices.Contains(object.EventKinds, s.Event):
		return nil, errcode.Errorf(errcode.Invalid, "event %q does not exist; there are %v", s.Event, object.EventKinds)
	case s.Event == "" && len(kinds) > 0 && len(plan.Statement.Topics()) == 0:
		s.Event = kinds[0]
	}
	for name, value := range s.Headers {
		if max(len(name), len(value)) > maxSampleHeader {
			return nil, errcode.Errorf(errcode.Invalid, "a header can have at most %d bytes", maxSampleHeader)
		}
	}
	if s.Event != "" {
		in.Event = eventOf(s, now)
		in.Topic = in.Event.Topic()
	} else if in.Topic == "" {
		in.Topic = strings.NewReplacer("+", "a", "#", "a").Replace(cmp.Or(append(filters, "a")...))
	}
	return in, topic.CheckName(in.Topic, 0)
}

// maxSampleHeader is the length of a string in MQTT.
const maxSampleHeader = 1<<16 - 1

func eventOf(s *client.RuleSample, now time.Time) *events.Event {
	e := &events.Event{Kind: s.Event, ClientID: s.ClientID, User: s.User, Protocol: "MQTT 5.0", Address: s.Address, Time: now}
	switch s.Event {
	case object.EventConnected:
		e.Connected = &events.Connected{CleanStart: true, KeepAliveSeconds: 60}
	case object.EventDisconnected:
		e.Disconnected = &events.Disconnected{Reason: events.ByClient}
	default:
		e.Subscribed = &events.Subscribed{Filter: s.Topic, QoS: &s.QoS}
	}
	return e
}
