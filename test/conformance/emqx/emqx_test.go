// Package emqx_test sends the requests of EMQX 5 to the broker, and checks their effects with the MQTT client Paho.
package emqx_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"

	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
	"github.com/turnstone-mq/turnstone/internal/testkit/web"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

// The scenarios know nothing but client.env. What they have stored is there after a kill.
func TestAfterOneCommand(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	p := process.StartAlone(t, []string{"mqtt", "http"}, "--dialect", "emqx", "--data", data)
	connect := func() broker {
		const script = `. "$0"; echo "$EMQX_API_URL $EMQX_API_KEY $EMQX_API_SECRET $MQTT_HOST:$MQTT_PORT $MQTT_USERNAME $MQTT_PASSWORD"`
		v := strings.Fields(string(process.Must(exec.Command("sh", "-ec", script, filepath.Join(data, "client.env")).Output())))
		return broker{T: t, apis: v[:1], key: v[1], secret: v[2], mqtt: v[3:4], user: v[4], password: v[5], turn: new(atomic.Uint32)}
	}
	connect().runScenarios()
	p.Restart()
	b := connect()
	b.call("GET /actions/http:store", "", 200, `{"connector": "site"}`)
	b.call("GET /rules/forward", "", 200, `{"actions": ["http:store"]}`)
	b.apis = []string{"http://" + p.Address("http") + "/v1"}
	b.await("GET /list/rules?name=connector", `{"items": [{"state": "disabled", "error": null}]}`)
}

// Requests and connections go to the nodes in turn.
func TestOnThreeNodes(t *testing.T) {
	t.Parallel()
	const key, secret = "key", "secret-of-the-test"
	file := filepath.Join(t.TempDir(), "turnstone.yaml")
	process.Check(t, os.WriteFile(file, []byte("fleets: [{dialect: emqx}]\nstorage: {shards: 3}\n"), 0o600))
	panics.Watch(t)
	c, err := loopback.Start(t.Context(), loopback.Options{
		Program: process.Command().Path, Dir: t.TempDir(), Size: 3, Schemes: []string{"mqtt"}, User: key, Password: secret,
		Args: []string{"--config", file, "--user", key + ":" + secret},
	})
	process.Check(t, err)
	defer c.Close()
	b := broker{T: t, key: key, secret: secret, user: "service", password: "password", turn: new(atomic.Uint32)}
	for _, n := range c.Nodes {
		b.apis, b.mqtt = append(b.apis, "http://"+n.Address("http")+"/api/v5"), append(b.mqtt, n.Address("mqtt"))
	}
	b.call("POST "+users, `{"user_id": "service", "password": "password", "is_superuser": true}`, 201, "")
	b.runScenarios()
}

func TestWithoutTheDialect(t *testing.T) {
	t.Parallel()
	p := process.StartAlone(t, []string{"mqtt", "http"})
	b := broker{T: t, apis: []string{"http://" + p.Address("http") + "/api/v5"}, mqtt: []string{p.Address("mqtt")}, turn: new(atomic.Uint32)}
	b.key, b.secret, b.user, b.password = "guest", "guest", "guest", "guest"
	b.call("GET /clients", "", 404, `{"error": "Object Not Found"}`)
	if b.connect("plain").maySubscribe("$queue/jobs/#") {
		t.Error("$queue/ does not name a queue")
	}
}

// A broker is the addresses of all nodes, with an API key and an MQTT user.
type broker struct {
	*testing.T
	apis, mqtt                  []string
	key, secret, user, password string
	turn                        *atomic.Uint32
}

func (b broker) next(of []string) string { return of[int(b.turn.Add(1))%len(of)] }

func (b broker) send(request, body string) (status int, response string) {
	b.Helper()
	method, path, _ := strings.Cut(request, " ")
	r := web.Call(b, method, b.next(b.apis)+path, body, web.As(b.key, b.secret))
	return r.Status, r.Body
}

// call checks the status of a response and a part of its body; see has.
func (b broker) call(request, body string, status int, part string) string {
	b.Helper()
	got, response := b.send(request, body)
	if got != status || !has(response, part) {
		b.Fatalf("%s %s: %d %s\nwant %d with %s", request, body, got, response, status, part)
	}
	return response
}

// await repeats a request until its response has a part.
func (b broker) await(request, part string) {
	b.Helper()
	process.Patience.Succeeds(b, func() error {
		if _, response := b.send(request, ""); !has(response, part) {
			return fmt.Errorf("%s: %s\nwant %s", request, response, part)
		}
		return nil
	})
}

// has reports whether a text has a part. A part in JSON may leave out the members of objects, and any other part is a substring.
func has(text, part string) bool {
	var got, want any
	if json.Unmarshal([]byte(part), &want) != nil {
		return strings.Contains(text, part)
	}
	return json.Unmarshal([]byte(text), &got) == nil && covers(got, want)
}

func covers(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		members, ok := got.(map[string]any)
		for name, value := range want {
			ok = ok && covers(members[name], value)
		}
		return ok
	case []any:
		elements, ok := got.([]any)
		return ok && slices.EqualFunc(elements, want, covers)
	}
	return got == want
}

func decode[T any](b broker, text string) (out T) {
	b.Helper()
	process.Check(b, json.Unmarshal([]byte(text), &out))
	return out
}

type client struct {
	broker
	*paho.Client
	messages chan *paho.Publish
}

// dial returns the reason code of CONNACK. The session of an id that ends in -lasting outlives its connection.
func (b broker) dial(id string) (client, byte) {
	b.Helper()
	conn := process.Must(net.Dial("tcp", b.next(b.mqtt)))
	b.Cleanup(func() { conn.Close() }) //nolint:errcheck // the broker may have closed it
	c := client{broker: b, messages: make(chan *paho.Publish, 100)}
	c.Client = paho.NewClient(paho.ClientConfig{Conn: packets.NewThreadSafeConn(conn), OnPublishReceived: []func(paho.PublishReceived) (bool, error){
		func(p paho.PublishReceived) (bool, error) {
			c.messages <- p.Packet
			return true, nil
		},
	}})
	p := &paho.Connect{ClientID: id, KeepAlive: 45, CleanStart: true, Username: b.user, UsernameFlag: true, Password: []byte(b.password), PasswordFlag: true}
	if strings.HasSuffix(id, "-lasting") {
		p.Properties = &paho.ConnectProperties{SessionExpiryInterval: new(uint32(600))}
	}
	ack, err := c.Connect(b.Context(), p)
	if ack == nil {
		b.Fatal(err)
	}
	return c, ack.ReasonCode
}

func (b broker) connect(id string, filters ...string) client {
	b.Helper()
	c, code := b.dial(id)
	if code != 0 || slices.ContainsFunc(filters, func(f string) bool { return !c.maySubscribe(f) }) {
		b.Fatalf("%s cannot connect (code %#x) or subscribe to %q", id, code, filters)
	}
	return c
}

func (b broker) refuses(id string, want byte) {
	b.Helper()
	if _, code := b.dial(id); code != want {
		b.Fatalf("CONNACK of %s has the code %#x, want %#x", id, code, want)
	}
}

func (c client) maySubscribe(filter string) bool {
	_, err := c.Subscribe(c.Context(), &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{{Topic: filter, QoS: 2, RetainAsPublished: true}}})
	return err == nil
}

func (c client) publish(topic, payload string) {
	c.Helper()
	_, err := c.Publish(c.Context(), &paho.Publish{Topic: topic, QoS: 1, Payload: []byte(payload)})
	process.Check(c, err)
}

// expect returns the next message, whose topic has an ending and whose payload has a part.
func (c client) expect(ending, part string) *paho.Publish {
	c.Helper()
	m := process.Receive(c, "a message on "+ending, c.messages)
	if !strings.HasSuffix(m.Topic, ending) || !has(string(m.Payload), part) {
		c.Fatalf("got %s on %s, want %s on %s", m.Payload, m.Topic, cmp.Or(part, "anything"), ending)
	}
	return m
}
