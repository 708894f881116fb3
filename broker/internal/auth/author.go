package auth

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
)

// AccessOfAuthor is AccessOf for the author of a route. Disabling a user changes no route, and a later user of the same name answers for
// the routes of the former, since permissions give it the same queues.
func (a *Authority) AccessOfAuthor(i Identity, host string) *Access {
	access := a.AccessOf(i, host, "")
	if p, _ := i.principal(); access == nil && p.kind == named {
		if successor, _ := a.find(p.name); successor != nil {
			access = a.AccessOf(successor.identity, host, "")
		}
	}
	if access != nil {
		access.principal.asEnabled = true
	}
	return access
}

// OthersMayRead reports whether a user other than an administrator may be able to read a queue that the peer may not read. It looks at all
// permissions of the virtual host.
func (a *Access) OthersMayRead(queue string) bool {
	au := a.authority
	bringsRights := func(s config.LoginSource) bool {
		return (s.Token != nil || s.HTTP != nil) && s.ServesVirtualHost(a.host)
	}
	if slices.ContainsFunc(au.config().Auth.Sources, bringsRights) || au.config().Auth.Anonymous == "always" {
		return true
	}
	au.mu.RLock()
	defer au.mu.RUnlock()
	if all := au.roles[a.host]; all != nil && slices.ContainsFunc(all.list, func(r *role) bool { return r.read(queue) }) {
		return true
	}
	for key, p := range au.permissions {
		if u := au.users[key.user]; key.host == a.host && u != nil && !slices.Contains(u.tags, catalog.TagAdministrator) && p.read(queue) {
			return true
		}
	}
	return false
}
