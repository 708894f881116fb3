// Package rule is the target of the link that a rule is: it runs the rule's statement on messages, and carries out the actions. Package
// link does the rest as for any link: it places the rule on a node, gathers its messages in a queue, and settles those that are answered.
//
// The target takes messages in rounds. A round first makes the outputs of its messages as tasks (round.go, turn.go), then publishes those
// for topics and queues in one batch (publish.go), and then makes its calls (call.go). The error action follows in the same way. A message is
// answered when its round has ended, so each action runs at least once. Only the task that has failed is tried again.
package rule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/ruleplan"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/webhook"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Options configure New.
type Options struct {
	Hub    *hub.Hub
	Host   *hub.VirtualHost
	Fleets *fleet.Service
	Logger *slog.Logger
	// Access has the rights of the rule's user.
	Access *auth.Access
	Plan   *ruleplan.Plan
	Counts *Counts
	Turns  Turns
	// Account returns the account of the messages that are being sent, in which their outputs count too.
	Account func() *budget.Account
	// OnCompute is called when the rule begins to make outputs, which includes its waits for a turn and for memory, and when it has ended.
	OnCompute func(begins bool)
	// EndOptions returns the options for the end of a webhook.
	EndOptions func(*object.LinkEnd) (end.Options, error)
	// OnRetry gets an error after which a task is tried again, and OnFailure one that the error action has taken. They may be called at once.
	OnRetry, OnFailure func(error)
}

// An End is a rule. It implements end.End.
type End struct {
	Options
	clientID string            // of the messages that it publishes
	account  string            // of its fleet
	callers  []*webhook.Caller // by the index of an action; nil for other actions

	// How the rule has taken the last topic. Most messages have the same one.
	topic, seen string
	intake      ruleplan.Intake
}

// New returns the end of a rule.
func New(o Options) (*End, error) {
	e := &End{Options: o, clientID: object.RuleQueuePrefix + o.Plan.Name}
	e.intake, e.seen = o.Plan.Intake("")
	for _, f := range o.Hub.Configuration().AllFleets() {
		if f.VirtualHost == o.Access.VirtualHost() {
			e.account = f.Account
		}
	}
	for _, a := range o.Plan.AllActions() {
		var caller *webhook.Caller
		if a.Webhook != nil {
			settings, err := o.EndOptions(a.Webhook.End())
			if err != nil {
				return nil, err
			}
			caller = webhook.NewCaller(settings, a.Request, e.concurrency())
		}
		e.callers = append(e.callers, caller)
	}
	return e, nil
}

func (e *End) concurrency() int {
	return cmp.Or(e.Plan.Spec.Concurrency, object.DefaultRuleConcurrency)
}

// Takes reports whether a message is for the rule. Its own output is not. Only the goroutine that sends calls it.
func (e *End) Takes(m *message.Message) bool {
	if m.Exchange == "" && e.Plan.Spec.Queue == "" { // the default exchange checks no topic, so the publisher may have made this one up
		return false
	}
	return e.intakeOf(m) != ruleplan.Ignored && (m.ClientID() != e.clientID || m.Sender().User != e.Access.User())
}

// senderOf returns what the rule knows of a message's publisher. In a queue that is not the rule's own, a message has more than the client
// id only by chance, as while a trace records.
func (e *End) senderOf(m *message.Message) message.Sender {
	if e.Plan.Spec.Queue != "" {
		return message.Sender{ClientID: m.ClientID()}
	}
	return m.Sender()
}

func (e *End) intakeOf(m *message.Message) ruleplan.Intake {
	if name := m.Topic(); name != e.topic {
		e.topic = name
		e.intake, e.seen = e.Plan.Intake(name)
	}
	return e.intake
}

// Trace records what the rule does with a message.
func (e *End) Trace(m *message.Message, what string) {
	by, name := m.Sender(), m.Topic()
	if traces := e.Host.Traces.Select(name, by); traces.Any() {
		traces.Add(object.TraceRule, by, name, e.Host.Payload(m), fmt.Sprintf("rule %q: %s", e.Plan.Name, what))
	}
}

// OpenSource implements end.End.
func (e *End) OpenSource(context.Context, *end.Inbox) (end.Source, error) {
	return nil, errors.New("a rule can only be a target")
}

// OpenTarget implements end.End.
func (e *End) OpenTarget(_ context.Context, outcomes *end.Outcomes) (end.Target, error) {
	c, err := inproc.Connect(e.Hub, e.Access)
	if err != nil {
		return nil, err
	}
	return &target{End: e, client: c, outcomes: outcomes}, nil
}

// Close implements end.End, and end.Target.
func (e *End) Close() {
	for _, c := range e.callers {
		if c != nil {
			c.Close()
		}
	}
}

// Counts are the counts of a rule on this node. They are safe for concurrent use.
type Counts struct {
	matched, selected, failed atomic.Uint64
	// Dropped is client.RuleCounts.Dropped.
	Dropped atomic.Uint64
	actions []actionCounts
}

type actionCounts struct {
	name                       string
	succeeded, failed, retried atomic.Uint64
}

// NewCounts returns the counts for a rule.
func NewCounts(s *object.RuleSpec) *Counts {
	all := s.AllActions()
	c := &Counts{actions: make([]actionCounts, len(all))}
	for i, a := range all {
		if c.actions[i].name = a.Label(); a == s.ErrorAction {
			c.actions[i].name = cmp.Or(a.Name, "errorAction")
		}
	}
	return c
}

// Load returns the counts, apart from those that every link has.
func (c *Counts) Load() client.RuleCounts {
	out := client.RuleCounts{
		Matched: c.matched.Load(), Selected: c.selected.Load(), Failed: c.failed.Load(), Dropped: c.Dropped.Load(), Actions: []client.RuleActionCounts{},
	}
	for i := range c.actions {
		a := &c.actions[i]
		out.Actions = append(out.Actions, client.RuleActionCounts{Name: a.name, Succeeded: a.succeeded.Load(), Failed: a.failed.Load(), Retried: a.retried.Load()})
	}
	return out
}
