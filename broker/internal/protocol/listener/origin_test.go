package listener

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// fromBrowser returns a request of a browser on the broker's machine that has the certificate of root.
func fromBrowser(path, origin string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, "https://localhost:8884"+path, nil)
	chain := []*x509.Certificate{{Subject: pkix.Name{CommonName: "root"}}}
	r.RemoteAddr, r.TLS = "127.0.0.1:5000", &tls.ConnectionState{PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}
	if origin != "" {
		r.Header.Set("Origin", origin)
	}
	return r
}

func TestForeignPageHasNoAmbientCredentials(t *testing.T) {
	for _, c := range []struct {
		origin                string
		named                 []string
		certificate, loopback bool
	}{
		{"", nil, true, true},
		{"https://other.example", nil, false, false},
		{"null", nil, false, false},
		{"https://other.example", []string{"*"}, false, false},
		{"https://app.example", []string{"APP.example"}, true, true},
		{"https://app.example", []string{"https://*.example"}, true, true},
		{"https://localhost:8884", nil, true, true},
		{"https://broker.example", nil, false, false},
		{"http://localhost:3000", nil, false, true},
		{"http://[::1]:3000", nil, false, true},
		{"http://localhost.other.example", nil, false, false},
	} {
		conn := newWebSocketConn(nil, fromBrowser("/", c.origin), c.named)
		got := []bool{auth.PeerCertificate(*endpoint.TLSState(conn)) != nil, endpoint.Peer(conn).IsLoopback()}
		if want := []bool{c.certificate, c.loopback}; !slices.Equal(got, want) {
			t.Errorf("certificate and loopback of origin %s: got %v, want %v", c.origin, got, want)
		}
	}
}

func TestRelayedWebSocketIsNotLoopback(t *testing.T) {
	renamed, forwarded := fromBrowser("/", "https://broker.example:8884"), fromBrowser("/", "")
	renamed.Host = "broker.example:8884"
	forwarded.Header.Set("X-Real-IP", "192.0.2.7")
	for _, r := range []*http.Request{renamed, forwarded} {
		if conn := newWebSocketConn(nil, r, nil); endpoint.Peer(conn).IsLoopback() || auth.PeerCertificate(*endpoint.TLSState(conn)) == nil {
			t.Errorf("%s with %v has the rights of loopback, or no certificate", r.Host, r.Header)
		}
	}
}
