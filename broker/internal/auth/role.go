package auth

import (
	"cmp"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// role is an object.RoleSpec ready to be asked.
type role struct {
	expressions
	name     string
	priority int
	users    clientPatterns // of names
	rules    []roleRule
}

type roleRule struct {
	rule
	deny  bool
	exact string // the only topic or filter that it matches; empty for a rule that matches by its template
}

func newRole(o *object.Object) *role {
	s := catalog.Stored[object.RoleSpec](o)
	r := &role{name: o.Name, priority: s.Priority, users: newPatterns(s.Users), expressions: newExpressions(s.Configure, s.Write, s.Read)}
	for _, t := range s.Topics {
		r.rules = append(r.rules, roleRule{rule: rule{parseTemplate(t.Filter, true), t.Publish, t.Subscribe}, deny: t.Deny})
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

// roles are those of a virtual host. The list is immutable: a role that changes makes new roles.
type roles struct {
	list     []*role // in the order of compare
	exchange string  // of MQTT

	mu     sync.Mutex
	byUser map[string]*permission // guarded by mu; the combined permissions of users that were looked up
}

func (a *Authority) setRole(host string, c catalog.Change) {
	var list []*role
	if before := a.roles[host]; before != nil {
		list = before.list
	}
	list = changed(list, c, newRole)
	set(a.roles, host, &roles{list: list, exchange: a.config().MQTT.Exchange, byUser: make(map[string]*permission)}, len(list) > 0)
}

// grantedLocked returns the combined permission of a user's own one and its roles in a virtual host; nil if it has neither.
func (a *Authority) grantedLocked(host, user string) *permission {
	own := a.permissions[permissionKey{host, user}]
	if r := a.roles[host]; r != nil {
		return r.with(own, user)
	}
	return own
}

// with adds the roles that a user has to its own permission, which may be nil. The result is the same until one of them changes.
func (r *roles) with(own *permission, user string) *permission {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p, ok := r.byUser[user]; ok && (p == own || p != nil && p.own == own && len(p.roles) > 0) {
		return p
	}
	p := own
	if of := r.of(user); len(of) > 0 {
		p = combine(r.exchange, own, of)
	}
	r.byUser[user] = p
	return p
}

func (r *roles) of(user string) (out []*role) {
	for _, role := range r.list {
		if len(role.users) > 0 && role.users.admit(user) {
			out = append(out, role)
		}
	}
	return out
}

// forget drops the combined permission of a deleted user.
func (r *roles) forget(user string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byUser, user)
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
// those that the role opens.
func (a *Access) byRoles(p *permission, q *question, exchange, subject string) (verdict, *role) {
	n, mqtt := a.placeholders(), exchange == a.authority.config().MQTT.Exchange
	for _, role := range p.roles {
		for _, r := range role.rules {
			switch {
			case !q.asks(r.rule), r.exact != "" && r.exact != subject:
			case r.exact != "" && r.deny:
				return denies, role
			case r.exact != "" && mqtt:
				return allows, role
			case r.deny && !(r.filter.certificate && n.away) && q.touches(r.filter, subject, n):
				return denies, role
			case !r.deny && q.allows(r.rule, subject, n) && (mqtt || role.opens(q, exchange)):
				return allows, role
			}
		}
	}
	return silent, nil
}
