package server

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net/http"
	"net/http/httptest"
	"testing"
)

// fromBrowser returns a request of a browser on the broker's machine that has the certificate of root.
func fromBrowser(path, origin string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, "https://broker.example:8884"+path, nil)
	chain := []*x509.Certificate{{Subject: pkix.Name{CommonName: "root"}}}
	r.RemoteAddr, r.TLS = "127.0.0.1:5000", &tls.ConnectionState{PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}
	if origin != "" {
		r.Header.Set("Origin", origin)
	}
	return r
}

func TestForeignPageCannotUseCertificateInAdminAPI(t *testing.T) {
	b := startManaged(t)
	for origin, want := range map[string]int{"": 200, "https://broker.example:8884": 200, "https://other.example": 401} {
		for _, path := range []string{"/v1/login", "/api/whoami"} {
			w := httptest.NewRecorder()
			b.api.ServeHTTP(w, fromBrowser(path, origin))
			equal(t, path+" from origin "+origin, w.Code, want)
		}
	}
}
