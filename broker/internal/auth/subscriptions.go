package auth

import (
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// AutoSubscriptions returns the subscriptions that topic policies give the peer when it connects, in the order of the
// policies; of several with one filter, the first. Placeholders in their filters are replaced by names; a filter whose
// placeholder has no name, or one with a wildcard in it, which would match too much, is left out.
func (a *Access) AutoSubscriptions() (out []object.AutoSubscription) {
	var seen map[string]bool
	for _, p := range a.policies() {
		if len(p.subscriptions) == 0 || !mayPass(p.subscribers, a.principal.name) {
			continue
		}
		if seen == nil {
			seen = make(map[string]bool)
		}
		for _, s := range p.subscriptions {
			filter, ok := fillIn(s.Filter, a.placeholders())
			if !ok || seen[filter] {
				continue
			}
			seen[filter] = true
			s.Filter = filter
			out = append(out, s)
		}
	}
	return out
}

// fillIn puts names in the place of placeholders.
func fillIn(filter string, n placeholders) (string, bool) {
	if !strings.Contains(filter, "%u") && !strings.Contains(filter, "%c") {
		return filter, true
	}
	wild := strings.Contains(filter, "%u") && strings.ContainsAny(n.user, "+#") || strings.Contains(filter, "%c") && strings.ContainsAny(n.client, "+#")
	if wild || lacks(filter, n) {
		return "", false
	}
	return strings.NewReplacer("%u", n.user, "%c", n.client).Replace(filter), true
}
