package rabbitmq

import (
	"cmp"
	"net"
	"net/url"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// bindPasswordFile stands for the password of a directory's account in a printed configuration.
const bindPasswordFile = "ldap-bind.password"

// ldapOption returns the value of a setting of the directory; empty if it is not set, or none.
func (b *backend) ldapOption(name string) string {
	if value := b.settings.take("auth_ldap." + name).text(); value != none {
		return value
	}
	return ""
}

// ldap converts the settings of rabbitmq_auth_backend_ldap.
func (b *backend) ldap() []config.LoginSource {
	l := new(config.LDAPSource)
	b.ldapServers(l)
	b.ldapUsers(l)
	b.ldapAccount(l)
	source := config.LoginSource{LDAP: l, CacheSeconds: b.cacheSeconds(), TimeoutMillis: b.millis("auth_ldap.timeout", 0, maxTimeoutMillis)}
	base := cmp.Or(b.ldapOption("group_lookup_base"), b.ldapOption("dn_lookup_base"))
	for _, name := range queryKeys {
		b.settings.take("auth_ldap." + name)
	}
	if b.hasRights() && len(b.obstacles) == 0 {
		source.Grants = b.ldapGrants(l, base)
	}
	if l.GroupBase != "" && l.UserBase == "" && l.UserDN != "%u" && !strings.Contains(l.UserDN, "=") {
		b.obstruct("a user's groups cannot be found: bind with a DN in auth_ldap.user_dn_pattern, or set dn_lookup_base and dn_lookup_attribute")
	}
	return []config.LoginSource{source}
}

func (b *backend) ldapServers(l *config.LDAPSource) {
	scheme, port := "ldap", cmp.Or(b.ldapOption("port"), "389") // RabbitMQ's default, also with TLS
	secure, options := b.truth(b.settings.take("auth_ldap.use_ssl"), false), b.clientTLS("auth_ldap.ssl_options")
	if secure {
		scheme = "ldaps"
	}
	if s := b.settings.take("auth_ldap.use_starttls"); s != nil && !secure {
		l.StartTLS = new(b.truth(s, true))
	}
	startsTLS := false
	for _, host := range b.settings.takeList("auth_ldap.servers").values() {
		server := &url.URL{Scheme: scheme, Host: net.JoinHostPort(host, port)}
		l.Servers, startsTLS = append(l.Servers, server.String()), startsTLS || l.StartsTLS(server)
	}
	if secure || startsTLS {
		l.TLS = options
	}
	if startsTLS && l.StartTLS == nil {
		b.out.Translate(b.at, "the directory is asked over StartTLS: to send passwords as plain text, set auth_ldap.use_starttls = false")
	}
	if len(l.Servers) == 0 {
		b.obstruct("the directory has no server: set auth_ldap.servers.1")
	}
}

var filterEscapes = strings.NewReplacer(`\`, `\5c`, `*`, `\2a`, `(`, `\28`, `)`, `\29`)

// ldapUsers converts how a user's entry is found. RabbitMQ searches for the filled user_dn_pattern, and by default it binds as the user
// before it searches.
func (b *backend) ldapUsers(l *config.LDAPSource) {
	pattern := func(name string) string {
		text := strings.ReplaceAll(b.ldapOption(name), "${username}", "%u")
		if strings.Contains(text, "${") {
			b.obstruct("auth_ldap.%s can only have the variable ${username}: let users log in without their domain", name)
		}
		return text
	}
	dn, bind := pattern("user_dn_pattern"), pattern("user_bind_pattern")
	attribute, base, searcher := b.ldapOption("dn_lookup_attribute"), b.ldapOption("dn_lookup_base"), b.ldapOption("dn_lookup_bind")
	if attribute == "" || base == "" {
		l.UserDN = cmp.Or(bind, dn, "%u")
		return
	}
	l.UserBase, l.UserFilter = base, "("+attribute+"="+filterEscapes.Replace(cmp.Or(dn, "%u"))+")"
	if searcher == "as_user" || !b.settings.has("auth_ldap.dn_lookup_bind") {
		l.UserDN = cmp.Or(bind, dn, "%u")
	}
}

// ldapAccount converts the account that searches. RabbitMQ has one for users and one for groups.
func (b *backend) ldapAccount(l *config.LDAPSource) {
	for _, key := range []string{"auth_ldap.dn_lookup_bind", "auth_ldap.other_bind"} {
		switch kind, dn, password := b.settings.take(key), b.settings.take(key+".user_dn"), b.settings.take(key+".password"); {
		case kind != nil || dn == nil && password == nil || dn.text() == l.BindDN && dn != nil:
		case dn == nil || password == nil || strings.HasPrefix(password.value, "encrypted:"):
			b.obstruct("%s needs user_dn and a password that is not encrypted", key)
		case l.BindDN != "":
			b.out.Translate(dn, "the account of dn_lookup_bind searches for groups too: let it read them")
		case b.Copied:
			l.BindDN, l.BindPasswordFile = dn.value, bindPasswordFile
			b.out.Translate(password, "a configuration has no passwords: write this one into the file %s", bindPasswordFile)
		default:
			l.BindDN, l.BindPassword = dn.value, password.value
		}
	}
}
