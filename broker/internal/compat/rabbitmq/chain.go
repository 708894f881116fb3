package rabbitmq

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// RabbitMQ's backends, by their short names.
const (
	backendInternal = "internal"
	backendOAuth2   = "oauth2"
	backendHTTP     = "http"
	backendLDAP     = "ldap"
	backendCache    = "cache"
)

// A member is an entry of auth_backends: one backend identifies a client, and the same or another backend has its rights.
type member struct {
	at           *setting
	authn, authz string
	cached       bool
}

// backends converts the chain of the clients, and the chain of the HTTP API if that has its own, to auth.sources.
func (i *importer) backends() {
	const forClients, forAPI = "auth_backends", "http_dispatch.auth_backends"
	api := []string{"http", "https"}
	var internal []string // the schemes at which internal users log in
	if i.settings.has(forAPI) {
		clients := []string{"amqp", "amqps", "mqtt", "mqtts", "ws", "wss", "stomp", "stomps", "stompws", "stompwss"}
		if i.chain(forClients, clients) {
			internal = clients
		}
		if i.chain(forAPI, api) {
			internal = slices.Concat(internal, api)
		}
		if len(internal) < len(clients)+len(api) {
			i.confineInternal(internal)
		}
	} else if !i.chain(forClients, nil) {
		i.confineInternal(nil)
	}
}

// confineInternal keeps the broker's own users to some schemes, which may be none.
func (i *importer) confineInternal(schemes []string) {
	if !slices.Contains(schemes, "http") {
		i.out.set("auth.defaultPasswords", config.DefaultPasswordsLoopback)
		i.out.Translate("auth_backends", "without the backend internal, the broker's own administrators can still use the admin API; "+
			"well-known passwords are accepted from loopback only")
	}
	if len(schemes) == 0 {
		schemes = []string{"metrics"} // which has no logins; an empty list would mean all
	}
	i.addSource(config.LoginSource{Name: backendInternal, Internal: &struct{}{}, Listeners: schemes})
}

// chain adds the sources of one chain, and reports whether it admits internal users. A member that cannot be converted admits no one,
// and a chain that has only such members is an error.
func (i *importer) chain(key string, schemes []string) (internal bool) {
	members := i.members(key)
	first := slices.IndexFunc(members, func(m member) bool { return m.authn == backendInternal })
	internal = len(members) == 0 || first >= 0 && members[first].hasRights()
	works := internal
	var lost []*backend
	for n, m := range members {
		if internal && m.authn == backendInternal {
			if !m.hasRights() {
				i.out.Skip(m.at, "the entry has no effect: an earlier entry admits the internal users")
			}
			continue
		}
		b := &backend{importer: i, member: m, earlier: members[:n]}
		sources := b.sources()
		if len(b.obstacles) > 0 {
			lost = append(lost, b)
			continue
		}
		works = true
		for _, s := range sources {
			s.Listeners = schemes
			i.addSource(s)
		}
		if internal && m.authz == backendInternal && m.authn != backendOAuth2 {
			i.out.Translate(m.at, "a user whom this backend refuses cannot log in with an internal password instead, except an administrator")
		}
	}
	for _, b := range lost {
		if why := strings.Join(b.obstacles, "; "); works {
			i.out.Skip(b.at, "the users of this backend cannot log in: %s", why)
		} else {
			i.refuse(b.at, "%s", why)
		}
	}
	return internal
}

// addSource adds a source to the chain, with a number behind a name that is taken.
func (i *importer) addSource(s config.LoginSource) {
	chain := config.Auth{Sources: i.out.sources}
	for n, name := 2, s.Name; chain.Source(s.Name) != nil; n++ {
		s.Name = fmt.Sprintf("%s-%d", name, n)
	}
	i.out.sources = append(i.out.sources, s)
}

// members returns the entries of a chain in their order, with the cached backend in place of the cache.
func (i *importer) members(key string) (out []member) {
	var seen []string
	for _, s := range i.settings.takeList(key) {
		entry := strings.TrimSuffix(strings.TrimSuffix(s.key, ".authn"), ".authz")
		if slices.Contains(seen, entry) {
			continue
		}
		seen = append(seen, entry)
		m := member{at: s}
		if m.authn, m.authz = i.backendNames(entry); m.authn == backendCache {
			m.authn, _ = i.backendNames("auth_cache.cached_backend")
			m.cached = true
		}
		if m.authz == backendCache {
			_, m.authz = i.backendNames("auth_cache.cached_backend")
		}
		out = append(out, m)
	}
	return out
}

// backendNames returns the two backends of an entry. As in RabbitMQ, either stands in for the other.
func (i *importer) backendNames(key string) (authn, authz string) {
	short := func(name string) string {
		if name = strings.TrimPrefix(name, "rabbit_auth_backend_"); name == "oauth" {
			return backendOAuth2
		}
		return name
	}
	authn, authz, _ = strings.Cut(i.settings.take(key).text(), ":") // a tuple
	authn, authz = cmp.Or(i.settings.take(key+".authn").text(), authn), cmp.Or(i.settings.take(key+".authz").text(), authz)
	return short(cmp.Or(authn, authz, backendInternal)), short(cmp.Or(authz, authn, backendInternal))
}
