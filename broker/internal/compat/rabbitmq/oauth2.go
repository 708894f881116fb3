package rabbitmq

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// oauthRoot has the settings of one resource server and one provider. Further resource servers inherit its settings.
const oauthRoot = "auth_oauth2"

// resourceServer matches a setting of a resource server, whose name may have dots. Its groups are the section and the name.
var resourceServer = regexp.MustCompile(`^(auth_oauth2\.resource_servers\.(.+?))\.(id$|oauth_provider_id$|scope_prefix$|additional_scopes_key$|` +
	`resource_server_type$|scope_aliases\.|preferred_username_claims\.)`)

// oauth2 converts the settings of rabbitmq_auth_backend_oauth2 to one source for each resource server.
func (b *backend) oauth2() (sources []config.LoginSource) {
	if id := b.settings.take(oauthRoot + ".resource_server_id"); id != nil {
		sources = append(sources, b.resourceServer(oauthRoot, id.value))
	}
	var seen []string
	for _, s := range b.settings {
		if m := resourceServer.FindStringSubmatch(s.key); m != nil && !slices.Contains(seen, m[1]) {
			seen = append(seen, m[1])
			sources = append(sources, b.resourceServer(m[1], cmp.Or(b.settings.take(m[1]+".id").text(), m[2])))
		}
	}
	switch s := b.settings.take(oauthRoot + ".verify_aud"); {
	case len(sources) == 0:
		b.settings.takeAll(oauthRoot)
		b.obstruct("tokens need an audience: set auth_oauth2.resource_server_id")
	case b.truth(s, true):
	case len(sources) == 1:
		sources[0].Token.AnyAudience = true
	default:
		b.out.Skip(s, "a token's audience chooses among the resource servers: put the id of one into the claim aud")
	}
	b.skipUnusedProviders()
	return sources
}

// resourceServer converts the settings in a section. The root's settings are the defaults.
func (b *backend) resourceServer(section, id string) config.LoginSource {
	inherited := func(name string) settings {
		root, own := b.settings.takeList(oauthRoot+"."+name), b.settings.takeList(section+"."+name)
		if len(own) > 0 {
			return own
		}
		return root
	}
	provider := oauthRoot
	if s := cmp.Or(b.settings.take(section+".oauth_provider_id"), b.settings.take(oauthRoot+".default_oauth_provider")); s != nil {
		provider += ".oauth_providers." + s.value
	}
	t := b.provider(provider)
	t.Audiences, t.IgnoreACL, t.TopicsNeedKeys = []string{id}, true, true
	// RabbitMQ calls a user "unknown" whose token has no preferred claim. A better name is harmless unless the rights follow from it.
	if t.UserClaims = inherited("preferred_username_claims").values(); len(t.UserClaims) == 0 || b.hasRights() {
		t.UserClaims = append(t.UserClaims, "sub", "client_id")
	}
	t.ScopeClaims = strings.Fields(strings.Join(inherited("additional_scopes_key").values(), " "))
	t.ScopeAliases = scopeAliases(inherited("scope_aliases"))
	for _, s := range inherited("scope_prefix") {
		t.ScopePrefix = &s.value
	}
	for _, s := range inherited("resource_server_type") {
		b.out.Skip(s, "the claim authorization_details grants nothing: give the rights as scopes")
	}
	return config.LoginSource{Token: t}
}

// scopeAliases reads the forms ALIAS = SCOPES, and N.alias with N.scope.
func scopeAliases(found settings) map[string][]string {
	aliases := make(map[string][]string)
	for _, s := range found {
		if entry, ok := strings.CutSuffix(s.key, ".alias"); ok {
			aliases[s.value] = strings.Fields(found.find(entry + ".scope").text())
		} else if _, alias, ok := strings.Cut(s.key, ".scope_aliases."); ok && !strings.HasSuffix(alias, ".scope") {
			aliases[alias] = strings.Fields(s.value)
		}
	}
	return aliases
}

// inlineKey matches the name of a signing key that advanced.config has as text.
var inlineKey = regexp.MustCompile(`\.(pem$|json$|map\.)`)

// provider converts the settings about keys in a section. RabbitMQ uses the issuer only to find them, and does not compare it with the
// claim iss, which often has another host name.
func (b *backend) provider(section string) *config.TokenSource {
	b.providers = append(b.providers, section)
	option := func(name string) string { return b.settings.take(section + "." + name).text() }
	t := &config.TokenSource{KeysURL: cmp.Or(option("jwks_uri"), option("jwks_url")), TLS: b.clientTLS(section+".https", section)}
	t.Algorithms = b.settings.takeList(section + ".algorithms").values()
	option("default_key") // a token without a key id is tried with each key

	path, query := cmp.Or(option("discovery_endpoint_path"), ".well-known/openid-configuration"), url.Values{}
	for _, s := range b.settings.takeAll(section + ".discovery_endpoint_params") {
		query.Set(strings.TrimPrefix(s.key, section+".discovery_endpoint_params."), s.value)
	}
	if issuer := option("issuer"); issuer != "" && t.KeysURL == "" {
		t.DiscoveryURL = strings.TrimSuffix(strings.TrimSuffix(issuer, "/")+"/"+strings.TrimPrefix(path, "/")+"?"+query.Encode(), "?")
	}
	for _, s := range b.settings.takeAll(section + ".signing_keys") {
		switch id, named := strings.CutPrefix(s.key, section+".signing_keys."); {
		case inlineKey.MatchString(id):
			b.out.Skip(s, "this key verifies no token: name a file with the public key as auth_oauth2.signing_keys.ID, or a shared secret as secretFile in auth.sources")
		case named:
			t.Keys = append(t.Keys, config.TokenKey{ID: strings.TrimSuffix(id, ".pem_file"), File: s.value})
		}
	}
	if t.KeysURL+t.DiscoveryURL == "" && len(t.Keys) == 0 {
		b.obstruct("tokens need keys: set issuer, jwks_uri or signing_keys for the provider of each resource server")
	}
	return t
}

// providerSetting matches a setting of a provider. Its group is the section.
var providerSetting = regexp.MustCompile(`^(auth_oauth2(?:\.oauth_providers\.[^.]+)?)\.(issuer|jwks_ur[il]|https|algorithms|default_key|discovery_\w+|signing_keys)\b`)

func (b *backend) skipUnusedProviders() {
	for _, s := range b.settings {
		if m := providerSetting.FindStringSubmatch(s.key); m != nil && !s.taken && !slices.Contains(b.providers, m[1]) {
			s.taken = true
			b.out.Skip(s, "no resource server has this provider")
		}
	}
}
