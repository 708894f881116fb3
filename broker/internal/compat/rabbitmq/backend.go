package rabbitmq

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// A backend converts the settings of one member of a chain.
type backend struct {
	*importer
	member
	earlier   []member // in its chain
	obstacles []string // why the member cannot be converted, each with a remedy
	providers []string // the sections of the providers of tokens that are in use
}

func (b *backend) obstruct(format string, args ...any) {
	b.obstacles = append(b.obstacles, fmt.Sprintf(format, args...))
}

// hasRights reports whether the backend that identifies a client also decides about its rights.
func (m member) hasRights() bool { return m.authn == m.authz }

// hasForeignRights reports whether the rights come from a second backend that is not internal. No login source can do that.
func (m member) hasForeignRights() bool { return !m.hasRights() && m.authz != backendInternal }

// quotedValue matches a value in an error of package config.
var quotedValue = regexp.MustCompile(`"(\\.|[^"\\])*"`)

// sources returns the member's login sources. They must not be used if there are obstacles.
func (b *backend) sources() (sources []config.LoginSource) {
	convert := map[string]func() []config.LoginSource{backendOAuth2: b.oauth2, backendHTTP: b.http, backendLDAP: b.ldap}[b.authn]
	switch plugin := "rabbitmq_auth_backend_" + b.authn; {
	case b.hasForeignRights():
		b.obstruct("rights come from the backend that identifies a client, or from internal: name one of these as authz")
		return nil
	case slices.ContainsFunc(b.earlier, func(m member) bool { return m.authn == b.authn && m.hasForeignRights() }):
		b.obstruct("an earlier entry gives the same users the rights of another backend: change or remove that entry")
		return nil
	case convert == nil:
		b.obstruct("the backend has no counterpart: use internal, oauth2, http or ldap")
		return nil
	case !b.enabled(plugin):
		b.obstruct("%s lacks the plug-in %s: add it", b.listed, plugin)
		return nil
	}
	sources = convert()
	if b.checkRest("auth_" + b.authn); len(b.obstacles) > 0 {
		return nil
	}
	for n := range sources {
		s := &sources[n]
		s.Name, s.InternalUsers = b.authn, !b.hasRights()
		for _, err := range s.Check() {
			b.obstruct("as an entry of auth.sources, %s", quotedValue.ReplaceAllString(err.Error(), "the value"))
		}
	}
	return sources
}

// backendTuning adds to tuning: it matches further keys of backends that have no effect on access.
var backendTuning = regexp.MustCompile(`[._](log|pool_size|depth|fail_if_no_peer_cert|hostname_verification|versions\.\w+|endpoint)$`)

// checkRest reports the settings of a backend that its conversion has not taken. They stay untaken if they may restrict access, so that
// they obstruct each member with that backend.
func (b *backend) checkRest(section string) {
	for _, s := range b.settings {
		switch {
		case s.taken || !s.within(section):
		case tuning.MatchString(s.key) || backendTuning.MatchString(s.key) || strings.HasSuffix(s.key, ".crl_check") && s.value == "false":
			s.taken = true
			b.out.Skip(s, "the setting has no counterpart")
		default:
			b.obstruct("%v has no counterpart: correct its name, or remove it", s)
		}
	}
}

// cacheSeconds returns how long the answers of a server are used. Without the cache RabbitMQ asks each time, and a second comes nearest.
func (b *backend) cacheSeconds() int {
	const defaultMillis, maxMillis = 15_000, 86_400_000
	switch {
	case b.cached:
	case b.authz == backendHTTP: // RabbitMQ's channels keep their answers, so the service does not expect a question for each message
		return defaultMillis / 1000
	default:
		return 1
	}
	return max(b.millis("auth_cache.cache_ttl", defaultMillis, maxMillis)/1000, 1)
}

// maxTimeoutMillis is the longest timeout of a login source.
const maxTimeoutMillis = 60_000

// millis returns the value of a key or its default, up to a limit.
func (b *backend) millis(key string, otherwise, limit int) int {
	if s := b.settings.take(key); s != nil {
		return int(min(b.number(s), int64(limit)))
	}
	return otherwise
}

// clientTLS converts the options for a server, which are below the first of some keys that has them.
func (b *backend) clientTLS(sections ...string) config.ClientTLS {
	option := func(names ...string) (found *setting) {
		for _, section := range sections {
			for _, name := range names {
				found = cmp.Or(found, b.settings.take(section+"."+name))
			}
		}
		return found
	}
	b.settings.take(sections...) // an empty list
	if s := option("verify", "peer_verification"); s.text() == "verify_none" {
		b.out.Translate(s, "the server's certificate and name are always verified: name its authority as cacertfile")
	}
	t := config.ClientTLS{CAFile: option("cacertfile").text(), CertFile: option("certfile").text()}
	t.KeyFile = cmp.Or(option("keyfile").text(), t.CertFile)
	if name := option("sni", "server_name_indication").text(); !slices.Contains([]string{none, "disable"}, name) {
		t.ServerName = name
	}
	return t
}
