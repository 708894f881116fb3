package devicepolicy

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// A Condition compares a variable with some values, which may have variables too. The names of the fields are on disk.
type Condition struct {
	Variable string   `json:"variable"`
	Operator Operator `json:"operator"`
	Values   []string `json:"values,omitempty"`
	// Not has the condition hold if no value matches, instead of any.
	Not bool `json:"not,omitempty"`
	// IfAbsent is the result for a variable without a value.
	IfAbsent bool `json:"ifAbsent,omitempty"`
}

// An Operator is a way to compare.
type Operator string

// The operators.
const (
	Equals           Operator = "equals"
	EqualsIgnoreCase Operator = "equals-ignore-case"
	IsLike           Operator = "like"       // a pattern as in a resource
	InNetwork        Operator = "in-network" // such as 10.0.0.0/8, or one address
	Exists           Operator = "exists"     // has no values, and matches every value
)

var operators = []Operator{Equals, EqualsIgnoreCase, IsLike, InNetwork, Exists}

func (c Condition) check() error {
	if !slices.Contains(operators, c.Operator) {
		return fmt.Errorf("operator %q is none of %q", c.Operator, operators)
	}
	if (len(c.Values) == 0) != (c.Operator == Exists) {
		return fmt.Errorf("operator %q takes no values, and the others need some", Exists)
	}
	for _, v := range c.Values {
		if err := checkVariables(v); err != nil {
			return err
		}
		if c.Operator == InNetwork && !networkOf(v).IsValid() {
			return fmt.Errorf("%q is no network such as 10.0.0.0/8", v)
		}
	}
	return CheckVariable(c.Variable)
}

func networkOf(text string) netip.Prefix {
	if a, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(a, a.BitLen())
	}
	network, _ := netip.ParsePrefix(text) // invalid after an error
	return network
}

func (c Condition) holds(l *Login) bool {
	subject, _ := l.value(c.Variable)
	if subject == "" {
		return c.IfAbsent
	}
	matches := c.Operator == Exists || slices.ContainsFunc(c.Values, func(v string) bool { return c.matches(l, subject, v) })
	return matches != c.Not
}

func (c Condition) matches(l *Login, subject, value string) bool {
	switch c.Operator {
	case InNetwork:
		address, err := netip.ParseAddr(subject)
		return err == nil && networkOf(value).Contains(address)
	case IsLike:
		const allows = false // a value is only compared
		pattern, ok := l.bind(value, allows)
		return ok && compile(pattern).matches(subject, l.ClientID)
	}
	ok := true
	value = Expand(value, strings.Clone, func(name string) string {
		if IsEscape(name) {
			return name
		}
		text, _ := l.value(name)
		ok = ok && text != ""
		return text
	})
	return ok && (value == subject || c.Operator == EqualsIgnoreCase && strings.EqualFold(value, subject))
}
