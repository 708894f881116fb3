package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	amqp10 "github.com/Azure/go-amqp"
	"github.com/coder/websocket"
	mqtt "github.com/eclipse/paho.mqtt.golang"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// from dials as a load balancer does that passes on a connection of a client at an address; an empty one is its own.
func from(address string) func(ctx context.Context, network, to string) (net.Conn, error) {
	return func(ctx context.Context, network, to string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, to)
		if err != nil || address == "" {
			return conn, err
		}
		_, err = fmt.Fprintf(conn, "PROXY TCP4 %s 127.0.0.1 4660 5672\r\n", address)
		return conn, err
	}
}

// TestDefaultPasswordOfAnImport: definitions of RabbitMQ mostly have guest as an administrator with the password guest. It is
// right from loopback addresses alone, whatever the listener and the mechanism, and counts by the address that a balancer says.
func TestDefaultPasswordOfAnImport(t *testing.T) {
	dir := t.TempDir()
	write := func(name, content string) string {
		t.Helper()
		return testfile.Write(t, filepath.Join(dir, name), content)
	}
	definitions := write("definitions.json", `{"rabbit_version": "3.13.7", "vhosts": [{"name": "/"}],
		"users": [{"name": "guest", "password_hash": "AQIDBEMMOXwY6PKx/JKP9PAqfsb4ozuD0Ta3pxxa9gEYBMmD", "hashing_algorithm": "rabbit_password_hashing_sha256", "tags": ["administrator"]}],
		"permissions": [{"user": "guest", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"}]}`)
	file := write("turnstone.yaml", "proxyProtocol: {trustedNetworks: [127.0.0.0/8]}\ndefinitions: "+definitions+"\n")
	p := start(t, "--config", file, "--data", filepath.Join(dir, "data"), "--listen", "mqtt://127.0.0.1:0", "--listen", "ws://127.0.0.1:0",
		"--listen", "amqp://127.0.0.1:0", "--listen", "tcp://127.0.0.1:0", "--listen", anyHTTP)

	throughMQTT := func(address string, scheme string) error {
		o := mqtt.NewClientOptions().AddBroker("tcp://" + p.address(scheme)).SetUsername("guest").SetPassword("guest").SetConnectTimeout(waitTimeout)
		o.SetAutoReconnect(false).SetProtocolVersion(4)
		o.SetCustomOpenConnectionFn(func(_ *url.URL, _ mqtt.ClientOptions) (net.Conn, error) {
			if scheme != "ws" {
				return from(address)(t.Context(), "tcp", p.address(scheme))
			}
			ws, _, err := websocket.Dial(t.Context(), "ws://"+p.address(scheme), &websocket.DialOptions{
				Subprotocols: []string{"mqtt"}, HTTPClient: &http.Client{Transport: &http.Transport{DialContext: from(address)}},
			})
			if err != nil {
				return nil, err
			}
			return websocket.NetConn(t.Context(), ws, websocket.MessageBinary), nil
		})
		c := mqtt.NewClient(o)
		token := c.Connect()
		token.Wait()
		if token.Error() == nil {
			c.Disconnect(0)
		}
		return token.Error()
	}
	throughAMQP := func(address, scheme string, auth amqp.Authentication) error {
		conn, err := amqp.DialConfig("amqp://"+p.address(scheme), amqp.Config{
			SASL: []amqp.Authentication{auth},
			Dial: func(network, to string) (net.Conn, error) {
				conn, err := from(address)(t.Context(), network, to)
				if err == nil {
					err = conn.SetDeadline(time.Now().Add(waitTimeout)) // the client takes it off
				}
				return conn, err
			},
		})
		if err == nil {
			err = conn.Close()
		}
		return err
	}
	ways := map[string]func(address string) error{
		"MQTT":                func(a string) error { return throughMQTT(a, "mqtt") },
		"MQTT over WebSocket": func(a string) error { return throughMQTT(a, "ws") },
		"MQTT by first bytes": func(a string) error { return throughMQTT(a, "tcp") },
		"AMQP with PLAIN": func(a string) error {
			return throughAMQP(a, "amqp", &amqp.PlainAuth{Username: "guest", Password: "guest"})
		},
		"AMQP with AMQPLAIN": func(a string) error {
			return throughAMQP(a, "amqp", &amqp.AMQPlainAuth{Username: "guest", Password: "guest"})
		},
		"AMQP by first bytes": func(a string) error {
			return throughAMQP(a, "tcp", &amqp.PlainAuth{Username: "guest", Password: "guest"})
		},
		"AMQP 1.0 with PLAIN":  func(a string) error { return throughAMQP10(t, p.address("amqp"), a) },
		"the admin API (GET)":  func(a string) error { return throughHTTP(t, p.address("http"), a, http.MethodGet, "/v1/definitions") },
		"the admin API (POST)": func(a string) error { return throughHTTP(t, p.address("http"), a, http.MethodPost, "/v1/apply") },
	}
	for name, login := range ways {
		if err := login(""); err != nil {
			t.Errorf("%s from this machine: %v", name, err)
		}
		if err := login("203.0.113.5"); err == nil {
			t.Errorf("%s from elsewhere: guest is let in", name)
		}
	}
	said := 0
	p.stop()
	for _, line := range p.past {
		if text, _ := json.Marshal(line); strings.Contains(string(text), "auth.defaultPasswords") {
			repeated, _ := line["repeated"].(float64)
			said += max(int(repeated), 1)
		}
	}
	if said != len(ways) {
		t.Errorf("the log says %d times why guest was refused, wanted %d: %v", said, len(ways), p.past)
	}
}

func throughAMQP10(t *testing.T, to, address string) error {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	socket, err := from(address)(ctx, "tcp", to)
	if err != nil {
		return err
	}
	conn, err := amqp10.NewConn(ctx, socket, &amqp10.ConnOptions{SASLType: amqp10.SASLTypePlain("guest", "guest")})
	if err != nil {
		return errors.Join(err, socket.Close())
	}
	return conn.Close()
}

func throughHTTP(t *testing.T, to, address, method, path string) error {
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+to+path, strings.NewReader("{}"))
	if err != nil {
		return err
	}
	r.SetBasicAuth("guest", "guest")
	r.Header.Set("Content-Type", "application/json")
	transport := &http.Transport{DialContext: from(address)}
	defer transport.CloseIdleConnections()
	response, err := (&http.Client{Transport: transport, Timeout: waitTimeout}).Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return &client.Error{Status: response.StatusCode}
	}
	return nil
}

// TestImportWithoutAdministrator: guest stays until --user makes an administrator.
func TestImportWithoutAdministrator(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "definitions.json")
	testfile.Write(t, file, `{"vhosts": [{"name": "/"}], "users": [{"name": "app", "password": "pw", "tags": ""}]}`)
	p := start(t, "--data", filepath.Join(dir, "data"), "--listen", anyHTTP)
	const first = "translated: users: they are the first of this broker"
	out, err := command("definitions", "import", "--dry-run", "--url", "http://"+p.address("http"), file).CombinedOutput()
	if err != nil || !strings.Contains(string(out), first) {
		t.Errorf("a dry run printed %s, %v", out, err)
	}
	out, err = command("definitions", "import", "--url", "http://"+p.address("http"), file).CombinedOutput()
	if err != nil || !strings.Contains(string(out), first) {
		t.Errorf("import printed %s, %v", out, err)
	}
	if _, err := p.api("guest", "guest").Objects(t.Context(), "", ""); err != nil {
		t.Errorf("guest after the import: %v", err)
	}
	p.stop()
	p = start(t, "--data", filepath.Join(dir, "data"), "--listen", anyHTTP, "--user", "root:secret")
	if _, err := p.api("root", "secret").Objects(t.Context(), "", ""); err != nil {
		t.Errorf("the administrator of --user: %v", err)
	}
	if _, err := p.api("guest", "guest").Objects(t.Context(), "", ""); err == nil {
		t.Error("guest stays beside an administrator")
	}
	p.stop()
	p = start(t, "--data", filepath.Join(dir, "data"), "--listen", anyHTTP, "--user", "other:secret")
	if _, err := p.api("other", "secret").Objects(t.Context(), "", ""); err == nil {
		t.Error("--user makes an administrator beside one that is there")
	}
	p.stop()
}
