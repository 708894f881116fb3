package auth

import (
	"fmt"
	"slices"
	"strings"
)

// Notes tell an administrator who checks a credential what the login sources have seen in it. They belong to one goroutine, and are in no
// cache, session or log.
type Notes struct{ Lines []string }

// A line shows maxNotedValues values, and maxNotedRunes of each.
const (
	maxNotedValues = 20
	maxNotedRunes  = 200
)

// List adds a line with a heading and values, unless there are no values.
func (n *Notes) List(heading string, values []string) {
	if len(values) == 0 {
		return
	}
	var shown []string
	for _, value := range values[:min(len(values), maxNotedValues)] {
		text := fmt.Sprintf("%.*q", maxNotedRunes, value)
		if len([]rune(value)) > maxNotedRunes {
			text += "..."
		}
		shown = append(shown, text)
	}
	line := heading + ": " + strings.Join(shown, ", ")
	if more := len(values) - len(shown); more > 0 {
		line += fmt.Sprintf(" and %d more", more)
	}
	n.Lines = append(n.Lines, line)
}

func (n *Notes) add(format string, args ...any) {
	n.Lines = append(n.Lines, fmt.Sprintf(format, args...))
}

// noteAttributes notes the values that require and the grants are matched with.
func (s *LoginSource) noteAttributes(n *Notes, claims *Claims) {
	for _, name := range s.config.Attributes() {
		switch values := claims.valuesOf(name); {
		case len(values) > 0:
			n.List(fmt.Sprintf("source '%s' sees %s", s.Name(), name), values)
		case s.config.LDAP != nil && s.config.LDAP.GroupBase == "" && (name == "group" || name == "groupName"):
			n.add("source '%s' sees no %s: the user's entry has no readable memberOf, and ldap.groupBase is not set", s.Name(), name)
		default:
			n.add("source '%s' sees no %s", s.Name(), name)
		}
	}
}

// noteUnused notes the roles and the scopes that give nothing in a virtual host.
func (a *Authority) noteUnused(n *Notes, r *storedRights, host string) {
	var others []string
	for _, scope := range r.Scopes {
		if !scope.VirtualHost.matches(host) {
			others = append(others, strings.Join(scope.VirtualHost, "*"))
		}
	}
	n.List("ignored scopes, since they are for other vhosts", sortedSet(others))

	a.mu.RLock()
	defer a.mu.RUnlock()
	all := a.roles[host]
	exists := func(name string) bool { return all != nil && all.byName[name] != nil }
	n.List(fmt.Sprintf("granted roles that do not exist in vhost '%s'", host), slices.DeleteFunc(slices.Clone(r.Roles), exists))
}
