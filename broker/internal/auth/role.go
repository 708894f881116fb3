package auth

import (
	"cmp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// role is an object.RoleSpec ready to be asked.
type role struct {
	expressions
	name        string
	priority    int
	users       clientPatterns // of names
	rules       []roleRule
	includes    []object.RoleAssignment // in the order of their evaluation
	noWildcards bool
}

type roleRule struct {
	rule
	deny     bool
	modes    Modes  // in which it applies
	exact    string // the only topic or filter that it matches; empty for a rule that matches by its template
	verbatim bool   // it judges a subscription as a whole, with the prefix $share/GROUP/
}

func newRole(o *object.Object) *role {
	s := catalog.Stored[object.RoleSpec](o)
	r := &role{name: o.Name, priority: s.Priority, users: newPatterns(s.Users), expressions: newExpressions(s.Configure, s.Write, s.Read)}
	r.includes, r.noWildcards = slices.SortedFunc(slices.Values(s.Roles), object.RoleAssignment.Compare), s.NoWildcards
	slices.SortStableFunc(s.Topics, func(a, b object.RoleRule) int { return cmp.Compare(b.Priority, a.Priority) })
	var others []roleRule
	for _, t := range s.Topics {
		if t.Match == object.MatchExact {
			r.rules = append(r.rules, newRoleRule(t))
		} else {
			others = append(others, newRoleRule(t))
		}
	}
	r.rules = append(r.rules, others...)
	return r
}

func newRoleRule(t object.RoleRule) roleRule {
	r := roleRule{
		rule: rule{filter: parseTemplate(t.Filter, true), publish: t.Publish, subscribe: t.Subscribe, receive: t.Receive, unsubscribe: t.Unsubscribe},
		deny: t.Deny, verbatim: t.Match != "",
	}
	r.filter.covering = t.Match == object.MatchCovering
	if t.Match == object.MatchExact {
		r.exact = t.Filter
	}
	return r
}

// compare orders roles: the one whose rules are evaluated first comes first.
func (r *role) compare(o *role) int {
	return cmp.Or(cmp.Compare(o.priority, r.priority), cmp.Compare(r.name, o.name))
}

func (r *role) is(name string) bool { return r.name == name }

// permits reports whether some topic rule allows the action in question.
func (r *role) permits(q *question) bool {
	return slices.ContainsFunc(r.rules, func(r roleRule) bool { return !r.deny && q.asks(r.rule) })
}

// combine makes the permission of a user with roles. Topic rules open the exchange of MQTT, and nothing beside it.
func combine(exchange string, own *permission, of []*role) *permission {
	p := &permission{own: own, roles: of}
	oneOf := func(of []expression) expression {
		return func(name string) bool {
			return slices.ContainsFunc(of, func(e expression) bool { return e(name) })
		}
	}
	var configure, write, read []expression
	if own != nil {
		configure, write, read = []expression{own.configure}, []expression{own.write}, []expression{own.read}
	}
	mqtt := func(name string) bool { return name == exchange }
	for _, role := range of {
		configure, write, read = append(configure, role.configure), append(write, role.write), append(read, role.read)
		if role.permits(&publishing) {
			write = append(write, mqtt)
		}
		if role.permits(&subscribing) {
			read = append(read, mqtt)
		}
		p.certified = p.certified || slices.ContainsFunc(role.rules, func(r roleRule) bool { return r.filter.certificate })
		p.withholds = p.withholds || slices.ContainsFunc(role.rules, func(r roleRule) bool { return r.receive && r.deny })
	}
	p.configure, p.write, p.read = oneOf(configure), oneOf(write), oneOf(read)
	return p
}

// opens reports whether a role without topic rules opens an exchange, with all its topics.
func (p *permission) opens(q *question, exchange string) bool {
	return slices.ContainsFunc(p.roles, func(r *role) bool { return len(r.rules) == 0 && r.opens(q, exchange) })
}

func (r *role) opens(q *question, exchange string) bool {
	return q.opener(r.expressions)(resourceName(exchange))
}

// verdict is the decision of the roles' topic rules.
type verdict uint8

const (
	silent verdict = iota // none matches
	allows
	denies
)

// byRoles evaluates the topic rules of the roles in their order. The first that matches a topic decides. For a filter, a
// rule that allows all of it decides, and one that denies some of it. A role allows topics on the exchange of MQTT and on
// those that the role opens. An operation with several modes is allowed when the first rule for each mode allows it.
func (a *Access) byRoles(p *permission, q *question, exchange, share, subject string) (verdict, *role) {
	n, mqtt := a.placeholders(), exchange == a.authority.config().MQTT.Exchange
	open := a.modes.orAll() // no rule has allowed these yet
	for _, role := range p.roles {
		if role.noWildcards && q == &subscribing && n.hasWildcard(subject) {
			return denies, role
		}
		for _, r := range role.rules {
			subject := subject
			if r.verbatim {
				subject = share + subject
			}
			switch {
			case !q.asks(r.rule), r.modes.orAll()&open == 0, r.exact != "" && r.exact != subject:
			case r.exact != "" && r.deny:
				return denies, role
			case r.exact != "" && mqtt && (n.mqtt || q == &publishing || !strings.Contains(subject, "*")): // a wildcard in a binding
				open &^= r.modes.orAll()
			case r.deny && !(r.filter.certificate && n.away) && q.touches(r.filter, subject, n):
				return denies, role
			case !r.deny && q.allows(r.rule, subject, n) && (mqtt || role.opens(q, exchange)):
				open &^= r.modes.orAll()
			}
			if open == 0 {
				return allows, role
			}
		}
	}
	return silent, nil
}
