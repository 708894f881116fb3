package login_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/url"
	"testing"

	"github.com/eclipse/paho.golang/paho"

	"github.com/turnstone-mq/turnstone/test/conformance/process"
)

// startWithCertificates runs a broker that gives the role staff to the workloads of the namespace shop, and admits anonymous clients
// without TLS.
func startWithCertificates(t *testing.T, a *authority) broker {
	certFile, keyFile := writePair(t, a.forLoopback())
	return start(t, `
  - name: mesh
    certificate: {name: uri}
    grants: [{match: {uri: "spiffe://example.org/ns/shop/*"}, roles: [staff]}]
  - {name: inside, anonymous: {}, listeners: [mqtt]}`, "--tls-cert", certFile, "--tls-key", keyFile, "--tls-client-ca", a.file)
}

// workload returns the TLS settings of a client with a SPIFFE id.
func (a *authority) workload(namespace, account string) *tls.Config {
	c := a.trust()
	c.Certificates = []tls.Certificate{a.issue(&x509.Certificate{URIs: []*url.URL{{Scheme: "spiffe", Host: "example.org", Path: "/ns/" + namespace + "/sa/" + account}}})}
	return c
}

func TestCertificatesAndListeners(t *testing.T) {
	a := newAuthority(t)
	b := startWithCertificates(t, a)
	for _, c := range []struct {
		secure *tls.Config
		want   byte
	}{{a.workload("shop", "cart"), success}, {a.workload("other", "cart"), notAuthorized}, {a.trust(), notAuthorized}} {
		socket := process.Must(tls.Dial("tcp", b.Address("mqtts"), c.secure))
		if d, code := connectOver(b.Soon(), socket, &paho.Connect{CleanStart: true}); code != c.want || code == success && b.subscribe(d, "staff/#") != nil {
			t.Errorf("with %d certificates: %#x, want %#x and the rights of the role", len(c.secure.Certificates), code, c.want)
		}
		socket.Close() //nolint:errcheck // the broker may have closed it
	}
	if _, code := b.connect(&paho.Connect{CleanStart: true}); code != success {
		t.Errorf("an anonymous client on the listener for it: %#x", code)
	}
}
