package auth

import (
	"cmp"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// roles holds the roles of a virtual host. A change of a role replaces the whole value, which is used only under Authority.mu.
type roles struct {
	list      []*role          // in the order of compare
	withUsers []*role          // in the same order
	byName    map[string]*role // the next value takes it over
	exchange  string           // of MQTT

	version uint64 // grows with each change
	*combinations
}

// combinations are the combined permissions of the users that were looked up. They outlast a change of roles, so that the users whom it
// does not concern keep their Rules.
type combinations struct {
	mu     sync.Mutex
	byUser map[string]combination // guarded by mu
}

type combination struct {
	own, combined *permission
	version       uint64 // of the roles
}

func (a *Authority) setRole(host string, c catalog.Change) {
	before := a.roles[host]
	if before == nil {
		before = &roles{byName: make(map[string]*role), combinations: &combinations{byUser: make(map[string]combination)}}
	}
	var added *role
	if c.After != nil {
		added = newRole(c.After)
	}
	name, compiled, ofUsers := c.Object().Name, func(*object.Object) *role { return added }, c
	if added == nil || len(added.users) == 0 {
		ofUsers.After = nil
	}
	after := &roles{
		list: changed(before.list, c, compiled), withUsers: changed(before.withUsers, ofUsers, compiled), byName: before.byName,
		exchange: a.config().MQTT.Exchange, version: before.version + 1, combinations: before.combinations,
	}
	set(after.byName, name, added, added != nil)
	set(a.roles, host, after, len(after.list) > 0)
}

// grantedLocked returns the combined permission of a user's own permission and its roles in a virtual host; nil if it has neither.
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
	c := r.byUser[user]
	if c.version == r.version && c.own == own {
		return c.combined
	}
	switch of := r.resolve(cmp.Or(own, nothing).spec.Roles, r.matching(user)); {
	case len(of) == 0:
		c.combined = own
	case c.combined == nil || c.own != own || !slices.Equal(c.combined.roles, of):
		c.combined = combine(r.exchange, own, of)
	}
	r.byUser[user] = combination{own, c.combined, r.version}
	return c.combined
}

// matching returns the roles whose patterns match the name of a user.
func (r *roles) matching(user string) (out []*role) {
	for _, role := range r.withUsers {
		if role.users.admit(user) {
			out = append(out, role)
		}
	}
	return out
}

// resolve returns all roles of a user in the order of their evaluation. The priorities of the roles decide first. Among equals, the assigned
// roles come before the others, and the roles that they include follow, level by level. A role counts once, so cycles do no harm.
func (r *roles) resolve(assigned []object.RoleAssignment, others []*role) (all []*role) {
	seen := make(map[*role]bool)
	add := func(name string) {
		if role := r.byName[name]; role != nil && !seen[role] {
			all, seen[role] = append(all, role), true
		}
	}
	for _, a := range assigned {
		add(a.Name)
	}
	for _, role := range others {
		add(role.name)
	}
	for i := 0; i < len(all); i++ { // it grows
		for _, a := range all[i].includes {
			add(a.Name)
		}
	}
	slices.SortStableFunc(all, func(a, b *role) int { return cmp.Compare(b.priority, a.priority) })
	return all
}

// forget drops the combined permission of a deleted user.
func (r *roles) forget(user string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byUser, user)
}
