package namespace

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Rule selects the messages of a subscription, and may change them. Its tables have the forms of object.FilterEquals and
// object.FilterParameters.
type Rule struct {
	Name string

	Equals     map[string]any // a correlation filter; nil for a rule with SQL
	SQL        string
	Parameters map[string]any

	Action           string // empty for none
	ActionParameters map[string]any
}

// The expressions of the filters that select all messages, and none.
const (
	TrueFilter  = "1=1"
	FalseFilter = "1=0"
)

// DefaultRule is the name of the rule that a new subscription has.
const DefaultRule = "$Default"

// ErrExists is the cause of the error for an entity or a rule whose name is in use.
var ErrExists = errors.New("it exists")

func (r *Rule) arguments() object.Arguments {
	a := object.Arguments{object.RuleName: r.Name}
	if r.Equals != nil {
		a[object.FilterEquals] = r.Equals
	} else if a[object.FilterSQL] = r.SQL; len(r.Parameters) > 0 {
		a[object.FilterParameters] = r.Parameters
	}
	if r.Action != "" {
		a[object.ActionSQL] = r.Action
	}
	if r.Action != "" && len(r.ActionParameters) > 0 {
		a[object.ActionParameters] = r.ActionParameters
	}
	return a
}

// ruleOf returns the rule of a binding. One without a name is the default rule.
func ruleOf(a object.Arguments) Rule {
	r := Rule{Name: DefaultRule, SQL: TrueFilter}
	for name, to := range map[string]*string{object.RuleName: &r.Name, object.FilterSQL: &r.SQL, object.ActionSQL: &r.Action} {
		if text, ok, _ := a.Text(name); ok {
			*to = text
		}
	}
	r.Equals, _ = a[object.FilterEquals].(map[string]any)
	r.Parameters, _ = a[object.FilterParameters].(map[string]any)
	r.ActionParameters, _ = a[object.ActionParameters].(map[string]any)
	return r
}

func (ns Namespace) bindings(subscription *Entity) []hub.Binding {
	return slices.DeleteFunc(ns.Host.Exchanges.BindingsOf(subscription.Name), func(b hub.Binding) bool { return b.Source != subscription.Topic })
}

// Rules returns the rules of a subscription, sorted by name.
func (ns Namespace) Rules(subscription *Entity) (all []Rule) {
	for _, b := range ns.bindings(subscription) {
		all = append(all, ruleOf(b.Arguments))
	}
	slices.SortFunc(all, func(a, b Rule) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// AddRule adds a rule to a subscription.
func (ns Namespace) AddRule(ctx context.Context, subscription *Entity, r Rule) error {
	if slices.ContainsFunc(ns.Rules(subscription), func(o Rule) bool { return strings.EqualFold(o.Name, r.Name) }) {
		return errcode.Wrapf(errcode.Precondition, ErrExists, "The messaging entity '%s/Rules/%s' already exists.", subscription.Name, r.Name)
	}
	return ns.Host.Exchanges.Bind(ctx, ns.Access, hub.Binding{Source: subscription.Topic, Destination: subscription.Name, Arguments: r.arguments()})
}

// RemoveRule removes a rule from a subscription.
func (ns Namespace) RemoveRule(ctx context.Context, subscription *Entity, name string) error {
	for _, b := range ns.bindings(subscription) {
		if strings.EqualFold(ruleOf(b.Arguments).Name, name) {
			return ns.Host.Exchanges.Unbind(ctx, ns.Access, b)
		}
	}
	return ErrNotFound(subscription.Name + "/Rules/" + name)
}
