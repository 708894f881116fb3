package token

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

// A provider answers the requests of a source in memory, after a tenth of a second.
type provider struct {
	keys    atomic.Pointer[[]byte]
	broken  atomic.Pointer[http.HandlerFunc] // answers in its place
	fetches atomic.Int64
}

func newProvider(keys ...jose.JSONWebKey) (*provider, *Source) {
	p := new(provider)
	p.publish(keys...)
	s := must.Get(New(config.LoginSource{Token: &config.TokenSource{Issuer: issuerURL, Audiences: []string{"broker"}}}, nil, nil, new(auth.Processors)))
	s.issuer.client.Transport = p
	return p, s
}

func (p *provider) publish(keys ...jose.JSONWebKey) {
	set := []any{fields{"kty": "unknown"}}
	for _, k := range keys {
		set = append(set, k.Public())
	}
	p.keys.Store(new(must.Get(json.Marshal(fields{"keys": set}))))
}

func (p *provider) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch broken := p.broken.Load(); {
	case broken != nil:
		(*broken)(w, r)
	case r.URL.String() == issuerURL+"/.well-known/openid-configuration":
		fmt.Fprintf(w, `{"issuer": %q, "jwks_uri": "https://keys.example/set"}`, issuerURL)
	case r.URL.String() == "https://keys.example/set":
		p.fetches.Add(1)
		w.Body.Write(*p.keys.Load())
	default:
		return nil, errors.New("no such host")
	}
	time.Sleep(time.Second / 10)
	return w.Result(), r.Context().Err()
}

func TestKeysRotateUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys := []jose.JSONWebKey{newKey("0")}
		p, s := newProvider(keys...)
		var clients sync.WaitGroup
		const rounds = 10
		for round := range rounds {
			token, forged := sign(keys[round], nil), sign(newKey(fmt.Sprint("forged", round)), nil)
			for range 20 {
				clients.Go(func() { expect(t, "the present key", s, token, "yes") })
				clients.Go(func() { expect(t, "an unknown key", s, forged, "no: no key verifies") })
				time.Sleep(47 * time.Millisecond)
			}
			keys = append(keys, newKey(fmt.Sprint(round+1)))
			p.publish(keys[round:]...)
		}
		if clients.Wait(); p.fetches.Load() > 2*rounds+1 {
			t.Errorf("%d fetches in %d seconds", p.fetches.Load(), rounds)
		}
		expect(t, "a withdrawn key", s, sign(keys[0], nil), "no")
	})
}

func TestKeysAreCached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := newKey("k")
		p, s := newProvider(key)
		token := sign(key, nil)
		var clients sync.WaitGroup
		for range 100 {
			clients.Go(func() { expect(t, "at first", s, token, "yes") })
		}
		clients.Wait()
		p.publish(newKey("k"))
		if expect(t, "within the cache time", s, token, "yes"); p.fetches.Load() != 1 {
			t.Errorf("%d fetches", p.fetches.Load())
		}
		s.Forget()
		expect(t, "after a drop", s, token, "no")
		p.publish(key)
		expect(t, "another key with the same id", s, token, "yes")
		p.publish(newKey("next"))
		time.Sleep(time.Minute)
		expect(t, "after the cache time", s, token, "no")
	})
}

func TestBrokenProvider(t *testing.T) {
	body := func(text string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) }
	}
	metadata := func(keys string) http.HandlerFunc {
		return body(fmt.Sprintf(`{"issuer": %q, "jwks_uri": %q, "keys": []}`, issuerURL, keys))
	}
	for want, handler := range map[string]http.HandlerFunc{
		"status 503":        func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) },
		"deadline exceeded": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"has no TLS": func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "http://login.example", http.StatusFound)
		},
		"too many redirect": func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, issuerURL, http.StatusFound) },
		"no JSON object":    body("<html>"),
		"more than 1048576": body(strings.Repeat(" ", 2<<20)),
		"names the issuer":  body(`{"issuer": "https://other.example", "jwks_uri": "https://keys.example/set"}`),
		"allowHTTP":         metadata("http://keys.example/set"),
		"the set is empty":  metadata("https://keys.example/set"),
	} {
		synctest.Test(t, func(t *testing.T) {
			key := newKey("k")
			p, s := newProvider(key)
			token := sign(key, nil)
			p.broken.Store(&handler)
			expect(t, "without keys", s, token, "failed: "+want)
			p.broken.Store(nil)
			expect(t, "when it is back", s, token, "yes")

			p.broken.Store(&handler)
			time.Sleep(time.Hour)
			expect(t, "with earlier keys", s, token, "yes")
			began := time.Now()
			if expect(t, "with earlier keys, again", s, token, "yes"); time.Since(began) != 0 {
				t.Errorf("%s: each login waits %v", want, time.Since(began))
			}
			expect(t, "a key that may be new", s, sign(newKey("new"), nil), "failed")
			time.Sleep(24 * time.Hour)
			expect(t, "with outdated keys", s, token, "failed: "+want)
		})
	}
}

func TestTokenWithoutATurnIsNotJudged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := newKey("")
		s := withKey(key, config.TokenSource{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var last *auth.Turn
		for turn, err := s.processors.Enter(ctx, netip.Addr{}); err == nil; turn, err = s.processors.Enter(ctx, netip.Addr{}) {
			last = turn
		}
		expect(t, "while the processors are taken", s, sign(key, nil), "failed: too busy")
		last.Leave()
		expect(t, "afterwards", s, sign(key, nil), "yes: ann")
	})
}

func TestEndpointsOfAnotherIssuer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, s := newProvider()
		p.broken.Store(new(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, `{"issuer": "https://other.example", "authorization_endpoint": "https://other.example/a", "token_endpoint": "https://other.example/t"}`)
		})))
		if _, err := s.Discover(t.Context()); err == nil || !strings.Contains(err.Error(), "names the issuer") {
			t.Errorf("the error is %v", err)
		}
		s.issuer.config.DiscoveryURL = issuerURL + "/metadata"
		must.Get(s.Discover(t.Context()))
	})
}
