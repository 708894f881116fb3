package token

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// An issuer has the keys that a server publishes. They are fetched by the logins that need them, one fetch at a time:
//
//   - When the keys are older than the cache time, one login fetches them, and the others go on with the keys that are there.
//   - A token that no key verifies waits for a fetch that begins after its arrival. So a new key works from its first token on.
//   - Fetches begin at least minFetchInterval apart, whatever tokens strangers send.
//   - While the server fails, its last keys are used for the outage time.
type issuer struct {
	config     config.TokenSource
	cacheTime  time.Duration
	outageTime time.Duration
	timeout    time.Duration
	client     *http.Client

	turn chan struct{} // has an element while a login fetches, or waits to fetch
	last atomic.Pointer[fetch]
}

// A fetch is the result of an attempt to get the keys. It is immutable.
type fetch struct {
	began    time.Time
	err      error
	keys     []jose.JSONWebKey // of the last attempt that has succeeded
	usable   time.Time         // until when those keys may be used
	replaced chan struct{}     // closed when there is a later result
}

const (
	minFetchInterval = 500 * time.Millisecond
	// retryInterval is the time after a failed fetch in which logins that have a key do not try again.
	retryInterval = 10 * time.Second
	maxBodyBytes  = 1 << 20
	maxRedirects  = 3
)

func newIssuer(c config.LoginSource, secure *tls.Config) *issuer {
	i := &issuer{config: *c.Token, cacheTime: c.CacheTime(), outageTime: c.OutageTime(), timeout: c.Timeout(), turn: make(chan struct{}, 1)}
	i.client = &http.Client{
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: secure, DisableKeepAlives: true},
		CheckRedirect: func(r *http.Request, before []*http.Request) error {
			if len(before) > maxRedirects {
				return errors.New("too many redirects")
			}
			return i.checkScheme(r.URL)
		},
	}
	i.last.Store(&fetch{replaced: make(chan struct{})})
	return i
}

// hasSigned reports whether a key of the issuer verifies a token. The error is why the issuer's present keys are unknown.
func (i *issuer) hasSigned(ctx context.Context, isSignedBy func([]jose.JSONWebKey) bool) (bool, error) {
	arrived, known := time.Now(), i.last.Load()
	if i.isDue(known, arrived) {
		select {
		case i.turn <- struct{}{}:
			known = i.fetchInTurn(ctx, known)
		default:
		}
	}
	for !known.verifies(isSignedBy) {
		if !known.began.Before(arrived) {
			return false, known.err
		}
		select {
		case <-known.replaced:
			known = i.last.Load()
		case i.turn <- struct{}{}:
			known = i.fetchInTurn(ctx, known)
		case <-ctx.Done():
		}
		if ctx.Err() != nil && known.began.Before(arrived) {
			return false, errors.Join(fmt.Errorf("wait for the issuer's keys: %w", ctx.Err()), known.err)
		}
	}
	return true, nil
}

func (f *fetch) verifies(isSignedBy func([]jose.JSONWebKey) bool) bool {
	return time.Now().Before(f.usable) && isSignedBy(f.keys)
}

// isDue reports whether keys should be fetched although they may verify a token.
func (i *issuer) isDue(last *fetch, now time.Time) bool {
	if last.err != nil {
		return now.Sub(last.began) >= max(retryInterval, i.cacheTime)
	}
	return now.Sub(last.began) >= i.cacheTime
}

// fetchInTurn fetches the keys, unless there is a later result than the known one, and returns the latest. It ends the caller's turn.
func (i *issuer) fetchInTurn(ctx context.Context, known *fetch) *fetch {
	defer func() { <-i.turn }()
	if i.last.Load() != known || !syncs.Sleep(time.Until(known.began.Add(minFetchInterval)), ctx.Done()) {
		return i.last.Load()
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), i.timeout) // a login with little time left must not spoil it for others
	defer cancel()
	next := &fetch{began: time.Now(), keys: known.keys, usable: known.usable}
	if keys, err := i.fetchKeys(ctx); err != nil {
		next.err = err
	} else {
		next.keys, next.usable = keys, next.began.Add(i.cacheTime+i.outageTime)
	}
	i.replace(known, next)
	return i.last.Load()
}

// replace publishes a result, unless forget has come in between.
func (i *issuer) replace(old, next *fetch) bool {
	next.replaced = make(chan struct{})
	if !i.last.CompareAndSwap(old, next) {
		return false
	}
	close(old.replaced)
	return true
}

// forget drops the keys, so that a key which the issuer has withdrawn verifies no further token.
func (i *issuer) forget() {
	for !i.replace(i.last.Load(), new(fetch)) {
	}
}

func (i *issuer) fetchKeys(ctx context.Context) ([]jose.JSONWebKey, error) {
	location := i.config.KeysURL
	if location == "" {
		var err error
		if location, err = i.discover(ctx); err != nil {
			return nil, err
		}
	}
	body, err := i.get(ctx, location)
	if err != nil {
		return nil, fmt.Errorf("fetch the issuer's keys: %w", err)
	}
	keys, err := parseKeySet(body)
	if err != nil {
		return nil, fmt.Errorf("read the issuer's keys at %s: %w", location, err)
	}
	return keys, nil
}

// fetchMetadata decodes the issuer's metadata into a value, and returns their location. OpenID Connect Discovery 1.0 §4
func (i *issuer) fetchMetadata(ctx context.Context, into any) (location string, err error) {
	location = cmp.Or(i.config.DiscoveryURL, strings.TrimSuffix(i.config.Issuer, "/")+"/.well-known/openid-configuration")
	body, err := i.get(ctx, location)
	if err != nil {
		return "", fmt.Errorf("fetch the issuer's metadata: %w", err)
	}
	var named struct {
		Issuer string `json:"issuer"`
	}
	if err := cmp.Or(json.Unmarshal(body, &named), json.Unmarshal(body, into)); err != nil {
		return "", fmt.Errorf("%s is no JSON object with an issuer's metadata: %w", location, err)
	}
	if i.config.DiscoveryURL == "" && named.Issuer != i.config.Issuer { // §4.3
		return "", fmt.Errorf("%s names the issuer %.200q: write token.issuer like that, or set token.discoveryURL", location, named.Issuer)
	}
	return location, nil
}

// discover returns the location of the keys.
func (i *issuer) discover(ctx context.Context) (string, error) {
	var metadata struct {
		Keys string `json:"jwks_uri"`
	}
	switch location, err := i.fetchMetadata(ctx, &metadata); {
	case err != nil:
		return "", err
	case metadata.Keys == "":
		return "", fmt.Errorf("%s is no JSON object with jwks_uri", location)
	}
	return metadata.Keys, nil
}

func (i *issuer) checkScheme(u *url.URL) error {
	if u.Scheme != "https" && !i.config.AllowHTTP {
		return fmt.Errorf("%s has no TLS, and token.allowHTTP is not set", u.Redacted())
	}
	return nil
}

func (i *issuer) get(ctx context.Context, location string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, location, nil)
	if err == nil {
		err = i.checkScheme(request.URL)
	}
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", "application/json, application/jwk-set+json")
	response, err := i.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxBodyBytes+1))
	switch {
	case response.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("%s answers with status %d", request.URL.Redacted(), response.StatusCode)
	case len(body) > maxBodyBytes:
		return nil, fmt.Errorf("%s answers with more than %d bytes", request.URL.Redacted(), maxBodyBytes)
	}
	return body, err
}
