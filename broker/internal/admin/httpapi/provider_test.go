package httpapi

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// An issuer redeems the code "right", gives no answer about "slow", and refuses the others. Every token is ann's.
type issuer struct{}

func (issuer) Authenticate(_ context.Context, c auth.Credentials) (auth.Claims, error) {
	if !c.Token && c.User != "ann" {
		return auth.Claims{}, auth.ErrNextSource
	}
	return auth.Claims{User: "ann", Tags: []string{"management"}}, nil
}

func (issuer) Discover(context.Context) (auth.Endpoints, error) { return auth.Endpoints{}, nil }

func (issuer) RequestTokens(ctx context.Context, _ auth.Endpoints, form url.Values, _ string) (access, id string, err error) {
	switch form.Get("code") {
	case "right":
		return "e.y.z", "", nil
	case "slow":
		<-ctx.Done()
		return "", "", ctx.Err()
	}
	return "", "", auth.OpenRefusal("invalid_grant")
}

const inside, outside = "http://inside:1", "http://outside:1"

// withIssuer runs a test with a fake clock and without sockets. The issuer and the internal users belong to the listener inside.
func withIssuer(t *testing.T, test func(*testing.T, *api)) {
	panics.Watch(t)
	synctest.Test(t, func(t *testing.T) {
		c, logger := config.Default(), slog.New(slog.DiscardHandler)
		c.Listeners = []string{inside, outside}
		c.Auth.PageLogin = config.PageLogin{Source: "idp", ClientID: "page"}
		c.Auth.Sources = []config.LoginSource{
			{Name: "idp", Token: &config.TokenSource{Issuer: "https://idp.example", AnyAudience: true}, Listeners: []string{inside}},
			{Name: "own", Internal: &struct{}{}, Listeners: []string{inside}},
		}
		h, err := hub.Open(hub.Options{Config: c, FS: vfs.NewMemory(), Dir: "journal", Logger: logger})
		if err != nil {
			t.Fatal(err)
		}
		defer h.Close(context.Background()) //nolint:errcheck // it is in memory
		h.Authority().SetLoginSources([]*auth.LoginSource{
			auth.NewLoginSource(c.Auth.Sources[0], issuer{}, new(auth.SourceCounts)), auth.NewLoginSource(c.Auth.Sources[1], nil, new(auth.SourceCounts)),
		})
		test(t, &api{hub: h, Server: New(Options{Hub: h, Logger: logger})})
	})
}

// post passes a request from an address to the handler of the listener inside.
func (a *api) post(from, path, body string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, path, strings.NewReader(body))
	r.RemoteAddr = from + ":1"
	r.Header.Set("Content-Type", "application/json")
	OnListener(inside, a.Server).ServeHTTP(w, r)
	return w
}

func (a *api) redeem(from, code string) *httptest.ResponseRecorder {
	return a.post(from, codePath, `{"code": "`+code+`", "verifier": "v"}`)
}

func TestFewAddressesDoNotBlockTheProvider(t *testing.T) {
	withIssuer(t, func(t *testing.T, a *api) {
		var strangers sync.WaitGroup
		defer strangers.Wait()
		flood := func(from string) {
			for range 2 * auth.MaxLookups {
				strangers.Go(func() { a.redeem(from, "slow") })
			}
			synctest.Wait()
		}
		began := time.Now()
		flood("192.0.2.1")
		if w := a.redeem("192.0.2.9", "right"); w.Code != http.StatusOK || time.Since(began) > 0 {
			t.Errorf("a code beside a flood: %d after %v", w.Code, time.Since(began))
		}
		flood("192.0.2.2")
		flood("192.0.2.3")
		if w := a.redeem("192.0.2.9", "right"); w.Code != http.StatusOK || time.Since(began) > 0 {
			t.Errorf("a code beside three floods: %d after %v", w.Code, time.Since(began))
		}
		for i := range auth.MaxLookups {
			flood(fmt.Sprint("192.0.2.", 100+i))
		}
		if w := a.post("192.0.2.9", providerPath, `{}`); w.Code != http.StatusOK || time.Since(began) > 0 {
			t.Errorf("a beginning with known endpoints: %d after %v", w.Code, time.Since(began))
		}
	})
}

func TestRefusedCodesDelayTheirAddress(t *testing.T) {
	withIssuer(t, func(t *testing.T, a *api) {
		began := time.Now()
		for range a.hub.Limits().AuthFailuresPerMin {
			a.redeem("192.0.2.1", "wrong")
		}
		if w := a.redeem("192.0.2.9", "right"); w.Code != http.StatusOK || time.Since(began) > 0 {
			t.Errorf("another address: %d after %v", w.Code, time.Since(began))
		}
		if w := a.redeem("192.0.2.1", "right"); w.Code != http.StatusOK || time.Since(began) == 0 {
			t.Errorf("the same address: %d after %v", w.Code, time.Since(began))
		}
	})
}

func TestCookieKeepsToTheListenersOfItsUser(t *testing.T) {
	withIssuer(t, func(t *testing.T, a *api) {
		a.want(t, object.KindUser, "", "root", object.UserSpec{PasswordHash: passwordHash(), Tags: []string{"administrator"}})
		a.want(t, object.KindUser, "", "plain", object.UserSpec{PasswordHash: passwordHash(), Tags: []string{"management"}})
		for user, want := range map[string]int{"ann": http.StatusUnauthorized, "plain": http.StatusUnauthorized, "root": http.StatusOK} {
			r := httptest.NewRequest(http.MethodGet, loginPath, nil)
			r.Header.Set("Cookie", a.post("192.0.2.1", loginPath, `{"user": "`+user+`", "password": "pw"}`).Header().Get("Set-Cookie"))
			statusAt := func(listener string) int {
				w := httptest.NewRecorder()
				OnListener(listener, a.Server).ServeHTTP(w, r)
				return w.Code
			}
			if out, in := statusAt(outside), statusAt(inside); out != want || in != http.StatusOK {
				t.Errorf("%s gets %d outside and %d inside", user, out, in)
			}
		}
	})
}
