package listener

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/internal/testkit/sockets"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// TestProxyProtocol: a trusted balancer's word counts, with both versions, and its connections without a header are its
// own, and those that claim to be local have no address. From elsewhere a header is the client's bytes.
func TestProxyProtocol(t *testing.T) {
	const version2 = "\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c\xc0\x00\x02\x07\x7f\x00\x00\x01\x12\x34\x07\x5b"
	for _, c := range []struct{ network, header, peer, read string }{
		{"127.0.0.0/8", "PROXY TCP4 192.0.2.7 127.0.0.1 4660 1883\r\n", "192.0.2.7:4660", "ping"},
		{"127.0.0.0/8", "PROXY TCP6 2001:db8::7 ::1 4660 1883\r\n", "[2001:db8::7]:4660", "ping"},
		{"127.0.0.0/8", version2, "192.0.2.7:4660", "ping"},
		{"127.0.0.0/8", "", "", "ping"},
		{"127.0.0.0/8", "PROXY UNKNOWN\r\n", "0.0.0.0:0", "ping"},
		{"127.0.0.0/8", "PROXY TCP4 127.0.0.9 127.0.0.1 4660 1883\r\n", "0.0.0.0:0", "ping"},
		{"127.0.0.0/8", "PROXY TCP6 ::1 ::1 4660 1883\r\n", "0.0.0.0:0", "ping"},
		{"127.0.0.0/8", "\r\n\r\n\x00\r\nQUIT\n\x21\x31\x00\xd8" + strings.Repeat("s", 216), "0.0.0.0:0", "ping"}, // from a Unix socket
		{"192.0.2.0/24", "PROXY TCP4 192.0.2.7 127.0.0.1 4660 1883\r\n", "", "PROX"},
	} {
		s, e := withHub(t, 10)
		s.trusted = newTrusted([]string{c.network})
		l := sockets.Listen(t)
		s.serve(t.Context(), "mqtt", l)
		conn := sockets.Dial(t, l.Addr().String(), testTimeout)
		if _, err := conn.Write([]byte(c.header + "ping")); err != nil {
			t.Fatal(err)
		}
		got := make([]byte, 4)
		if _, err := io.ReadFull(conn, got); err != nil || string(got) != c.read {
			t.Errorf("%q: the endpoint reads %q, %v", c.header, got, err)
		}
		served := <-e.served
		want := c.peer
		if want == "" {
			want = conn.LocalAddr().String()
		}
		if served.RemoteAddr().String() != want {
			t.Errorf("%q: the peer is %v, not %s", c.header, served.RemoteAddr(), want)
		}
		served.Close() //nolint:errcheck // as an endpoint's Shutdown would
		if err := s.stop(); err != nil {
			t.Error(err)
		}
	}
}

// TestFirstBytes: they choose the endpoint and are there for it; others end the connection, as does the server's end.
func TestFirstBytes(t *testing.T) {
	s, mqtt := withHub(t, 10)
	amqp, amqp10 := newEcho(), newEcho()
	s.routes[2].FrontEnd, s.routes[1].FrontEnd = amqp, amqp10
	l := sockets.Listen(t)
	s.serve(t.Context(), "tcp", l)
	for first, e := range map[string]*echo{
		"\x10abc": mqtt, "AMQP\x00\x00\x09\x01": amqp, "AMQP\x01\x01\x08\x00": amqp, "Any other": amqp,
		"AMQP\x00\x01\x00\x00": amqp10, "AMQP\x03\x01\x00\x00": amqp10, "AMQP\x02\x01\x00\x00": amqp10, "AMQP\x00\x02\x00\x00": amqp10,
	} {
		conn := sockets.Dial(t, l.Addr().String(), testTimeout)
		for _, part := range []string{first[:3], first[3:]} { // a header may come in parts
			if _, err := conn.Write([]byte(part)); err != nil {
				t.Fatal(err)
			}
		}
		got := make([]byte, len(first))
		if _, err := io.ReadFull(conn, got); err != nil || string(got) != first {
			t.Errorf("%q: got %q, %v", first, got, err)
		}
		select {
		case served := <-e.served:
			served.Close() //nolint:errcheck // as an endpoint's Shutdown would
		case <-time.After(testTimeout):
			t.Errorf("%q came to the wrong endpoint", first)
		}
	}
	for _, first := range []string{"GET / HTTP/1.1\r\n", "\x16\x03\x01\x02\x00\x01\x00\x01"} { // the second is of TLS
		other := sockets.Dial(t, l.Addr().String(), testTimeout)
		if _, err := other.Write([]byte(first)); err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(other); len(got) > 0 || err != nil && !isReset(err) {
			t.Errorf("%q: got %q, %v", first, got, err)
		}
	}
	silent := sockets.Dial(t, l.Addr().String(), testTimeout)
	if err := s.stop(); err != nil {
		t.Error(err)
	}
	if _, err := io.ReadAll(silent); err != nil && !isReset(err) {
		t.Errorf("a silent connection: %v", err)
	}
}

// isReset: the connection ended, one way or the other, and did not run into the test's deadline.
func isReset(err error) bool { return !errors.Is(err, os.ErrDeadlineExceeded) }

// TestStaleSocket: a socket without a listener does not keep the broker from starting, a file does.
func TestStaleSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "socket")
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		t.Fatal(err)
	}
	removeStale(t.Context(), path)
	if _, err := os.Stat(path); err != nil {
		t.Error("a socket in use is removed")
	}
	l.SetUnlinkOnClose(false)
	l.Close() //nolint:errcheck // it was open
	removeStale(t.Context(), path)
	if _, err := os.Stat(path); err == nil {
		t.Error("a stale socket stays")
	}
	testfile.Write(t, path, "")
	removeStale(t.Context(), path)
	if _, err := os.Stat(path); err != nil {
		t.Error("a file is removed")
	}
}

// TestForwardedAddress: the address added by a trusted HTTP proxy counts, not one that the client put into the header.
func TestForwardedAddress(t *testing.T) {
	for name, c := range map[string]struct{ network, header, peer string }{
		"a client":                           {"127.0.0.0/8", "192.0.2.7", "192.0.2.7"},
		"with a port":                        {"127.0.0.0/8", "192.0.2.7:50123", "192.0.2.7"},
		"with brackets and a port":           {"127.0.0.0/8", "[2001:db8::7]:50123", "2001:db8::7"},
		"with a header of its own":           {"127.0.0.0/8", "198.51.100.1, 192.0.2.7", "192.0.2.7"},
		"behind two proxies":                 {"127.0.0.0/8,10.0.0.0/8", "2001:db8::7, 10.1.2.3", "2001:db8::7"},
		"that claims to be on this machine":  {"127.0.0.0/8,10.0.0.0/8", "127.0.0.1, 10.1.2.3", "10.1.2.3"},
		"without a header":                   {"127.0.0.0/8", "", "127.0.0.1"},
		"with a header that is none":         {"127.0.0.0/8", "unknown", "127.0.0.1"},
		"that is not behind a trusted proxy": {"10.0.0.0/8", "192.0.2.7", "127.0.0.1"},
	} {
		t.Run(name, func(t *testing.T) {
			s, e := withHub(t, 10)
			s.trusted = newTrusted(strings.Split(c.network, ","))
			l := sockets.Listen(t)
			s.serve(t.Context(), "ws", l)
			ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
			defer cancel()
			o := &websocket.DialOptions{Subprotocols: []string{"mqtt"}, HTTPHeader: http.Header{"X-Forwarded-For": {c.header}}}
			ws, _, err := websocket.Dial(ctx, "http://"+l.Addr().String(), o)
			if err != nil {
				t.Fatal(err)
			}
			served := <-e.served
			if host, _, err := net.SplitHostPort(served.RemoteAddr().String()); err != nil || host != c.peer {
				t.Errorf("the peer is %v, not %s", served.RemoteAddr(), c.peer)
			}
			served.Close() //nolint:errcheck // as an endpoint's Shutdown would
			ws.CloseNow()  //nolint:errcheck // it was opened
			if err := s.stop(); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestOtherHeadersNameNoClient(t *testing.T) {
	for name, value := range map[string]string{"Forwarded": `for=198.51.100.1, proto=https;For="[2001:db8::7]:4711"`, "X-Real-IP": "2001:db8::7"} {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Header.Set(name, value)
		if client, ok := newTrusted([]string{"192.0.2.0/24"}).clientOf(r); ok {
			t.Errorf("%s: the client is %v", name, client)
		}
	}
}

func TestWebSocketPathAndOrigin(t *testing.T) {
	s, e := withHub(t, 10)
	s.Config.WebSocket = config.WebSocket{Path: "/mqtt", Origins: []string{"*.example.com"}}
	server := httptest.NewServer(s.webSocket("ws"))
	defer server.Close()
	for _, c := range []struct {
		path, origin string
		status       int
	}{
		{"/mqtt", "", http.StatusSwitchingProtocols},
		{"/mqtt", "https://app.example.com", http.StatusSwitchingProtocols},
		{"/mqtt", "https://evil.example", http.StatusForbidden},
		{"/other", "", http.StatusNotFound},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
		o := &websocket.DialOptions{Subprotocols: []string{"mqtt"}, HTTPHeader: http.Header{}}
		if c.origin != "" {
			o.HTTPHeader.Set("Origin", c.origin)
		}
		ws, response, err := websocket.Dial(ctx, server.URL+c.path, o)
		if response == nil || response.StatusCode != c.status {
			t.Errorf("%s from %q: %v, %v", c.path, c.origin, response, err)
		}
		if err == nil {
			(<-e.served).Close() //nolint:errcheck // as an endpoint's Shutdown would
			ws.CloseNow()        //nolint:errcheck // it was opened
		}
		cancel()
	}
}

// revoke returns an authority's list of revoked certificates.
func revoke(t *testing.T, a tls.Certificate, serials ...int64) []byte {
	t.Helper()
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now(), NextUpdate: time.Now().Add(time.Hour)}
	for _, n := range serials {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: big.NewInt(n), RevocationTime: time.Now()})
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, a.Leaf, a.PrivateKey.(crypto.Signer))
	if err != nil {
		t.Fatal(err)
	}
	return der
}

// TestAdminWithoutCert: where clients must show a certificate, probes of https need not.
func TestAdminWithoutCert(t *testing.T) {
	a, dir := certs.SelfSigned("authority"), t.TempDir()
	caFile, _ := certs.Write(t, a, dir, "ca")
	certFile, keyFile := certs.Write(t, certs.Issue(&a, &x509.Certificate{DNSNames: []string{"broker"}}), dir, "tls")
	for _, c := range []struct {
		scheme          string
		excepted, taken bool
	}{{"https", true, true}, {"https", false, false}, {"mqtts", true, false}, {"wss", true, false}} {
		files := config.TLS{CertFile: certFile, KeyFile: keyFile, ClientCAFile: caFile, RequireClientCert: true, AdminWithoutCert: c.excepted}
		certs := &Certificates{files: files}
		if _, err := certs.Load(); err != nil {
			t.Fatal(err)
		}
		near, far := sockets.Pair(t)
		shaken := make(chan struct{})
		go func() { // ends with the handshake, or with near
			defer close(shaken)
			tls.Client(near, &tls.Config{InsecureSkipVerify: true}).Handshake() //nolint:errcheck // the server's is looked at
		}()
		err := tls.Server(far, certs.server(c.scheme)).HandshakeContext(t.Context())
		if (err == nil) != c.taken {
			t.Errorf("%s, excepted %v: %v", c.scheme, c.excepted, err)
		}
		far.Close() //nolint:errcheck // a test's
		<-shaken
	}
}

// Each listener can show a certificate of its own, and renews it like the common one.
func TestCertificateOfAListener(t *testing.T) {
	dir := t.TempDir()
	issue := func(name string) (certFile, keyFile string) {
		return certs.Write(t, certs.SelfSigned(name), dir, name)
	}
	c := config.Default()
	c.TLS.CertFile, c.TLS.KeyFile = issue("common")
	certFile, keyFile := issue("public")
	c.TLS.Certificates = []config.ListenerCertificate{{Listener: "mqtts", CertFile: certFile, KeyFile: keyFile}}
	certs := NewCertificates(c.TLS, nil)
	if _, err := certs.Load(); err != nil {
		t.Fatal(err)
	}
	shown := func(scheme string) string {
		now, err := certs.server(scheme).GetConfigForClient(new(tls.ClientHelloInfo))
		if err != nil {
			t.Fatal(err)
		}
		return now.Certificates[0].Leaf.Subject.CommonName
	}
	if a, b := shown("mqtts"), shown("amqps"); a != "public" || b != "common" {
		t.Errorf("mqtts shows %q, amqps %q", a, b)
	}
	renewed, _ := issue("renewed")
	if err := os.Rename(renewed, certFile); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(dir, "renewed.key"), keyFile); err != nil {
		t.Fatal(err)
	}
	if changed, err := certs.Load(); !changed || err != nil || shown("mqtts") != "renewed" {
		t.Errorf("changed %v, error %v, mqtts shows %q", changed, err, shown("mqtts"))
	}
}
