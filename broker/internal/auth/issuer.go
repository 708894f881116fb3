package auth

import (
	"context"
	"errors"
	"net/netip"
	"net/url"
	"time"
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

// AskIssuer calls a function that asks the issuer of a login source for a peer, within the source's timeout. Peers take turns as at a
// directory, and a refusal counts as a wrong password. The context bounds the waits: see ErrBusy.
func (a *Authority) AskIssuer(ctx context.Context, source string, peer netip.Addr, ask func(context.Context) error) error {
	s, from, asker := a.loginSource(source), Credentials{Peer: peer}, Source{Address: HostOf(peer)}
	if s == nil {
		return errSourceFailed
	}
	if _, err := a.throttle.await(ctx, from, a.config().Limits.AuthFailuresPerMin); err != nil {
		return err
	}
	leave := s.pageLogins.enter(ctx, asker)
	if leave == nil {
		return errBusy(ctx)
	}
	defer leave()
	err := s.inTime(ctx, ask)
	if errors.Is(err, ErrCredentials) {
		a.throttle.failed(from, nil, Proof{}, time.Now())
	}
	return err
}
