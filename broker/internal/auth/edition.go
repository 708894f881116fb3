package auth

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// An edition is a version of what a login source grants. The broker does not keep a user's attributes, so it cannot apply changed grants
// to a login. It ends the logins that a change may concern, and the next login gets the new rights.
type edition struct {
	successor atomic.Pointer[succession] // nil while the edition is in force
}

// A succession is a change of a source's settings that takes something away.
type succession struct {
	next        *edition
	all         bool     // it concerns every login
	roles, tags []string // that the removed or changed grants have given
}

// succeed makes the source continue the editions of its former version.
func (s *LoginSource) succeed(former *LoginSource) {
	was, is := &former.config, &s.config
	change := &succession{next: s.edition}
	change.all = !maps.Equal(was.Require, is.Require) || was.InternalUsers != is.InternalUsers || was.RoleUsersPrefix != is.RoleUsersPrefix
	for _, g := range was.Grants {
		roles, tags := grantedBy(is.Grants, g.Match)
		change.roles = append(change.roles, without(g.Roles, roles)...)
		change.tags = append(change.tags, without(g.Tags, tags)...)
	}
	if !change.all && len(change.roles)+len(change.tags) == 0 {
		s.edition = former.edition
		return
	}
	former.edition.successor.Store(change)
}

// grantedBy returns what grants certainly give to a user that has a match.
func grantedBy(grants []config.Grant, m config.Match) (roles, tags []string) {
	for _, g := range grants {
		if len(g.Match) == 0 || maps.Equal(g.Match, m) {
			roles, tags = append(roles, g.Roles...), append(tags, g.Tags...)
		}
	}
	return roles, tags
}

func without(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}

// isSuperseded reports whether the login's source may no longer give it its rights. The login may be nil.
func (l *login) isSuperseded() bool {
	if l == nil {
		return false
	}
	t := l.terms.Load()
	for e := t.grants; e != nil; {
		change := e.successor.Load()
		switch {
		case change == nil:
			return false
		case change.all, t.rights != nil && (overlap(t.rights.Roles, change.roles) || overlap(t.rights.Tags, change.tags)):
			return true
		}
		e = change.next
	}
	return false
}

func overlap(some, others []string) bool {
	return slices.ContainsFunc(some, func(name string) bool { return slices.Contains(others, name) })
}
