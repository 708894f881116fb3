package activemq

import (
	"cmp"
	"slices"
	"strings"
)

// A securitySetting has the roles for each type of permission at some addresses.
type securitySetting struct {
	pattern
	generality int
	queue      string // of a match ADDRESS::QUEUE
	roles      map[string][]string
}

// allows reports whether the roles together have all the types of permission.
func (s securitySetting) allows(roles []string, types ...string) bool {
	return !slices.ContainsFunc(types, func(t string) bool {
		return !slices.ContainsFunc(s.roles[t], func(role string) bool { return slices.Contains(roles, role) })
	})
}

// harmlessPlugin reports whether a plug-in of Artemis is known to restrict no client.
func harmlessPlugin(class string) bool {
	return strings.HasSuffix(class, ".LoggingActiveMQServerPlugin") || strings.HasSuffix(class, ".NotificationActiveMQServerPlugin")
}

// access converts users and security settings.
func (a *artemis) access() error {
	for _, e := range slices.Concat(a.core.all("broker-plugins", "broker-plugin"), a.core.all("remoting-incoming-interceptors", "*")) {
		if harmlessPlugin(e.get("class-name")) {
			a.drop(e, "there are no plug-ins: see the audit log and the traces")
		} else {
			a.lock(e, "it is Java code")
		}
	}
	if _, err := locate(a.path, "broker.properties"); err == nil {
		a.lock("broker.properties", "the file is not read")
	}
	if e := a.core.child("security-enabled"); e != nil && e.text == "false" {
		for _, unused := range a.core.all("security-settings") {
			a.drop(unused, "security is disabled, so they have no effect: enable it, and import again")
		}
		return a.open(e)
	}
	domain, err := a.domain()
	if err == nil {
		err = a.jaas(a.name(), domain)
	}
	if err != nil {
		return err
	}
	settings := a.securitySettings()
	// One role cannot hold the exceptions of another, so each combination of Artemis' roles becomes one role.
	made := make(map[string][]string)
	roleOf := func(roles []string) []string {
		key := strings.Join(roles, ",")
		if _, exists := made[key]; !exists && !a.isLocked {
			made[key] = a.role(roles, a.rightsOf(settings, roles))
		}
		return made[key]
	}
	for _, s := range settings { // also for the users that are added later
		for _, role := range slices.Concat(s.roles["send"], s.roles["consume"]) {
			roleOf([]string{role})
		}
	}
	return a.grant(roleOf)
}

// domain returns the domain of JAAS that bootstrap.xml names.
func (a *artemis) domain() (string, error) {
	const defaultDomain = "activemq"
	path, err := locate(a.path, "bootstrap.xml")
	if err != nil {
		return defaultDomain, nil
	}
	root, err := readXML(path)
	if err != nil {
		return "", err
	}
	a.expandAll(root)
	for _, e := range root.all("security-manager") {
		a.lock(e, "it is Java code")
	}
	domain := cmp.Or(root.child("jaas-security").get("domain"), defaultDomain)
	root.child("server").readAll()
	a.reportUnread(root)
	return domain, nil
}

func (a *artemis) securitySettings() (settings []securitySetting) {
	for _, e := range a.core.all("security-settings", "security-setting-plugin") {
		a.lock(e, "it is Java code")
	}
	for _, e := range a.core.all("security-settings", "security-setting") {
		match, queue, _ := strings.Cut(e.get("match"), "::")
		if a.isVersion1 && strings.HasPrefix(match, "jms.") {
			a.lock(e, "names here lack the prefixes jms.queue. and jms.topic. of Artemis 1")
			continue
		}
		p, isExact := a.pattern(match)
		s := securitySetting{p, a.generality(match), queue, make(map[string][]string)}
		if q, _ := parsePattern(queue, a.one, a.rest); queue != "" && (!q.isLiteral() || !p.isLiteral()) {
			s.queue, s.generality, isExact = "", 0, false
		}
		if !isExact {
			settings = append(settings, s)
			a.drop(e, "the match has no counterpart, so no one gets rights for %s: write wildcards as whole words, and give placeholders values", p.key())
			continue
		}
		a.checkGrant(e, p, true, true)
		for _, permission := range e.all("permission") {
			t, roles := permission.get("type"), list(permission.get("roles"))
			if slices.ContainsFunc(roles, hasPlaceholder) {
				a.out.Skip(e, "a role gets no rights: %v", errPlaceholder)
			}
			s.roles[t] = append(s.roles[t], slices.DeleteFunc(roles, hasPlaceholder)...)
		}
		settings = append(settings, s)
		a.reportPartial(e, s)
	}
	return settings
}

// configuring are the types of permission that together amount to configure.
var configuring = []string{"createDurableQueue", "deleteDurableQueue", "createAddress"}

// subscribing are the types of permission that amount to subscribe: a subscription creates a queue, which may be durable.
var subscribing = []string{"consume", "createDurableQueue"}

// reportPartial reports the permissions that exist here only as a part of a wider right.
func (a *artemis) reportPartial(e *element, s securitySetting) {
	check := func(has string, needs []string, format string) {
		lacking := slices.DeleteFunc(slices.Clone(s.roles[has]), func(role string) bool { return s.allows([]string{role}, needs...) })
		if len(lacking) > 0 {
			a.out.Skip(e, format, strings.Join(lacking, ", "))
		}
	}
	check("browse", []string{"consume"}, "the right to browse includes consuming, so %s cannot browse: grant read if that is acceptable")
	check("createNonDurableQueue", []string{"createDurableQueue"}, "the right to subscribe to topics includes durable subscriptions, so %s cannot subscribe: grant subscribe if that is acceptable")
	check("createDurableQueue", configuring, "the right to create queues includes deleting them and creating addresses, so %s cannot create any: declare the queues, or grant configure")
	check("deleteDurableQueue", []string{"createDurableQueue"}, "the right to delete queues includes creating them, so %s cannot delete any: grant configure if that is acceptable")
	if len(s.roles["manage"])+len(s.roles["view"])+len(s.roles["edit"]) > 0 {
		a.out.Skip(e, "manage, view and edit grant nothing: give administrators the tag administrator or monitoring")
	}
}

// rightsOf returns the rights of a user with some roles. Only the most specific setting that matches an address applies. Of equally
// specific settings, a denial wins.
func (a *artemis) rightsOf(settings []securitySetting, roles []string) rights {
	ordered := func(allows func(securitySetting) bool) (rules []rule) {
		rank := func(s securitySetting) int {
			if allows(s) {
				return 2*s.generality + 1
			}
			return 2 * s.generality
		}
		for _, s := range slices.SortedStableFunc(slices.Values(settings), func(x, y securitySetting) int { return cmp.Compare(rank(x), rank(y)) }) {
			if s.queue == "" {
				rules = append(rules, rule{s.pattern, allows(s)})
			}
		}
		return rules
	}
	decide := func(rules []rule, address string) bool {
		n := slices.IndexFunc(rules, func(r rule) bool { return r.covers(literal(address)) })
		return n >= 0 && rules[n].allows
	}
	// Settings match a queue's address, and roles match its name. So rules for the declared queues come first.
	onQueues := func(types ...string) []rule {
		byAddress := ordered(func(s securitySetting) bool { return s.allows(roles, types...) })
		var own []rule
		for _, s := range settings {
			isDeclared := slices.Contains(a.queues, declaredQueue{s.key(), s.queue}) || s.queue == s.key()
			if allows := s.allows(roles, types...); s.queue != "" && !allows {
				own = slices.Insert(own, 0, rule{literal(s.queue), false})
				if a.forwards[s.key()] != nil { // the queue's messages pass through the queue of its address
					own = slices.Insert(own, 0, rule{s.pattern, false})
				}
			} else if s.queue != "" && isDeclared {
				own = append(own, rule{literal(s.queue), true})
			}
		}
		for _, q := range a.queues {
			if allows := decide(byAddress, q.address); allows != decide(byAddress, q.name) {
				own = append(own, rule{literal(q.name), allows})
			}
		}
		return append(own, byAddress...)
	}
	r := rights{configure: onQueues(configuring...), write: onQueues("send"), read: onQueues("consume")}
	r.publish = ordered(func(s securitySetting) bool { return s.allows(roles, "send") })
	r.subscribe = ordered(func(s securitySetting) bool { return s.allows(roles, subscribing...) })
	// The address of a temporary destination is a UUID.
	temporary := strings.TrimPrefix(a.core.get("temporary-queue-namespace")+".00000000-0000-0000-0000-000000000000", ".")
	r.replies = decide(r.publish, temporary)
	r.requests = decide(ordered(func(s securitySetting) bool { return s.allows(roles, "consume", "createNonDurableQueue") }), temporary)
	return r
}
