// Package login_test tests the login sources with real clients, Debian's OpenLDAP, and a provider of OpenID Connect.
package login_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/paho"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func TestMain(m *testing.M) {
	if arguments := os.Getenv(bystanderVariable); arguments != "" {
		beBystander(arguments)
		return
	}
	os.Exit(process.Main(m))
}

var check = process.Check

// A broker has the administrator root, and the role staff for the topics and queues that begin with "staff".
type broker struct{ *process.Process }

// start runs a broker with a value of auth.sources.
func start(t *testing.T, sources string, args ...string) broker {
	t.Helper()
	schemes := []string{"mqtt", "amqp", "stomp", "http"}
	if slices.Contains(args, "--tls-cert") {
		schemes = append(schemes, "mqtts")
	}
	args = append(args, "--user", "root:secret", "--config", writeFile(t, "turnstone.yaml", "auth:\n  sources:\n"+strings.TrimLeft(sources, "\n")+"\n"))
	b := broker{process.Start(t, schemes, args...)}
	const role = `{"changes": [{"kind": "Role", "vhost": "/", "name": "staff",
		"spec": {"configure": "^staff", "read": "^staff", "topics": [{"filter": "staff/#", "publish": true, "subscribe": true}]}}]}`
	if status, body := b.request(http.MethodPost, "/v1/apply", asRoot, role); status != http.StatusOK || strings.Contains(body, "refused") {
		t.Fatalf("apply: %d %s", status, body)
	}
	return b
}

func writeFile(t *testing.T, name, content string) string {
	path := filepath.Join(t.TempDir(), name)
	check(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// replaceFile changes a file in one step, as Kubernetes changes a Secret.
func replaceFile(t *testing.T, path, content string) {
	check(t, os.WriteFile(path+".new", []byte(content), 0o600))
	check(t, os.Rename(path+".new", path))
}

func basic(user, password string) func(*http.Request) {
	return func(r *http.Request) { r.SetBasicAuth(user, password) }
}

func bearer(token string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }
}

var asRoot = basic("root", "secret")

func (b broker) request(method, path string, as func(*http.Request), body string) (status int, answer string) {
	return b.requestAt(b.Address("http"), method, path, as, body)
}

func (b broker) requestAt(address, method, path string, as func(*http.Request), body string) (status int, answer string) {
	b.Helper()
	r := process.Must(http.NewRequestWithContext(b.Soon(), method, "http://"+address+path, strings.NewReader(body)))
	r.Header.Set("Content-Type", "application/json")
	as(r)
	response, err := http.DefaultClient.Do(r)
	check(b.T, err)
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body) // the broker cuts off a request whose header is too large
	return response.StatusCode, string(text)
}

// total returns the sum of a metric over its series and the nodes.
func (b broker) total(name string) (sum int) {
	for _, address := range b.NodeAddresses("http") {
		_, text := b.requestAt(address, http.MethodGet, "/metrics", asRoot, "")
		for _, found := range regexp.MustCompile(`(?m)^`+name+`(?:\{.*\})? (.*)$`).FindAllStringSubmatch(text, -1) {
			sum += int(process.Must(strconv.ParseFloat(found[1], 64)))
		}
	}
	return sum
}

// A device is a client of MQTT 5.
type device struct {
	*paho.Client
	messages    chan string
	disconnects chan byte
}

// silent is the paho.Auther of a method with one message.
type silent struct{}

func (silent) Authenticate(*paho.Auth) *paho.Auth { return nil }
func (silent) Authenticated()                     {}

// connectOver returns a device and the reason code of its CONNACK. Without a CONNACK the code is 0xff.
func connectOver(ctx context.Context, socket net.Conn, p *paho.Connect) (*device, byte) {
	d := &device{messages: make(chan string, 16), disconnects: make(chan byte, 1)}
	d.Client = paho.NewClient(paho.ClientConfig{
		Conn: socket, AuthHandler: silent{}, PacketTimeout: process.WaitTimeout,
		OnServerDisconnect: func(p *paho.Disconnect) { d.disconnects <- p.ReasonCode },
		OnPublishReceived: []func(paho.PublishReceived) (bool, error){func(r paho.PublishReceived) (bool, error) {
			d.messages <- string(r.Packet.Payload)
			return true, nil
		}},
	})
	p.UsernameFlag, p.PasswordFlag = p.Username != "", p.Password != nil
	if ack, _ := d.Connect(ctx, p); ack != nil {
		return d, ack.ReasonCode
	}
	return d, 0xff
}

func (b broker) connect(p *paho.Connect) (*device, byte) {
	b.Helper()
	socket := process.Must(net.Dial("tcp", b.Address("mqtt")))
	b.Cleanup(func() { socket.Close() }) //nolint:errcheck // the broker may have closed it
	return connectOver(b.Soon(), socket, p)
}

// The reason codes of MQTT 5.
const (
	success            = 0x00
	badPassword        = 0x86
	notAuthorized      = 0x87
	unavailable        = 0x88
	maximumConnectTime = 0xa0
)

// login returns the reason code for a user name and a password.
func (b broker) login(user, password string) byte {
	b.Helper()
	_, code := b.connect(&paho.Connect{CleanStart: true, Username: user, Password: []byte(password)})
	return code
}

func (b broker) expectLogin(user, password string, want byte) {
	b.Helper()
	if code := b.login(user, password); code != want {
		b.Errorf("the login of %q ends with %#x, want %#x", user, code, want)
	}
}

func (b broker) subscribe(d *device, filter string) error {
	_, err := d.Subscribe(b.Soon(), &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{{Topic: filter, QoS: 1}}})
	return err
}

func (b broker) dial091(user, password string) (*amqp091.Connection, error) {
	c, err := amqp091.DialConfig("amqp://"+b.Address("amqp"), amqp091.Config{SASL: []amqp091.Authentication{&amqp091.PlainAuth{Username: user, Password: password}}})
	if err == nil {
		b.Cleanup(func() { c.Close() }) //nolint:errcheck // the broker may have closed it
	}
	return c, err
}

// declare declares a queue on a new channel.
func declare(c *amqp091.Connection, queue string) error {
	ch, err := c.Channel()
	if err == nil {
		_, err = ch.QueueDeclare(queue, true, false, false, false, nil)
	}
	return err
}

// An authority signs certificates.
type authority struct {
	tls.Certificate
	file string
}

func newAuthority(t *testing.T) *authority {
	a := &authority{Certificate: certs.SelfSigned("authority")}
	a.file, _ = certs.Write(t, a.Certificate, t.TempDir(), "ca")
	return a
}

// issue signs a template.
func (a *authority) issue(template *x509.Certificate) tls.Certificate {
	template.Subject.Organization = []string{"tests"}
	return certs.Issue(&a.Certificate, template)
}

func (a *authority) forLoopback() tls.Certificate {
	return a.issue(&x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}})
}

func (a *authority) trust() *tls.Config {
	return &tls.Config{RootCAs: certs.Pool(a.Certificate), ServerName: "127.0.0.1"}
}
