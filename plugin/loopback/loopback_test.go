package loopback

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/sockets"
)

// serve runs a proxy until stop is called or the test ends, and returns its URL.
func serve(t *testing.T, dial func(context.Context) (net.Conn, error)) (url string, stop func()) {
	t.Helper()
	l := sockets.Listen(t)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- Proxy{Dial: dial, Log: log.New(t.Output(), "", 0)}.Serve(ctx, l) }() // ends with the test
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return "http://" + l.Addr().String(), stop
}

// broker starts a TLS server, and returns a function that connects to it.
func broker(t *testing.T, h http.HandlerFunc) func(context.Context) (net.Conn, error) {
	s := httptest.NewTLSServer(h)
	t.Cleanup(s.Close)
	d := &tls.Dialer{Config: s.Client().Transport.(*http.Transport).TLSClientConfig}
	return func(ctx context.Context) (net.Conn, error) {
		return d.DialContext(ctx, "tcp", s.Listener.Addr().String())
	}
}

func get(t *testing.T, url, host string, header http.Header) *http.Response {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Host, r.Header = host, header
	response, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { response.Body.Close() })
	return response
}

func body(t *testing.T, r *http.Response) string {
	t.Helper()
	b, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestRequestsPassAndCookiesLoseSecure(t *testing.T) {
	url, _ := serve(t, broker(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header()["Set-Cookie"] = []string{"session=Secure; Path=/; HttpOnly; Secure; SameSite=Strict", "a=b;secure"}
		fmt.Fprintf(w, "%s %s %s %q", r.Host, r.RequestURI, r.Header.Get("Origin"), r.Header.Get("Authorization"))
	}))
	r := get(t, url+"/api/queues/%2F/a?page=1", "localhost:8", http.Header{"Origin": {"http://localhost:8"}})
	if got, want := body(t, r), `localhost:8 /api/queues/%2F/a?page=1 http://localhost:8 ""`; got != want {
		t.Errorf("the broker saw %s, want %s", got, want)
	}
	if got := r.Header["Set-Cookie"]; !slices.Equal(got, []string{"session=Secure; Path=/; HttpOnly; SameSite=Strict", "a=b"}) {
		t.Errorf("cookies %q", got)
	}
}

func TestOnlyLoopbackHostsAreServed(t *testing.T) {
	url, _ := serve(t, broker(t, func(http.ResponseWriter, *http.Request) {}))
	for want, hosts := range map[int][]string{
		http.StatusOK:        {"127.0.0.1:8", "[::1]:8", "LocalHost"},
		http.StatusForbidden: {"example.com", "localhost.example.com:8", "127.0.0.1.example.com", "192.0.2.1:8", "0.0.0.0:8"},
	} {
		for _, host := range hosts {
			if got := get(t, url, host, http.Header{}).StatusCode; got != want {
				t.Errorf("Host %s: status %d, want %d", host, got, want)
			}
		}
	}
}

func TestWebSocketsPassAndEndWithTheProxy(t *testing.T) {
	url, stop := serve(t, broker(t, func(w http.ResponseWriter, r *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer conn.Close() //nolint:errcheck // the peer has left
		fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", r.Header.Get("Upgrade"))
		io.Copy(conn, conn) //nolint:errcheck // until the peer leaves
	}))
	r := get(t, url, "", http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}})
	conn, ok := r.Body.(io.ReadWriter)
	if !ok {
		t.Fatalf("status %s", r.Status)
	}
	fmt.Fprint(conn, "ping")
	echo := make([]byte, len("ping"))
	if _, err := io.ReadFull(conn, echo); err != nil || string(echo) != "ping" {
		t.Fatalf("echo %q, %v", echo, err)
	}
	stop()
	if _, err := conn.Read(echo); err == nil {
		t.Error("the WebSocket outlives the proxy")
	}
}

func TestUnreachableBrokerIsExplained(t *testing.T) {
	url, _ := serve(t, func(context.Context) (net.Conn, error) { return nil, errors.New("no pod runs") })
	r := get(t, url, "", http.Header{})
	if got := body(t, r); r.StatusCode != http.StatusBadGateway || !strings.Contains(got, "cannot reach the broker: no pod runs") {
		t.Errorf("%s: %s", r.Status, got)
	}
}
