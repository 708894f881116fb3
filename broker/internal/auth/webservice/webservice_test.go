package webservice

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

const (
	rabbitDialect = `rabbitmq: {method: get, userURL: SERVER/u, virtualHostURL: SERVER/v, resourceURL: SERVER/r, topicURL: SERVER/t}`
	emqxDialect   = `emqx: {authentication: {url: SERVER/u, body: {u: "${username}", p: "${password}"}},
    authorization: {url: "SERVER/${clientid}?a=${access}", method: get, body: {t: "${action} ${topic}"}}}`
)

var ann = auth.Credentials{User: "ann", Password: "hunter2", ClientID: "d", VirtualHost: "/", Peer: netip.MustParseAddr("::ffff:192.0.2.1")}

// newSource returns the source with some settings of http, in which SERVER stands for a server with a handler.
func newSource(t *testing.T, settings string, handler http.HandlerFunc) (auth.Authorizer, *httptest.Server) {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	c, err := config.Parse([]byte("auth: {sources: [{name: a, http: {" + strings.ReplaceAll(settings, "SERVER", server.URL) + "}}]}"))
	if err != nil {
		t.Fatal(err)
	}
	s, err := New(c.Auth.Sources[0], map[string][]byte{"key": []byte("\ufeffBearer k\r\n")}, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return s, server
}

func outcomeOf(t *testing.T, err error) string {
	t.Helper()
	switch {
	case err == nil:
		return "yes"
	case strings.Contains(auth.Reason(err), ann.Password):
		t.Errorf("an error has the password: %v", auth.Reason(err))
	case errors.Is(err, auth.ErrCredentials):
		return "no"
	case errors.Is(err, auth.ErrNextSource):
		return "unknown"
	case errors.Is(err, auth.ErrNoAnswer):
		return "silent"
	}
	return "failed"
}

func publishing(topic string) auth.Check {
	return auth.Check{Client: auth.ClientOf(ann), VirtualHost: "/", Action: auth.ActionPublish, OfMQTT: true, Topic: topic}
}

func TestAnswers(t *testing.T) {
	const allow = `{"result": "allow"`
	for _, c := range []struct {
		dialect      string
		status       int
		body         string
		login, right string
	}{
		{rabbitDialect, 200, "allow", "yes", "yes"},
		{rabbitDialect, 201, " ALLOW\r\n", "yes", "yes"},
		{rabbitDialect, 200, "allow management", "yes", "failed"},
		{rabbitDialect, 200, "deny hunter2 is wrong", "unknown", "no"},
		{rabbitDialect, 200, "allowed: false", "failed", "failed"},
		{rabbitDialect, 200, "allow" + strings.Repeat(" ", maxResponseBytes), "failed", "failed"},
		{rabbitDialect, 204, "", "failed", "failed"},
		{rabbitDialect, 302, "allow", "failed", "failed"},
		{rabbitDialect, 403, "allow", "failed", "failed"},
		{rabbitDialect, 500, "allow", "failed", "failed"},
		{rabbitDialect, 503, "allow", "silent", "silent"},
		{emqxDialect, 200, allow + "}", "yes", "yes"},
		{emqxDialect, 200, "result=allow", "yes", "yes"},
		{emqxDialect, 204, "", "yes", "yes"},
		{emqxDialect, 200, `{"result": "deny"}`, "no", "no"},
		{emqxDialect, 200, `{"result": "ignore"}`, "unknown", "unknown"},
		{emqxDialect, 200, allow + `, "acl": 1}`, "no", "yes"},
		{emqxDialect, 200, allow + `, "expire_at": "soon"}`, "no", "yes"},
		{emqxDialect, 200, allow + `, "expire_at": 1800000000000}`, "no", "yes"},
		{emqxDialect, 200, allow + `, "is_superuser": {}}`, "yes", "yes"},
		{emqxDialect, 200, `{"result": ["allow"]}`, "failed", "failed"},
		{emqxDialect, 200, allow, "failed", "failed"},
		{emqxDialect, 200, "null", "failed", "failed"},
		{emqxDialect, 200, "<p>hunter2", "failed", "failed"},
		{emqxDialect, 403, allow + "}", "unknown", "unknown"},
		{emqxDialect, 404, allow + "}", "unknown", "failed"},
		{emqxDialect, 429, allow + "}", "failed", "failed"},
		{emqxDialect, 500, allow + "}", "failed", "failed"},
	} {
		s, _ := newSource(t, c.dialect, func(w http.ResponseWriter, _ *http.Request) {
			if w.Header().Set("Location", "/elsewhere"); strings.HasPrefix(c.body, "result=") {
				w.Header().Set("Content-Type", formType)
			}
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		})
		_, err := s.Authenticate(t.Context(), ann)
		questions, _ := s.Questions(publishing("t"))
		if login, right := outcomeOf(t, err), outcomeOf(t, s.Authorize(t.Context(), questions[0])); login != c.login || right != c.right {
			t.Errorf("%.4s, %d %.50q: %s and %s, want %s and %s", c.dialect, c.status, c.body, login, right, c.login, c.right)
		}
	}
}

func TestBrokenServices(t *testing.T) {
	expect := func(ctx context.Context, s auth.Authorizer, want string) {
		t.Helper()
		if _, err := s.Authenticate(ctx, ann); outcomeOf(t, err) != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	echo, server := newSource(t, rabbitDialect, func(w http.ResponseWriter, r *http.Request) {
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			fmt.Fprintf(conn, "GET %s HTTP/1.1\r\n\r\n", r.URL)
			conn.Close() //nolint:errcheck // the client judges it
		}
	})
	expect(t.Context(), echo, "failed")
	server.Close()
	expect(t.Context(), echo, "silent")

	ctx, expire := context.WithCancel(t.Context())
	endless, _ := newSource(t, rabbitDialect, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "allow")
		w.(http.Flusher).Flush()
		expire()
		<-r.Context().Done()
	})
	expect(ctx, endless, "silent")
}

func TestEMQXRequestsKeepValuesApart(t *testing.T) {
	requests := make(chan string, 1)
	s, _ := newSource(t, "headers: [{name: authorization, valueFile: key}], "+emqxDialect, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- fmt.Sprintf("%s %s %s %s %s", r.Method, r.RequestURI, r.Header.Get("Authorization"), r.Header.Get("Content-Type"), body)
		fmt.Fprint(w, `{"result": "allow", "expire_at": 1900000000.5, "client_attrs": {"site": "a"}, "acl": {"pub": ["t"]}}`)
	})
	c := ann
	c.User, c.ClientID = `","p":"${password}`, "a/b?c"
	claims, err := s.Authenticate(t.Context(), c)
	if got := <-requests; err != nil || got != `POST /u Bearer k application/json {"p":"hunter2","u":"\",\"p\":\"${password}"}` {
		t.Fatalf("%s: %v", got, err)
	}
	if claims.User != c.User || !claims.Expires.Equal(time.Unix(1900000000, 0)) || len(claims.Topics) != 2 || claims.Attribute("client_attrs.site")[0] != "a" {
		t.Errorf("the claims are %+v", claims)
	}
	check := publishing("x&a=1")
	check.Client = auth.ClientOf(c)
	questions, _ := s.Questions(check)
	err = s.Authorize(t.Context(), questions[0])
	if got := <-requests; err != nil || got != "GET /a%2Fb%3Fc?a=2&t=publish+x%26a%3D1 Bearer k  " {
		t.Errorf("%q: %v", got, err)
	}

	check.Client.ID, c.Password = "../health", "\xff"
	if _, ok := s.Questions(check); ok || s.Question(c) != nil {
		t.Error("a value is sent that the service would read as another")
	}
}

func TestEMQXOpensOnlyTopics(t *testing.T) {
	s, _ := newSource(t, emqxDialect, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"result": "allow", "is_superuser": true}`)
	})
	claims, err := s.Authenticate(t.Context(), ann)
	if err != nil || !claims.Delegated || len(claims.Tags) > 0 {
		t.Fatalf("%+v: %v", claims, err)
	}
	for c, want := range map[auth.Check]bool{
		{VirtualHost: "/", Action: auth.ActionConnect}:                 true,
		{VirtualHost: "/", Action: auth.ActionSubscribe, OfMQTT: true}: true,
		{VirtualHost: "/", Action: auth.ActionWrite, OfMQTT: true}:     true,
		{VirtualHost: "/", Action: auth.ActionConfigure, OfMQTT: true}: false,
		{VirtualHost: "/", Action: auth.ActionForward, OfMQTT: true}:   false,
		{VirtualHost: "/", Action: auth.ActionRead}:                    false,
		{VirtualHost: "/", Action: auth.ActionPublish}:                 false,
		{VirtualHost: "other", Action: auth.ActionConnect}:             false,
	} {
		c.Client = &auth.Client{Memo: claims.Memo}
		if questions, ok := s.Questions(c); ok != want || len(questions) > 0 {
			t.Errorf("%+v: %q, %t", c, questions, ok)
		}
	}
}
