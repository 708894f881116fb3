package mqtt

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// TestIdentityAsUsername: after an import from Mosquitto, a device that no file names logs in by its certificate, whatever
// password it sends, and keeps its session over a restart.
func TestIdentityAsUsername(t *testing.T) {
	i := newIssuer(t)
	i.issue("broker", &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}})
	i.issue("pump", &x509.Certificate{})
	path := func(name string) string { return filepath.Join(i.folder, name) }
	conf := fmt.Sprintf("listener 8883 127.0.0.1\ncertfile %s\nkeyfile %s\ncafile %s\nrequire_certificate true\nuse_identity_as_username true\nacl_file acl\n",
		path("broker.pem"), path("broker.key"), path("ca.pem"))
	for name, text := range map[string]string{"mosquitto.conf": conf, "acl": "pattern plant/%u\n"} {
		testfile.Write(t, path(name), text)
	}
	run(t, process.Command().Path, "import", "mosquitto", path("mosquitto.conf"), "--folder", i.folder)
	b := startTLS(t, "--config", path("turnstone.yaml"), "--user", "admin:secret")

	pair, err := tls.LoadX509KeyPair(path("pump.pem"), path("pump.key"))
	if err != nil {
		t.Fatal(err)
	}
	authority, err := os.ReadFile(path("ca.pem"))
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		t.Fatalf("read the authority: %v", err)
	}
	complete := func(token paho.Token) {
		t.Helper()
		if !token.WaitTimeout(waitTimeout) || token.Error() != nil {
			t.Fatalf("no answer, or the error %v", token.Error())
		}
	}
	topics := make(chan string, 2)
	connect := func() paho.Client {
		c := paho.NewClient(paho.NewClientOptions().AddBroker("ssl://" + b.Address("mqtts")).SetClientID("c").SetCleanSession(false).
			SetUsername("dummy").SetPassword("dummy").SetAutoReconnect(false).
			SetTLSConfig(&tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots, MinVersion: tls.VersionTLS12}).
			SetDefaultPublishHandler(func(_ paho.Client, m paho.Message) { topics <- m.Topic() }))
		complete(c.Connect())
		t.Cleanup(func() { c.Disconnect(0) })
		return c
	}
	complete(connect().Subscribe("#", 1, nil))
	b.Restart()
	c := connect()
	complete(c.Publish("plant/dummy", 1, false, "m"))
	complete(c.Publish("plant/pump", 1, false, "m"))
	select {
	case got := <-topics:
		if got != "plant/pump" {
			t.Errorf("the device received %s", got)
		}
	case <-time.After(waitTimeout):
		t.Error("the device received nothing")
	}
}
