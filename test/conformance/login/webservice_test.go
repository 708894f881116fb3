package login_test

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/Azure/go-amqp"
	"github.com/eclipse/paho.golang/paho"

	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// A webService speaks RabbitMQ's dialect. It admits the password "right", and allows all names and keys that lack its forbidden word.
type webService struct {
	url       string
	forbidden atomic.Value
	broken    atomic.Value // the path that fails
	topics    atomic.Int64 // questions
}

func startWebService(t *testing.T) *webService {
	s := new(webService)
	s.forbidden.Store("secret")
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

func (s *webService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/topic" {
		s.topics.Add(1)
	}
	switch {
	case s.broken.Load() == r.URL.Path:
		http.Error(w, "allow", http.StatusInternalServerError)
	case r.URL.Path == "/user" && r.FormValue("password") != "right", strings.Contains(r.FormValue("name")+r.FormValue("routing_key"), s.forbidden.Load().(string)):
		fmt.Fprint(w, "deny")
	default:
		fmt.Fprint(w, "allow")
	}
}

func (s *webService) source(cacheSeconds int) string {
	return fmt.Sprintf(`  - {name: web, cacheSeconds: %d, http: {rabbitmq: {
      userURL: "%s/user", virtualHostURL: "%[2]s/vhost", resourceURL: "%[2]s/resource", topicURL: "%[2]s/topic"}}}`, cacheSeconds, s.url)
}

// publish sends a message whose payload is its topic, and reports whether the broker has taken it.
func (b broker) publish(d *device, topic string) bool {
	_, err := d.Publish(b.Soon(), &paho.Publish{Topic: topic, QoS: 1, Payload: []byte(topic)})
	return err == nil
}

func (b broker) expectMessage(d *device, want string) {
	b.Helper()
	if got := process.Receive(b.T, "a message", d.messages); got != want {
		b.Errorf("got the message %q, want %q", got, want)
	}
}

func (b broker) connectAsRoot() *device {
	d, _ := b.connect(&paho.Connect{CleanStart: true, Username: "root", Password: []byte("secret")})
	return d
}

// dropCache returns when all nodes have dropped the answers of their sources.
func (b broker) dropCache() {
	for _, address := range b.NodeAddresses("http") {
		if status, body := b.requestAt(address, http.MethodDelete, "/v1/login-cache", asRoot, ""); status >= http.StatusMultipleChoices {
			b.Fatalf("drop the cache: %d %s", status, body)
		}
	}
}

func (b broker) connectWithSession() (*device, byte) {
	return b.connect(&paho.Connect{ClientID: "d", Username: "ann", Password: []byte("right"), Properties: &paho.ConnectProperties{SessionExpiryInterval: new(uint32(600))}})
}

func TestWebServiceDecides(t *testing.T) {
	s := startWebService(t)
	b := start(t, s.source(60))
	b.expectLogin("ann", "wrong", badPassword)
	if c := process.Must(b.dial091("ann", "right")); declare(c, "open") != nil || declare(c, "secret") == nil {
		t.Error("AMQP has other rights than the service gives")
	}
	d, _ := b.connect(&paho.Connect{CleanStart: true, Username: "ann", Password: []byte("right")})
	if b.subscribe(d, "open/+") != nil || b.subscribe(d, "secret/+") == nil || b.subscribe(d, "$queue/secret") == nil || b.publish(d, "open/secret") {
		t.Error("MQTT has other rights than the service gives")
	}
	for range 20 {
		b.publish(d, "open/1")
		b.expectMessage(d, "open/1")
	}
	if s.topics.Load() != 4 {
		t.Errorf("the service got %d questions about 4 topics", s.topics.Load())
	}

	const withWill = 0x04
	root := b.connectAsRoot()
	check(t, b.subscribe(root, "wills/+"))
	var leaving []*device
	for _, topic := range []string{"wills/secret", "wills/open"} {
		d, _ := b.connect(&paho.Connect{CleanStart: true, Username: "ann", Password: []byte("right"), WillMessage: &paho.WillMessage{Topic: topic, Payload: []byte(topic)}})
		leaving = append(leaving, d)
	}
	s.broken.Store("/topic")
	for _, d := range leaving {
		check(t, d.Disconnect(&paho.Disconnect{ReasonCode: withWill}))
	}
	b.expectMessage(root, "wills/open")
	if b.publish(d, "open/2") || b.total("turnstone_login_source_right_failures_total") != 1 {
		t.Error("a failure allows a topic, or is not counted")
	}
	b.publish(root, "open/3")
	b.expectMessage(d, "open/3")
	if len(root.messages) > 0 {
		t.Error("a refused will was published")
	}
}

func TestPublisherFollowsItsWebService(t *testing.T) {
	s := startWebService(t)
	b := start(t, s.source(1))
	d, _ := b.connect(&paho.Connect{CleanStart: true, Username: "ann", Password: []byte("right")})
	if !b.publish(d, "open") || b.publish(d, "secret") {
		t.Fatal("the client has other rights than the service gives")
	}
	s.forbidden.Store("open")
	process.Patience.Until(t, "the new rights apply", func() bool { return !b.publish(d, "open") && b.publish(d, "secret") })
}

func TestSubscriptionsAreAskedAboutWhenTheirClientReturns(t *testing.T) {
	s := startWebService(t)
	b := start(t, s.source(60))
	attach := func() (*amqp.Receiver, error) {
		c := process.Must(amqp.Dial(b.Soon(), "amqp://"+b.Address("amqp"), &amqp.ConnOptions{ContainerID: "c", SASLType: amqp.SASLTypePlain("ann", "right")}))
		o := &amqp.ReceiverOptions{Name: "l", SourceDurability: amqp.DurabilityUnsettledState, SourceExpiryPolicy: amqp.ExpiryPolicyNever}
		return process.Must(c.NewSession(b.Soon(), nil)).NewReceiver(b.Soon(), "/exchanges/amq.topic/kept.*", o)
	}
	d, _ := b.connectWithSession()
	check(t, b.subscribe(d, "kept/+"))
	check(t, b.subscribe(d, "lost/+"))
	process.Must(attach())

	s.broken.Store("/topic")
	b.Restart()
	root := b.connectAsRoot()
	b.publish(root, "kept/1")
	if _, code := b.connectWithSession(); code != unavailable {
		t.Errorf("while the service fails, the login ends with %#x", code)
	}
	if _, err := attach(); err == nil {
		t.Error("while the service fails, a link is attached")
	}

	s.forbidden.Store("lost")
	s.broken.Store("")
	var link *amqp.Receiver
	process.Patience.Until(t, "the link is attached", func() bool { link, _ = attach(); return link != nil })
	process.Must(link.Receive(b.Soon(), nil))
	process.Patience.Until(t, "the client is admitted", func() bool {
		var code byte
		d, code = b.connectWithSession()
		return code == success
	})
	b.publish(root, "lost/1")
	b.publish(root, "kept/2")
	b.expectMessage(d, "kept/1")
	b.expectMessage(d, "kept/2")
}

func TestEMQXServiceWithClientCertificates(t *testing.T) {
	a := newAuthority(t)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q struct{ Password, Client, Topic string }
		switch err := json.NewDecoder(r.Body).Decode(&q); {
		case err == nil && q.Password == "right":
			fmt.Fprint(w, `{"result": "allow", "client_attrs": {"team": "a"}, "acl": [{"permission": "deny", "action": "all", "topic": "d1/keys"}]}`)
		case err == nil && q.Client != "" && strings.HasPrefix(q.Topic, q.Client+"/"):
			w.WriteHeader(http.StatusNoContent)
		default:
			fmt.Fprint(w, `{"result": "deny"}`)
		}
	}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{a.forLoopback()}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: a.trust().RootCAs}
	server.StartTLS()
	t.Cleanup(server.Close)
	certFile, keyFile := certs.Write(t, a.forLoopback(), t.TempDir(), "tls")
	b := start(t, fmt.Sprintf(`
  - name: fleet
    grants: [{match: {client_attrs.team: a}, roles: [staff]}]
    http:
      tls: {caFile: %q, certFile: %q, keyFile: %q}
      emqx:
        authentication: {url: %q, body: {user: "${username}", password: "${password}"}}
        authorization: {url: %[4]q, body: {client: "${clientid}", topic: "${topic}"}}`, a.file, certFile, keyFile, server.URL))
	b.expectLogin("ann", "wrong", badPassword)
	d, _ := b.connect(&paho.Connect{CleanStart: true, ClientID: "d1", Username: "ann", Password: []byte("right")})
	for topic, want := range map[string]bool{"d1/state": true, "d1/keys": false, "d2/state": false, "staff/1": true} {
		if b.publish(d, topic) != want || (b.subscribe(d, topic) == nil) != want {
			t.Errorf("the rights for %s are not %t", topic, want)
		}
	}
}

func TestMessagesAfterTheEndOfALoginNeedTheNextLogin(t *testing.T) {
	s := startWebService(t)
	b := start(t, strings.Replace(s.source(1), "name: web", "name: web, maxLoginSeconds: 3", 1))
	root := b.connectAsRoot()
	d, _ := b.connectWithSession()
	check(t, b.subscribe(d, "lost/+"))
	check(t, b.subscribe(d, "kept/+"))
	process.Receive(t, "the end of the login", d.disconnects)
	s.broken.Store("/topic")
	b.dropCache() // the broker has kept asking about the subscriptions while their client was connected
	if _, code := b.connectWithSession(); code != unavailable {
		t.Errorf("the login ends with %#x", code)
	}
	b.publish(root, "lost/1")
	b.publish(root, "kept/1")

	s.forbidden.Store("lost")
	s.broken.Store("")
	process.Patience.Until(t, "the client is admitted", func() bool {
		var code byte
		d, code = b.connectWithSession()
		return code == success
	})
	b.expectMessage(d, "kept/1")
}

func TestRenewalAsksTheWebServiceAgain(t *testing.T) {
	s := startWebService(t)
	b := start(t, strings.Replace(s.source(60), "name: web", "name: web, maxLoginSeconds: 5", 1))
	plain := []byte("\x00ann\x00right")
	connect := func(filter, will string) *device {
		d, _ := b.connect(&paho.Connect{
			CleanStart: true, Properties: &paho.ConnectProperties{AuthMethod: "PLAIN", AuthData: plain}, WillMessage: &paho.WillMessage{Topic: will},
		})
		check(t, b.subscribe(d, filter))
		return d
	}
	renews := func(d *device) bool {
		const reauthenticate = 0x19
		answer, err := d.Authenticate(b.Soon(), &paho.Auth{ReasonCode: reauthenticate, Properties: &paho.AuthProperties{AuthMethod: "PLAIN", AuthData: plain}})
		return err == nil && answer.Success
	}
	renewing, refused, lapsing := connect("kept", "will"), []*device{connect("lost", "will"), connect("kept", "lost")}, connect("kept", "will")
	s.forbidden.Store("lost")
	b.dropCache()
	for i, d := range refused {
		if renews(d) {
			t.Fatalf("client %d renews a right that it has lost", i)
		}
		if code := process.Receive(t, "DISCONNECT", d.disconnects); code != notAuthorized {
			t.Errorf("client %d gets %#x", i, code)
		}
	}
	process.Patience.Until(t, "a later login has expired", func() bool { return !renews(renewing) || len(lapsing.disconnects) > 0 })
	b.publish(b.connectAsRoot(), "kept")
	b.expectMessage(renewing, "kept")
}
