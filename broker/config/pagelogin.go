package config

import (
	"reflect"
	"slices"
	"strings"
)

// PageLogin lets the web page log in at an identity provider, by OAuth 2's authorisation code with PKCE.
type PageLogin struct {
	// Source is the login source of the kind token at whose issuer the web page logs in. Empty offers only passwords.
	Source string `json:"source,omitempty"`
	// ClientID is the web page's client at that issuer.
	ClientID string `json:"clientID,omitempty"`
	// ClientSecretFile has the secret of that client, unless it is a public client.
	ClientSecretFile string `json:"clientSecretFile,omitempty"`
	// Scopes are the scopes that the web page asks for. An empty list means openid.
	Scopes []string `json:"scopes,omitempty"`
	// Audience is the parameter audience of that request, which some issuers need.
	Audience string `json:"audience,omitempty"`
	// IDToken logs in with the ID token instead of the access token.
	IDToken bool `json:"idToken,omitempty"`
}

func (c Config) validatePageLogin(errs *problems) {
	p := c.Auth.PageLogin
	if reflect.ValueOf(p).IsZero() {
		return
	}
	s := c.Auth.Source(p.Source)
	if s == nil || s.Token == nil {
		errs.add("auth.pageLogin.source: %q is no entry of auth.sources with the key token", p.Source)
		return
	}
	t := s.Token
	errs.addIf(p.ClientID == "", "auth.pageLogin.clientID: must name the web page's client at the issuer")
	errs.addIf(t.DiscoveryURL == "" && (t.Issuer == "" || len(t.Keys) > 0 && t.KeysURL == ""), "auth.pageLogin.source: needs token.discoveryURL, or token.issuer without token.keys")
	errs.addIf(len(s.Listeners) > 0 && !slices.ContainsFunc(s.Listeners, func(l string) bool { return strings.HasPrefix(l, "http") }),
		"auth.pageLogin.source: needs http or https among its listeners")
	errs.addIf(p.IDToken && len(p.Scopes) > 0 && !slices.Contains(p.Scopes, "openid"), "auth.pageLogin.idToken: needs openid among the scopes")
	errs.addIf(p.IDToken && !t.AnyAudience && !slices.Contains(t.Audiences, p.ClientID), "auth.pageLogin.idToken: needs clientID among the source's token.audiences")
}
