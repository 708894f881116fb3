package login_test

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"testing"

	"github.com/eclipse/paho.golang/paho"

	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// startWithCertificates runs a broker that gives the role staff to the workloads of the namespace shop, and admits anonymous clients
// without TLS.
func startWithCertificates(t *testing.T, a *authority, args ...string) broker {
	certFile, keyFile := certs.Write(t, a.forLoopback(), t.TempDir(), "tls")
	return start(t, `
  - name: mesh
    certificate: {name: uri}
    grants: [{match: {uri: "spiffe://example.org/ns/shop/*"}, roles: [staff]}]
  - {name: inside, anonymous: {}, listeners: [mqtt]}`, append(args, "--tls-cert", certFile, "--tls-key", keyFile, "--tls-client-ca", a.file)...)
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

// Only the node of a client knows its certificate. The messages that other nodes route must obey the certificate's placeholders too.
func TestCertificatePlaceholdersHoldForMessagesOfAllNodes(t *testing.T) {
	a := newAuthority(t)
	certFile, keyFile := certs.Write(t, a.forLoopback(), t.TempDir(), "tls")
	b := start(t, `
  - {name: devices, certificate: {name: common-name}, grants: [{match: {common-name: "*"}, roles: [unit]}]}
  - {name: users, internal: {}}
mqtt: {subscribe: filter}`, "--tls-cert", certFile, "--tls-key", keyFile, "--tls-client-ca", a.file)
	const role = `{"changes": [{"kind": "Role", "vhost": "/", "name": "unit",
		"spec": {"topics": [{"filter": "+/{certificate.organizational-unit}", "subscribe": true}]}}]}`
	if status, body := b.request(http.MethodPost, "/v1/apply", asRoot, role); status != http.StatusOK {
		t.Fatalf("apply: %d %s", status, body)
	}
	over := func(socket net.Conn, p *paho.Connect) *device {
		t.Cleanup(func() { socket.Close() }) //nolint:errcheck // the broker may have closed it
		d, code := connectOver(b.Soon(), socket, p)
		if code != success {
			t.Fatalf("the login ends with %#x", code)
		}
		return d
	}
	connect := func(id, unit string, expiry uint32, filter string) *device {
		secure := a.trust()
		secure.Certificates = []tls.Certificate{a.issue(&x509.Certificate{Subject: pkix.Name{CommonName: id, OrganizationalUnit: []string{unit}}})}
		d := over(process.Must(tls.Dial("tcp", b.Address("mqtts"), secure)), &paho.Connect{ClientID: id, Properties: &paho.ConnectProperties{SessionExpiryInterval: &expiry}})
		check(t, b.subscribe(d, filter))
		return d
	}
	connect("moved", "south", 60, "moved/south") // the next connection suspends this subscription
	devices := map[string]*device{
		"clean":      connect("clean", "north", 0, "clean/#"),
		"persistent": connect("persistent", "north", 60, "persistent/#"),
		"shared":     connect("shared", "north", 0, "$share/g/shared/#"),
		"moved":      connect("moved", "north", 60, "moved/north"),
	}
	for _, address := range b.NodeAddresses("mqtt") {
		publisher := over(process.Must(net.Dial("tcp", address)), &paho.Connect{CleanStart: true, Username: "root", Password: []byte("secret")})
		for id, d := range devices {
			for qos := range byte(2) {
				for _, unit := range []string{"south", "north"} {
					process.Must(publisher.Publish(b.Soon(), &paho.Publish{Topic: id + "/" + unit, QoS: qos, Payload: []byte(unit)}))
				}
				for what := fmt.Sprintf("QoS %d for %s", qos, id); process.Receive(t, what, d.messages) != "north"; {
					t.Errorf("%s: got the message of another unit through %s", what, address)
				}
			}
		}
	}

	// A message of a shared subscription goes to the member whose certificate allows it, whichever node chooses.
	members := map[string]*device{"east": connect("e", "east", 0, "$share/g/work/#"), "west": connect("w", "west", 60, "$share/g/work/#")}
	for _, address := range b.NodeAddresses("mqtt") {
		publisher := over(process.Must(net.Dial("tcp", address)), &paho.Connect{CleanStart: true, Username: "root", Password: []byte("secret")})
		for unit, d := range members {
			for range 4 {
				process.Must(publisher.Publish(b.Soon(), &paho.Publish{Topic: "work/" + unit, QoS: 1, Payload: []byte(unit)}))
				process.Receive(t, "the message for "+unit, d.messages)
			}
		}
	}
}
