package rabbitmq_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	amqp10 "github.com/Azure/go-amqp"
	paho "github.com/eclipse/paho.mqtt.golang"
	amqp091 "github.com/rabbitmq/amqp091-go"

	broker "github.com/turnstone-mq/turnstone/test/kit/process"
	"github.com/turnstone-mq/turnstone/test/kit/scenario"
)

// A recorder is a service for rabbitmq_auth_backend_http that allows everything.
type recorder struct {
	url    string
	mu     sync.Mutex
	byUser map[string]map[string]bool // guarded by mu
}

func startRecorder(t *testing.T) *recorder {
	r := &recorder{byUser: make(map[string]map[string]bool)}
	s := httptest.NewServer(r)
	t.Cleanup(s.Close)
	r.url = s.URL
	return r
}

func (r *recorder) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	body, _ := io.ReadAll(request.Body)
	fields, _ := url.ParseQuery(string(body))
	user := fields.Get("username")
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byUser[user] == nil {
		r.byUser[user] = make(map[string]bool)
	}
	r.byUser[user][fmt.Sprint(request.Method, " ", request.URL, " ", request.Header.Get("Content-Type"), " ", fields.Encode())] = true
	if fmt.Fprint(w, "allow"); request.URL.Path == "/user" {
		fmt.Fprint(w, " Shop management")
	}
}

// requests returns the different requests about a user. RabbitMQ repeats them for each channel, and Turnstone does not.
func (r *recorder) requests(user string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(maps.Keys(r.byUser[user]))
}

// TestRequestsToALoginService runs the same clients against both brokers, each under a user name of its own.
func TestRequestsToALoginService(t *testing.T) {
	theirService, ourService, mqttPort := startRecorder(t), startRecorder(t), scenario.Port(broker.FreeAddresses(t, "mqtt")["mqtt"])
	theirs := startRabbitMQ(t, "rabbitmq_mqtt,rabbitmq_auth_backend_http", fmt.Sprintf(`mqtt.listeners.tcp.1 = 127.0.0.1:%s
auth_backends.1 = internal
auth_backends.2 = http
auth_http.http_method = post
auth_http.user_path = %[2]s/user
auth_http.vhost_path = %[2]s/vhost
auth_http.resource_path = %[2]s/resource
auth_http.topic_path = %[2]s/topic
`, mqttPort, theirService.url))
	theirs.mqtt = "127.0.0.1:" + mqttPort

	file := filepath.Join(t.TempDir(), "turnstone.yaml")
	broker.Check(t, os.WriteFile(file, fmt.Appendf(nil, `auth:
  sources:
  - name: service
    http:
      rabbitmq: {userURL: "%s/user", virtualHostURL: "%[1]s/vhost", resourceURL: "%[1]s/resource", topicURL: "%[1]s/topic"}
`, ourService.url), 0o600))
	ours := startTurnstone(t, "--config", file)

	for _, c := range serviceClients {
		t.Run(c.name, func(t *testing.T) {
			c.run(visitor{t, theirs, c.name})
			want := theirService.requests(c.name)
			t.Logf("RabbitMQ asks:\n%s", strings.Join(want, "\n"))
			c.run(visitor{t, ours, c.name})
			if got := ourService.requests(c.name); len(want) == 0 || !slices.Equal(got, want) {
				t.Errorf("Turnstone asks:\n%s", strings.Join(got, "\n"))
			}
		})
	}
}

// serviceClients run in their order: the first declares what the others use.
var serviceClients = []struct {
	name string
	run  func(v visitor)
}{
	{"declare", func(v visitor) {
		ch := v.channel()
		v.check(ch.ExchangeDeclare("events", "topic", true, false, false, false, nil))
		v.check(ch.ExchangeDeclare("work", "direct", true, false, false, false, amqp091.Table{"alternate-exchange": "events"}))
		broker.Must(ch.QueueDeclare("a b&c=ü", true, false, false, false, nil))
		broker.Must(ch.QueueDeclare("orders", true, false, false, false, amqp091.Table{"x-dead-letter-exchange": "amq.topic"}))
	}},
	{"passive", func(v visitor) {
		ch := v.channel()
		v.check(ch.ExchangeDeclarePassive("events", "topic", true, false, false, false, nil))
		broker.Must(ch.QueueDeclarePassive("orders", true, false, false, false, nil))
	}},
	{"bind", func(v visitor) {
		ch := v.channel()
		v.check(ch.QueueBind("orders", "order.*.a/b.#", "events", false, nil))
		v.check(ch.QueueBind("orders", "key", "work", false, nil))
		v.check(ch.ExchangeBind("events", "x.+", "amq.topic", false, nil))
	}},
	{"publish", func(v visitor) {
		ch := v.channel()
		v.check(ch.Confirm(false))
		for _, to := range [][2]string{{"", "orders"}, {"work", "key"}, {"events", "order.1.a/b"}, {"events", ""}} {
			broker.Must(ch.PublishWithDeferredConfirm(to[0], to[1], false, false, amqp091.Publishing{})).Wait()
		}
	}},
	{"consume", func(v visitor) {
		ch := v.channel()
		_, _, err := ch.Get("a b&c=ü", true)
		v.check(err)
		<-broker.Must(ch.Consume("orders", "", true, false, false, false, nil))
	}},
	{"amqp10", func(v visitor) {
		ctx := v.Context()
		c := broker.Must(amqp10.Dial(ctx, "amqp://"+v.server.amqp, &amqp10.ConnOptions{SASLType: amqp10.SASLTypePlain(v.user, password)}))
		session := broker.Must(c.NewSession(ctx, nil))
		for _, address := range []string{"/queues/orders", "/exchanges/events/order.2.a%2Fb"} {
			v.check(broker.Must(session.NewSender(ctx, address, nil)).Send(ctx, amqp10.NewMessage([]byte("m")), nil))
		}
		broker.Must(broker.Must(session.NewReceiver(ctx, "/queues/orders", nil)).Receive(ctx, nil))
		v.check(c.Close())
	}},
	{"mqtt-publish", func(v visitor) {
		v.await(v.device(true).Publish("a/b", 1, false, "m"))
	}},
	{"mqtt-qos0", func(v visitor) {
		v.await(v.device(true).Subscribe("a/+/c/#", 0, nil))
	}},
	{"mqtt-qos1", func(v visitor) {
		v.await(v.device(false).Subscribe("a/+", 1, nil))
	}},
	{"mqtt-qos0-session", func(v visitor) {
		v.await(v.device(false).Subscribe("a/+", 0, nil))
	}},
	{"http", func(v visitor) {
		if r := v.server.call(request{user: v.user, method: "PUT", path: "queues/%2F/web", body: `{"durable": true}`}); r.status != http.StatusCreated {
			v.Errorf("the status is %d", r.status)
		}
	}},
	{"delete", func(v visitor) {
		ch := v.channel()
		v.check(ch.QueueUnbind("orders", "order.*.a/b.#", "events", nil))
		broker.Must(ch.QueuePurge("a b&c=ü", false))
		broker.Must(ch.QueueDelete("orders", false, false, false))
		v.check(ch.ExchangeDelete("work", false, false))
	}},
}

// A visitor is a user of the service at one of the brokers.
type visitor struct {
	*testing.T
	server *server
	user   string
}

func (v visitor) check(err error) {
	v.Helper()
	broker.Check(v.T, err)
}

func (v visitor) channel() *amqp091.Channel {
	c, err := amqp091.Dial("amqp://" + v.user + ":" + password + "@" + v.server.amqp)
	v.check(err)
	v.Cleanup(func() { v.check(c.Close()) })
	return broker.Must(c.Channel())
}

func (v visitor) device(clean bool) paho.Client {
	o := paho.NewClientOptions().AddBroker("tcp://" + v.server.mqtt).SetProtocolVersion(4).SetAutoReconnect(false)
	c := paho.NewClient(o.SetUsername(v.user).SetPassword(password).SetClientID("id-" + v.user).SetCleanSession(clean))
	v.await(c.Connect())
	v.Cleanup(func() { c.Disconnect(0) })
	return c
}

func (v visitor) await(token paho.Token) {
	v.Helper()
	if !token.WaitTimeout(broker.WaitTimeout) {
		v.Fatal("the broker does not answer")
	}
	v.check(token.Error())
}
