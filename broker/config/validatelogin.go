package config

import (
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

var sourceName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// validateLoginSources returns the errors in auth.sources.
func (c Config) validateLoginSources() (all []error) {
	for i, s := range c.Auth.Sources {
		var errs problems
		before := c.Auth.Sources[:i]
		errs.addIf(!sourceName.MatchString(s.Name), "name: must have 1 to 63 small letters, digits and inner hyphens")
		errs.addIf(slices.ContainsFunc(before, func(o LoginSource) bool { return o.Name == s.Name }), "name: an earlier source has the same name")
		errs.addIf(s.Internal != nil && slices.ContainsFunc(before, func(o LoginSource) bool { return o.Internal != nil }), "internal: an earlier source is internal too")
		for _, name := range s.Listeners {
			errs.addIf(!slices.Contains(Schemes, name) && !slices.Contains(c.Listeners, name), "listeners: %q is neither a scheme such as mqtts nor one of %v", name, c.Listeners)
		}
		s.validate(&errs)
		for _, err := range errs {
			all = append(all, fmt.Errorf("auth.sources[%d].%w", i, err))
		}
	}
	return all
}

// Check returns the errors in a source's settings, except in its name and its listeners, which depend on the rest of the configuration.
func (s *LoginSource) Check() []error {
	var errs problems
	s.validate(&errs)
	return errs
}

func (s *LoginSource) validate(errs *problems) {
	errs.addIf(s.Kind() == "", "token: a source needs exactly one of token, ldap, http, certificate, internal and anonymous; write internal: {} for a kind without settings")
	errs.addIf(slices.Contains(s.VirtualHosts, ""), "virtualHosts: a name is empty")
	within(errs, "maxLoginSeconds", s.MaxLoginSeconds, 0, 366*86400)
	within(errs, "cacheSeconds", s.CacheSeconds, 0, 86400)
	within(errs, "timeoutMillis", s.TimeoutMillis, 0, 60_000)
	if s.OutageSeconds != nil {
		within(errs, "outageSeconds", *s.OutageSeconds, 0, 7*86400)
		errs.addIf(s.Token == nil && s.HTTP == nil, "outageSeconds: it is for the kinds token and http, since other sources are asked only at a login: remove it")
	}
	errs.addIf(s.Token == nil && s.LDAP == nil && s.HTTP == nil && (s.CacheSeconds != 0 || s.TimeoutMillis != 0), "cacheSeconds: it and timeoutMillis are for sources that ask a server")
	errs.addIf(s.InternalUsers && len(s.Grants) > 0, "grants: with internalUsers, users have the roles and tags that the broker has for them")
	errs.addIf(s.RoleUsersPrefix != "" && (s.InternalUsers || s.Internal != nil || s.Anonymous != nil), "roleUsersPrefix: roles name the broker's own users without it")
	errs.addIf(strings.Contains(s.RoleUsersPrefix, "*"), "roleUsersPrefix: must be plain text, without *")
	errs.addIf(s.SharedNames && !s.hasUsers(), "sharedNames: is for a source with users of its own")
	s.validateGrants(errs)

	switch {
	case s.Token != nil:
		s.Token.validate(errs)
	case s.LDAP != nil:
		s.LDAP.validate(errs)
		s.validateAttributes(errs, "dn", "group", "groupName")
	case s.HTTP != nil:
		s.validateHTTP(errs)
	case s.Certificate != nil:
		if name := s.Certificate.Name; name != "" && name != "subject" && !slices.Contains(object.CertificateAttributes, name) {
			errs.add("certificate.name: %q is not subject or one of %v", name, object.CertificateAttributes)
		}
		s.validateAttributes(errs, append([]string{"subject", "issuer"}, object.CertificateAttributes...)...)
	default:
		errs.addIf(len(s.Require)+len(s.Grants) > 0 || s.UserPrefix != "" || s.InternalUsers || s.MaxLoginSeconds != 0,
			"grants: internal and anonymous take no require, grants, userPrefix, internalUsers or maxLoginSeconds")
		errs.addIf(s.Internal != nil && len(s.VirtualHosts) > 0, "virtualHosts: permissions and roles decide where internal users may go")
	}
}

func (s *LoginSource) validateGrants(errs *problems) {
	for i, g := range s.Grants {
		errs.addIf(len(g.Roles)+len(g.Tags) == 0, "grants[%d]: has neither roles nor tags", i)
		for _, tag := range g.Tags {
			switch {
			case !slices.Contains(object.Tags, tag):
				errs.add("grants[%d].tags: %q is not one of %v", i, tag, object.Tags)
			case len(s.VirtualHosts) > 0 && !object.IsTagOfVirtualHosts(tag):
				errs.add("grants[%d].tags: %s applies to all virtual hosts, so a source with virtualHosts cannot give it", i, tag)
			}
		}
	}
}

// validateAttributes checks that patterns name only the attributes that a source has.
func (s *LoginSource) validateAttributes(errs *problems, known ...string) {
	known = append([]string{"user"}, known...)
	check := func(key string, m Match) {
		for _, name := range slices.Sorted(maps.Keys(m)) {
			errs.oneOf(key, name, known...)
		}
	}
	check("require", s.Require)
	for i, g := range s.Grants {
		check(fmt.Sprintf("grants[%d].match", i), g.Match)
	}
}

func (t *TokenSource) validate(errs *problems) {
	checkURL := func(key, raw string) {
		switch u, err := url.Parse(raw); {
		case err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http":
			errs.add("token.%s: %q is no URL such as https://login.example.org", key, raw)
		case u.Scheme == "http" && !t.AllowHTTP:
			errs.add("token.%s: keys from %q could be forged on their way: use https, or set token.allowHTTP", key, raw)
		}
	}
	switch {
	case t.KeysURL != "" && t.DiscoveryURL != "":
		errs.add("token.keysURL: set it or discoveryURL, not both")
	case t.KeysURL != "":
		checkURL("keysURL", t.KeysURL)
	case t.DiscoveryURL != "":
		checkURL("discoveryURL", t.DiscoveryURL)
	case len(t.Keys) > 0:
	case t.Issuer != "":
		checkURL("issuer", t.Issuer)
	default:
		errs.add("token.issuer: the keys must come from issuer, discoveryURL, keysURL or keys")
	}
	for i, k := range t.Keys {
		errs.addIf((k.File == "") == (k.SecretFile == ""), "token.keys[%d]: needs either file or secretFile", i)
	}
	for _, name := range t.Algorithms {
		errs.oneOf("token.algorithms", name, TokenAlgorithms...)
	}
	errs.addIf(len(t.Audiences) == 0 && !t.AnyAudience,
		"token.audiences: must name this broker as the claim aud does, or tokens for other services would be valid here; token.anyAudience accepts those")
	errs.addIf(slices.Contains(t.Audiences, ""), "token.audiences: a name is empty")
	errs.addIf(len(t.Audiences) == 0 && t.ScopePrefix == nil && len(t.ScopeClaims)+len(t.ScopeAliases) > 0,
		"token.scopePrefix: scopes are read only with it or with audiences")
	t.TLS.validate("token.tls", errs)
}

func (l *LDAPSource) validate(errs *problems) {
	errs.addIf(len(l.Servers) == 0, "ldap.servers: at least one is needed, such as ldaps://ldap.example.org")
	for _, raw := range l.Servers {
		switch u, err := url.Parse(raw); {
		case err != nil || u.Hostname() == "" || u.Scheme != "ldap" && u.Scheme != "ldaps" || strings.Trim(u.Path, "/") != "" || u.User != nil:
			errs.add("ldap.servers: %q is not ldaps://HOST, ldap://HOST, or one of them with a port", raw)
		case u.Scheme == "ldap" && !l.StartsTLS(u) && l.TLS != ClientTLS{}:
			errs.add("ldap.tls: %q would not use it: write ldaps, or remove ldap.startTLS", raw)
		}
	}
	errs.addIf((l.BindDN == "") != (l.BindPasswordFile+l.BindPassword == ""), "ldap.bindDN: it and bindPasswordFile belong together")
	errs.addIf(l.UserDN == "" && l.UserBase == "", "ldap.userBase: set it to search for users, or userDN to bind without a search")
	errs.addIf(l.UserDN != "" && !strings.Contains(l.UserDN, "%u"), "ldap.userDN: must have %%u, which stands for the user's name")
	errs.addIf(l.UserFilter != "" && !strings.Contains(l.UserFilter, "%u"), "ldap.userFilter: must have %%u, which stands for the user's name")
	errs.addIf(l.UserFilter != "" && l.UserBase == "", "ldap.userFilter: needs ldap.userBase")
	errs.addIf(l.GroupBase == "" && (l.GroupFilter != "" || l.NestedGroups), "ldap.groupBase: groupFilter and nestedGroups need it")
	errs.addIf(l.GroupFilter != "" && !strings.Contains(l.GroupFilter, "%d") && !strings.Contains(l.GroupFilter, "%u"),
		"ldap.groupFilter: must have %%d for the member's DN, or %%u for the user's name")
	l.TLS.validate("ldap.tls", errs)
}

func (t ClientTLS) validate(key string, errs *problems) {
	errs.addIf((t.CertFile == "") != (t.KeyFile == ""), "%s: certFile and keyFile belong together", key)
}
