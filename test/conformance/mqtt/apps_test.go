package mqtt

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// needNode skips a test without the packages of mqttjs.
func needNode(t *testing.T) {
	t.Helper()
	if _, err := os.Stat("mqttjs/node_modules/aws-iot-device-sdk"); err != nil {
		t.Skip("the packages of mqttjs are not installed: hack/test installs them with npm")
	}
}

// TestApplications runs the MQTT code of Node-RED and Zigbee2MQTT, with their default version of MQTT and with 5.0.
func TestApplications(t *testing.T) {
	if _, err := os.Stat("apps/node_modules"); err != nil {
		t.Skip("the packages of apps are not installed: hack/test installs them with npm")
	}
	for _, app := range []string{"node-red", "zigbee2mqtt"} {
		for _, version := range []string{"default", "5"} {
			t.Run(app+" "+version, func(t *testing.T) {
				if out := run(t, "node", "apps/"+app+".js", start(t).Address("mqtt"), version, t.TempDir()); !strings.Contains(out, "scenario passed") {
					t.Errorf("the scenario did not reach its end:\n%s", out)
				}
			})
		}
	}
}

// issuer signs certificates, and writes them and their keys into a folder.
type issuer struct {
	t      *testing.T
	folder string
	ca     *tls.Certificate
}

func newIssuer(t *testing.T) *issuer {
	i := &issuer{t: t, folder: t.TempDir()}
	i.issue("ca", &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature})
	return i
}

// issue writes NAME.pem and NAME.key. The first certificate signs itself and all others.
func (i *issuer) issue(name string, template *x509.Certificate) {
	i.t.Helper()
	template.Subject = pkix.Name{CommonName: name, OrganizationalUnit: []string{"things"}}
	c := certs.Issue(i.ca, template)
	i.ca = cmp.Or(i.ca, &c)
	certFile, _ := certs.Write(i.t, c, i.folder, name)
	process.Check(i.t, os.Rename(certFile, filepath.Join(i.folder, name+".pem")))
}

// TestDeviceSDKOfAWS: a device with a certificate, whose SDK sends a user name that names no user, has the access that a role allows by the
// certificate.
func TestDeviceSDKOfAWS(t *testing.T) {
	needNode(t)
	i := newIssuer(t)
	i.issue("broker", &x509.Certificate{DNSNames: []string{"localhost"}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}})
	i.issue("client", &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	b := startTLS(t, "--tls-cert", filepath.Join(i.folder, "broker.pem"), "--tls-key", filepath.Join(i.folder, "broker.key"),
		"--tls-client-ca", filepath.Join(i.folder, "ca.pem"))
	b.apply("guest",
		b.object(object.KindUser, "", "admin", object.UserSpec{Password: "admin", Tags: []string{"administrator"}}),
		b.object(object.KindUser, "", "client", object.UserSpec{}),
		b.object(object.KindRole, "/", "things", object.RoleSpec{Users: []string{"*"}, Topics: []object.RoleRule{
			{Filter: "{certificate.organizational-unit}/%c/#", Publish: true, Subscribe: true},
		}}),
	)
	_, port, err := net.SplitHostPort(b.Address("mqtts"))
	if err != nil {
		t.Fatal(err)
	}
	run(t, "node", "mqttjs/aws.js", "localhost", port, i.folder) // the SDK sends its host as the server name, which must be no address
}
