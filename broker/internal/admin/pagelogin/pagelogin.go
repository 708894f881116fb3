// Package pagelogin gets a token for the user of the web page, by OAuth 2's authorisation code with PKCE (RFC 7636). Package httpapi calls
// it, and then treats the token like any other.
//
// The page keeps the state and the verifier of a login, so the broker holds nothing for a stranger. The broker redeems the code, so neither
// the token nor the client's secret reaches the browser.
package pagelogin

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// A Flow serves the logins of one broker. It is safe for concurrent use.
type Flow struct {
	Authority *auth.Authority
	Config    func() *config.Config

	discovered atomic.Pointer[provider]
}

// A provider is an issuer with its endpoints. It is immutable.
type provider struct {
	auth.Issuer
	endpoints auth.Endpoints
	until     time.Time
}

// Source returns the login source at which the page of a listener logs in; nil for none.
func (f *Flow) Source(listener string) *config.LoginSource {
	c := &f.Config().Auth
	if s := c.Source(c.PageLogin.Source); s != nil && s.ServesListener(listener) {
		return s
	}
	return nil
}

// Begin returns where the browser logs in. The issuer checks that redirectURI belongs to the client.
func (f *Flow) Begin(ctx context.Context, listener string, peer netip.Addr, redirectURI string) (out client.LoginRedirect, err error) {
	err = f.call(ctx, listener, peer, func(_ context.Context, p *provider, c config.PageLogin) error {
		target, err := url.Parse(p.endpoints.Authorization)
		if err != nil {
			return err
		}
		out.State, out.Verifier = rand.Text(), rand.Text()+rand.Text()
		challenge, query := sha256.Sum256([]byte(out.Verifier)), target.Query()
		for name, value := range map[string]string{
			"response_type": "code", "client_id": c.ClientID, "redirect_uri": redirectURI, "state": out.State,
			"scope": cmp.Or(strings.Join(c.Scopes, " "), "openid"), "audience": c.Audience,
			"code_challenge": base64.RawURLEncoding.EncodeToString(challenge[:]), "code_challenge_method": "S256",
		} {
			if value != "" {
				query.Set(name, value)
			}
		}
		target.RawQuery = query.Encode()
		out.URL = target.String()
		return nil
	})
	return out, err
}

// Redeem returns the token for a code. The issuer's refusal is auth.ErrCredentials.
func (f *Flow) Redeem(ctx context.Context, listener string, peer netip.Addr, code client.LoginCode) (token string, err error) {
	if code.Code == "" || code.Verifier == "" { // without a verifier, a stolen code of a login without PKCE would do
		return "", errcode.Errorf(errcode.Invalid, "code and verifier must not be empty")
	}
	err = f.call(ctx, listener, peer, func(ctx context.Context, p *provider, c config.PageLogin) error {
		secret, err := readSecret(c.ClientSecretFile)
		if err != nil {
			return fmt.Errorf("auth.pageLogin.clientSecretFile: %w", err)
		}
		var access, id string
		err = f.Authority.AskIssuer(ctx, c.Source, peer, func(ctx context.Context) (err error) {
			access, id, err = p.RequestTokens(ctx, p.endpoints, url.Values{
				"grant_type": {"authorization_code"}, "client_id": {c.ClientID},
				"code": {code.Code}, "code_verifier": {code.Verifier}, "redirect_uri": {code.RedirectURI},
			}, secret)
			return err
		})
		if token = access; c.IDToken {
			token = id
		}
		if err == nil && strings.Count(token, ".") != 2 {
			return errors.New("the issuer has sent no JSON Web Token: check idToken, scopes and audience in auth.pageLogin")
		}
		return err
	})
	return token, err
}

func readSecret(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	text, err := os.ReadFile(file)
	if err == nil {
		text, err = textfile.Decode(text)
	}
	return strings.TrimSpace(string(text)), err
}

var errUnavailable = errcode.Errorf(errcode.Unavailable, "the identity provider cannot be used now: try again, or see the broker's log")

// call runs a step of a login within the time that a login has. Only auth.Reason has the details of a failure.
func (f *Flow) call(ctx context.Context, listener string, peer netip.Addr, step func(context.Context, *provider, config.PageLogin) error) error {
	c, source := f.Config().Auth.PageLogin, f.Source(listener)
	if source == nil || source.Name != c.Source {
		return errcode.Errorf(errcode.NotFound, "this listener has no identity provider: set auth.pageLogin")
	}
	ctx, cancel := context.WithTimeout(ctx, f.Config().Limits.ConnectTimeout())
	defer cancel()
	p, err := f.discover(ctx, source, peer)
	if err == nil {
		err = step(ctx, p, c)
	}
	if err != nil && !errors.Is(err, auth.ErrCredentials) {
		return &auth.Failure{Err: errUnavailable, Why: fmt.Sprintf("source %q: %v", source.Name, err)}
	}
	return err
}

func (f *Flow) discover(ctx context.Context, source *config.LoginSource, peer netip.Addr) (*provider, error) {
	issuer := f.Authority.Issuer(source.Name)
	if issuer == nil {
		return nil, errors.New("its settings or files cannot be used")
	}
	if p := f.discovered.Load(); p != nil && p.Issuer == issuer && time.Now().Before(p.until) {
		return p, nil
	}
	var endpoints auth.Endpoints
	err := f.Authority.AskIssuer(ctx, source.Name, peer, func(ctx context.Context) (err error) {
		endpoints, err = issuer.Discover(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	p := &provider{issuer, endpoints, time.Now().Add(source.CacheTime())}
	f.discovered.Store(p)
	return p, nil
}
