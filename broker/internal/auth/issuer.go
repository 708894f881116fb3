package auth

import (
	"context"
	"net/url"
)

// An Issuer is an Authenticator whose server gives tokens to the users of a browser. Package pagelogin calls it.
type Issuer interface {
	// Discover asks the server for its endpoints.
	Discover(ctx context.Context) (Endpoints, error)
	// RequestTokens posts a form to the token endpoint, with the secret of its client_id unless that is empty. The server's no is a Refusal.
	RequestTokens(ctx context.Context, at Endpoints, form url.Values, secret string) (accessToken, idToken string, err error)
}

// Endpoints are a part of an issuer's metadata. RFC 8414 §2
type Endpoints struct {
	Authorization string   `json:"authorization_endpoint"`
	Token         string   `json:"token_endpoint"`
	AuthMethods   []string `json:"token_endpoint_auth_methods_supported"`
}

// Issuer returns the issuer of a login source; nil if the source has none, or cannot be used.
func (a *Authority) Issuer(source string) Issuer {
	s := a.loginSource(source)
	if s == nil {
		return nil
	}
	i, _ := s.authenticator.(Issuer)
	return i
}
