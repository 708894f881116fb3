// Package rule compiles the filter and the action in the arguments of a binding, and applies them to the Fields of a message
// (docs/messaging/filters.md). The catalogue checks rules, the router evaluates their filters, and publishers run their actions.
package rule

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Rule is a compiled filter with an action. It is immutable and safe for concurrent use.
type Rule struct {
	equalities []Equality
	jms, sql   *selector.Selector // nil if all messages match
	action     *selector.Action   // nil for none
	name       string
	never      bool
	invalid    bool
	size       int64
}

// An Equality is a value that a header or a property must have. The case of the name counts.
type Equality struct {
	Name  selector.Name
	Value selector.Value
}

const (
	// maxEntries bounds the tables of equalities and of parameters.
	maxEntries = 256
	// maxName bounds the name of a rule and of a property, in bytes. A header of AMQP 0-9-1 can have no longer name.
	maxName = 255
	// maxCost bounds one filter or action on one message, in the steps of package selector.
	maxCost = 1 << 20
)

// IsArgument reports whether an argument of a binding belongs to its rule.
func IsArgument(name string) bool {
	switch name {
	case object.FilterSelector, object.FilterSQL, object.FilterEquals, object.FilterParameters, object.ActionSQL, object.ActionParameters, object.RuleName:
		return true
	}
	return false
}

// Check returns why the rule in the arguments of a binding is invalid. The error names the argument, and wraps a *selector.Error
// if a text does not compile.
func Check(args object.Arguments) error {
	_, err := Compile(args)
	return err
}

// Compile returns the rule in the arguments of a binding. It is nil if all messages pass unchanged. With an error it returns a
// rule whose filter fails on every message, for a binding that exists already.
func Compile(args object.Arguments) (*Rule, error) {
	if len(args) == 0 {
		return nil, nil
	}
	var r Rule
	if err := cmp.Or(r.addSelector(args), r.addSQL(args), r.addEqualities(args), r.addAction(args), r.addName(args)); err != nil {
		return &Rule{invalid: true}, err
	}
	if r.never {
		return &Rule{never: true}, nil
	}
	if r.jms == nil && r.sql == nil && r.equalities == nil && r.action == nil {
		return nil, nil
	}
	return new(r), nil
}

func (r *Rule) addSelector(args object.Arguments) error {
	text, ok, err := args.Text(object.FilterSelector)
	if !ok || err != nil {
		return err
	}
	s, err := selector.Compile(text, selector.DefaultLimits)
	if err != nil {
		return inArgument(object.FilterSelector, err)
	}
	r.jms = r.keep(s)
	return nil
}

func (r *Rule) addSQL(args object.Arguments) error {
	text, parameters, err := source(args, object.FilterSQL, object.FilterParameters)
	if text == "" || err != nil {
		return err
	}
	s, err := selector.CompileSQL(text, parameters, selector.DefaultLimits)
	if err != nil {
		return inArgument(object.FilterSQL, err)
	}
	r.sql = r.keep(s)
	return nil
}

// keep returns a selector if it must be evaluated.
func (r *Rule) keep(s *selector.Selector) *selector.Selector {
	if r.never = r.never || s.Never(); s.Always() {
		return nil
	}
	r.size += int64(s.Size())
	return s
}

func (r *Rule) addEqualities(args object.Arguments) error {
	const equalityBytes = 64
	values, err := table(args, object.FilterEquals)
	for _, key := range slices.Sorted(maps.Keys(values)) {
		name, ok := selector.ScopedName(key)
		switch {
		case !ok:
			return inArgument(object.FilterEquals, fmt.Errorf("%.64q is neither user.NAME nor a system property such as sys.Label", key))
		case values[key].Kind() == selector.Absent:
			return inArgument(object.FilterEquals, fmt.Errorf("%.64q has no value, and would never match: leave it out", key))
		}
		r.equalities, r.size = append(r.equalities, Equality{name, values[key]}), r.size+2*equalityBytes
	}
	return err
}

func (r *Rule) addAction(args object.Arguments) error {
	text, parameters, err := source(args, object.ActionSQL, object.ActionParameters)
	if text == "" || err != nil {
		return err
	}
	if r.action, err = selector.CompileAction(text, parameters, reserved, selector.DefaultLimits); err != nil {
		return inArgument(object.ActionSQL, err)
	}
	if r.action != nil {
		r.size += int64(r.action.Size())
	}
	return nil
}

func (r *Rule) addName(args object.Arguments) (err error) {
	if r.name, _, err = args.Text(object.RuleName); len(r.name) > maxName || !utf8.ValidString(r.name) {
		return inArgument(object.RuleName, fmt.Errorf("it must be at most %d bytes of UTF-8", maxName))
	}
	return err
}

// source returns a text in the SQL grammar with its parameters, whose names may be given with or without their @.
func source(args object.Arguments, textName, parametersName string) (text string, parameters map[string]selector.Value, err error) {
	text, _, err = args.Text(textName)
	given, invalid := table(args, parametersName)
	if len(given) > 0 {
		parameters = make(map[string]selector.Value, len(given))
	}
	for name, v := range given {
		parameters[strings.TrimPrefix(name, "@")] = v
	}
	if len(parameters) < len(given) {
		invalid = inArgument(parametersName, errors.New("a name is there with and without @"))
	}
	return text, parameters, cmp.Or(err, invalid)
}

func inArgument(name string, err error) error { return fmt.Errorf("argument %q: %w", name, err) }

// Size returns an estimate of the memory that a rule needs beside its arguments, in bytes. The receiver may be nil.
func (r *Rule) Size() int64 {
	const ruleBytes = 96
	if r == nil {
		return 0
	}
	return ruleBytes + r.size
}

// Never reports whether the rule is known to match no message.
func (r *Rule) Never() bool { return r.never }

// Acts reports whether the rule has an action.
func (r *Rule) Acts() bool { return r.action != nil }

// Filters reports whether Matches needs the fields of a message.
func (r *Rule) Filters() bool { return r.jms != nil || r.sql != nil || r.equalities != nil }

// Equalities returns values that every matching message has. The caller must not change them.
func (r *Rule) Equalities() []Equality { return r.equalities }

// Matches reports whether a message passes all filters of the rule. A filter that fails does not match.
func (r *Rule) Matches(f *Fields) (matches, failed bool) {
	if !r.Filters() {
		return !r.never && !r.invalid, r.invalid
	}
	e := &f.evaluation
	e.Limit(maxCost)
	matches = !slices.ContainsFunc(r.equalities, f.lacks) &&
		(r.jms == nil || r.jms.Matches((*jmsView)(f), e)) &&
		(r.sql == nil || r.sql.Matches((*sqlView)(f), e))
	f.cost += e.Cost()
	return matches && !e.Failed(), e.Failed()
}
