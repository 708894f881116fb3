package auth

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// controlling is publishing by the rules that name the first level of the topic. No rule for all topics gives the right to manage users.
var controlling = question{
	asks: publishing.asks, touches: publishing.touches, opener: publishing.opener,
	within: func(t template, name string, n placeholders) bool {
		return t.levels[0].kind == literal && t.matches(name, n)
	},
}

// ManageSecurity returns an error unless the peer may send the commands of dynamic security.
func (a *Access) ManageSecurity() error {
	p := a.permission()
	switch {
	case p == nil || a.host != object.DefaultVirtualHost:
		return a.denied(verbPublish, topic.SecurityRequests, "dynamic security manages the default vhost")
	case slices.Contains(a.Tags(), catalog.TagAdministrator):
		return nil
	}
	if v, by := a.byRoles(p, &controlling, a.authority.config().MQTT.Exchange, "", topic.SecurityRequests); v != allows || by.name == credentialRole {
		return a.denied(verbPublish, topic.SecurityRequests, "that needs the tag administrator, or a role with a rule for $CONTROL")
	}
	return nil
}

// HasRightsOutside reports whether a user of a name has rights in another virtual host, or would have them if it existed.
func (a *Authority) HasRightsOutside(host, user string) bool {
	a.mu.RLock()
	defer a.mu.RUnlock()
	for other := range a.hosts {
		if r := a.roles[other]; other != host && (a.permissions[permissionKey{other, user}] != nil || r != nil && len(r.matching(user)) > 0) {
			return true
		}
	}
	return false
}
