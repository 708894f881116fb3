package rabbitmq

import (
	"cmp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
)

const (
	// pagePrefix begins the settings of the web page's login.
	pagePrefix = "management.oauth_"
	// clientSecretFile is where a converted configuration expects the secret of the web page's client.
	clientSecretFile = "page-client.secret"
)

// pageLogin converts the web page's login at an identity provider to auth.pageLogin. It follows backends, and changes no source: the
// page's settings must not change which tokens are valid.
func (i *importer) pageLogin() {
	if !i.enabled(pluginManagement) {
		return
	}
	option := func(name string) *setting { return i.settings.take(pagePrefix + name) }
	source := i.pageSource()
	if why := i.pageObstacle(source); why != "" {
		for _, s := range i.settings {
			if strings.HasPrefix(s.key, pagePrefix) {
				s.taken = true
				i.out.Skip(s, "the web page offers only passwords: %s", why)
			}
		}
		return
	}
	p := config.PageLogin{
		Source: source.Name, ClientID: option("client_id").text(), Audience: option("authorization_endpoint_params.audience").text(),
		Scopes: strings.Fields(cmp.Or(option("scopes").text(), "openid profile")),
	}
	if s := option("client_secret"); s.text() != "" {
		p.ClientSecretFile = clientSecretFile
		i.out.Translate(s, "a configuration has no secrets: write this one into the file %s", clientSecretFile)
	}
	discovery := source.Token.DiscoveryURL
	for _, s := range []*setting{option("provider_url"), option("metadata_url")} {
		if s != nil && s.value != discovery && !strings.HasPrefix(discovery, strings.TrimSuffix(s.value, "/")+"/.well-known/") {
			i.out.Skip(s, "the web page logs in at the issuer of its resource server")
		}
	}
	if s := option("disable_basic_auth"); i.truth(s, false) {
		i.out.Skip(s, "the web page always offers passwords too")
	}
	i.out.Translate(option("enabled"), "the redirect URI is the web page's own address: allow it for the client at the provider")
	i.out.set("auth.pageLogin", p)
}

// pageSource returns the admin API's source for auth_oauth2.resource_server_id, or else its only token source; nil if there is neither.
func (i *importer) pageSource() *config.LoginSource {
	sources := slices.DeleteFunc(slices.Clone(i.out.sources), func(s config.LoginSource) bool { return s.Token == nil || !s.ServesListener("http") })
	id := i.settings.find(oauthRoot + ".resource_server_id").text()
	for _, s := range sources {
		if len(sources) == 1 || slices.Contains(s.Token.Audiences, id) {
			return &s
		}
	}
	return nil
}

// pageObstacle returns why the web page cannot log in at a source's issuer; empty if it can.
func (i *importer) pageObstacle(source *config.LoginSource) string {
	switch {
	case !i.truth(i.settings.find(pagePrefix+"enabled"), false):
		return "management.oauth_enabled is not true"
	case i.settings.take(pagePrefix+"initiated_logon_type").text() == "idp_initiated":
		return "a login cannot begin at the provider; use sp_initiated"
	case source == nil:
		return "it needs the backend oauth2 with auth_oauth2.resource_server_id"
	case source.Token.DiscoveryURL == "":
		return "its resource server needs a provider with issuer and without jwks_uri"
	case i.settings.find(pagePrefix+"client_id").text() == "":
		return "set management.oauth_client_id"
	case i.settings.find(pagePrefix+"client_secret").text() != "" && !i.Copied:
		return "a client's secret must be in a file; use a public client, or convert the configuration with turnstone import rabbitmq"
	}
	return ""
}
