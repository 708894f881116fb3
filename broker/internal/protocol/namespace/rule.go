package namespace

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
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

func errExists(path string) error {
	return errcode.Wrapf(errcode.Precondition, ErrExists, "The messaging entity '%s' already exists.", path)
}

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
	r.Name, r.SQL, r.Action = cmp.Or(textIn(a, object.RuleName), r.Name), cmp.Or(textIn(a, object.FilterSQL), r.SQL), textIn(a, object.ActionSQL)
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

// Rule returns the rule of a subscription with a name in any case.
func (ns Namespace) Rule(subscription *Entity, name string) (Rule, error) {
	b, err := ns.bindingOf(subscription, name)
	return ruleOf(b.Arguments), err
}

func (ns Namespace) bindingOf(subscription *Entity, name string) (object.BindingSpec, error) {
	for _, b := range ns.bindings(subscription) {
		if strings.EqualFold(ruleOf(b.Arguments).Name, name) {
			spec := binding(subscription, b.Arguments)
			spec.RoutingKey = b.Key
			return spec, nil
		}
	}
	return object.BindingSpec{}, ErrNotFound(rulePath(subscription, name))
}

func binding(subscription *Entity, a object.Arguments) object.BindingSpec {
	return object.BindingSpec{Source: subscription.Topic, DestinationType: object.DestinationQueue, Destination: subscription.Name, Arguments: a}
}

func rulePath(subscription *Entity, name string) string { return subscription.Name + "/Rules/" + name }

// maxExpression is the length of the longest filter or action, in characters.
const maxExpression = 1024

// Check returns why a rule is invalid.
func (r *Rule) Check() error {
	isUnfit := func(c rune) bool { return unicode.IsControl(c) || strings.ContainsRune(`/\@?#*`, c) }
	switch {
	case strings.Trim(r.Name, ". ") == "" || utf8.RuneCountInString(r.Name) > maxShortName || strings.ContainsFunc(r.Name, isUnfit):
		return invalid(`the name of a rule must have 1 to %d characters, and none of / \ @ ? # *`, maxShortName)
	case r.Equals != nil && len(r.Equals) == 0:
		return invalid("a correlation filter needs at least one property")
	case r.Equals == nil && strings.TrimSpace(r.SQL) == "":
		return invalid("an SQL filter needs an expression")
	case max(utf8.RuneCountInString(r.SQL), utf8.RuneCountInString(r.Action)) > maxExpression:
		return invalid("an expression must not have more than %d characters", maxExpression)
	}
	if err := catalog.CheckTransient(object.KindBinding, "", r.arguments()); err != nil {
		return errcode.Wrapf(errcode.Invalid, err, "rule '%s': %v", r.Name, err)
	}
	return nil
}

// mayBind returns why the user may not change the rules of a subscription. It needs what any binding needs, which every key of the topic has.
func (ns Namespace) mayBind(subscription *Entity) error {
	if ns.own {
		return nil
	}
	return cmp.Or(ns.Access.Write(auth.OnQueue, subscription.Name), ns.Host.Exchanges.MayRead(ns.Access, hub.Binding{Source: subscription.Topic}))
}

func (ns Namespace) ruleCreation(subscription *Entity, r Rule) object.Change {
	return ns.creation(object.KindBinding, "", binding(subscription, r.arguments()))
}

// AddRule adds a rule to a subscription.
func (ns Namespace) AddRule(ctx context.Context, subscription *Entity, r Rule) error {
	if err := cmp.Or(ns.mayBind(subscription), r.Check()); err != nil {
		return err
	}
	return retry(ctx, func() error {
		if _, err := ns.bindingOf(subscription, r.Name); err == nil {
			return errExists(rulePath(subscription, r.Name))
		}
		if _, ok := ns.stored(object.KindExchange, subscription.Topic); !ok {
			return ErrNotFound(subscription.Topic)
		}
		if _, err := ns.storedEntity(subscription); err != nil {
			return err
		}
		return ns.edit(ctx, hub.Edit{Changes: []object.Change{ns.ruleCreation(subscription, r)}})
	})
}

// ReplaceRule replaces the rule with the name of another rule. Meanwhile the subscription misses no message that both select.
func (ns Namespace) ReplaceRule(ctx context.Context, subscription *Entity, r Rule) error {
	if err := cmp.Or(ns.mayBind(subscription), r.Check()); err != nil {
		return err
	}
	return retry(ctx, func() error {
		old, err := ns.bindingOf(subscription, r.Name)
		if r.Name = ruleOf(old.Arguments).Name; err != nil || binding(subscription, r.arguments()).Name() == old.Name() {
			return err
		}
		return ns.unbind(ctx, old, ns.ruleCreation(subscription, r))
	})
}

// RemoveRule removes a rule from a subscription.
func (ns Namespace) RemoveRule(ctx context.Context, subscription *Entity, name string) error {
	if err := ns.mayBind(subscription); err != nil {
		return err
	}
	return retry(ctx, func() error {
		b, err := ns.bindingOf(subscription, name)
		if err != nil {
			return err
		}
		return ns.unbind(ctx, b)
	})
}

// unbind deletes a binding together with some other changes.
func (ns Namespace) unbind(ctx context.Context, b object.BindingSpec, others ...object.Change) error {
	o, ok := ns.stored(object.KindBinding, b.Name())
	if _, durable := ns.stored(object.KindQueue, b.Destination); !durable {
		return errTransient(b.Destination)
	} else if !ok {
		return errcode.Wrap(errcode.Unavailable, "other clients change the same rule: try again", hub.ErrChanged)
	}
	if err := checkUnowned(o); err != nil {
		return err
	}
	return ns.edit(ctx, hub.Edit{Changes: append(others, deletion(o))})
}
