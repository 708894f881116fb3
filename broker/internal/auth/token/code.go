package token

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

// Discover implements auth.Issuer.
func (s *Source) Discover(ctx context.Context) (e auth.Endpoints, err error) {
	if s.issuer == nil {
		return e, errors.New("the source has only keys in files: set token.discoveryURL")
	}
	location, err := s.issuer.fetchMetadata(ctx, &e)
	if err != nil {
		return e, err
	}
	for _, endpoint := range []string{e.Authorization, e.Token} {
		u, err := url.Parse(endpoint)
		if err != nil || u.Scheme != "https" && u.Scheme != "http" { // a browser would run a URL with javascript
			return e, fmt.Errorf("%s lacks a URL of HTTP in authorization_endpoint or token_endpoint", location)
		}
		if err := s.issuer.checkScheme(u); err != nil {
			return e, err
		}
	}
	return e, nil
}

// RequestTokens implements auth.Issuer. RFC 6749 §4.1.3
//
// The metadata has the methods of all clients, and a provider may hold each client to its own. So the secret goes in the default way
// first (OpenID Connect Core §9), and in the other way if the provider does not know the client then.
func (s *Source) RequestTokens(ctx context.Context, at auth.Endpoints, form url.Values, secret string) (accessToken, idToken string, err error) {
	onlyForm := slices.Contains(at.AuthMethods, "client_secret_post") && !slices.Contains(at.AuthMethods, "client_secret_basic")
	inForm := onlyForm || s.postSecret.Load()
	answer, err := s.requestTokens(ctx, at, form, secret, inForm)
	if secret == "" || !answer.refusesClient {
		return answer.Access, answer.ID, err
	}
	second, secondErr := s.requestTokens(ctx, at, form, secret, !inForm)
	switch {
	case secondErr == nil:
		s.postSecret.Store(!inForm)
	case second.refusesClient && answer.Error == invalidClient: // the secret is wrong
		return "", "", err
	}
	return second.Access, second.ID, secondErr
}

// A tokenResponse is the answer of a token endpoint. RFC 6749 §5
type tokenResponse struct {
	Access string `json:"access_token"`
	ID     string `json:"id_token"`
	Error  string `json:"error"` // its description may repeat the code or the secret

	refusesClient bool
}

func (s *Source) requestTokens(ctx context.Context, at auth.Endpoints, form url.Values, secret string, inForm bool) (answer tokenResponse, _ error) {
	body := form.Encode()
	if secret != "" && inForm {
		body += "&client_secret=" + url.QueryEscape(secret)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, at.Token, strings.NewReader(body))
	if err != nil {
		return answer, err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request.Header.Set("Accept", "application/json")
	if secret != "" && !inForm {
		request.SetBasicAuth(url.QueryEscape(form.Get("client_id")), url.QueryEscape(secret)) // §2.3.1
	}
	response, err := s.issuer.client.Transport.RoundTrip(request) // which follows no redirect with the secret
	if err != nil {
		return answer, fmt.Errorf("request tokens at %s: %w", request.URL.Redacted(), err)
	}
	defer response.Body.Close()
	err = json.NewDecoder(io.LimitReader(response.Body, maxBodyBytes)).Decode(&answer)
	failed := tokenResponse{
		Error:         answer.Error,
		refusesClient: answer.Error == "" && response.StatusCode == http.StatusUnauthorized || slices.Contains(clientErrors, answer.Error),
	}
	switch {
	case answer.Error != "" && response.StatusCode < http.StatusInternalServerError:
		return failed, auth.OpenRefusal("the identity provider refuses the login with %.40q", answer.Error)
	case err != nil || response.StatusCode != http.StatusOK:
		return failed, fmt.Errorf("%s answers with status %d and no tokens", request.URL.Redacted(), response.StatusCode)
	}
	return answer, nil
}

const invalidClient = "invalid_client"

// clientErrors are the errors with which providers refuse a secret that is not where they expect it.
var clientErrors = []string{invalidClient, "unauthorized_client", "invalid_request"}
