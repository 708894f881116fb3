package link_test

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// A device is an MQTT client.
type device struct {
	*testing.T
	client mqtt.Client
}

func (b *broker) device() device {
	b.Helper()
	o := mqtt.NewClientOptions().AddBroker("tcp://" + b.address("mqtt")).SetClientID(rand.Text()).SetUsername(user).SetPassword(password)
	d := device{b.T, mqtt.NewClient(o.SetAutoReconnect(false))}
	d.wait(d.client.Connect())
	b.Cleanup(func() { d.client.Disconnect(0) })
	return d
}

func (d device) wait(token mqtt.Token) {
	d.Helper()
	if !token.WaitTimeout(process.WaitTimeout) {
		d.Fatal("the broker does not answer")
	}
	check(d, token.Error())
}

func (d device) publish(topic, payload string, retain bool) {
	d.Helper()
	d.wait(d.client.Publish(topic, 1, retain, payload))
}

// subscribe returns a function that expects the next messages of a filter, each as TOPIC=PAYLOAD.
func (d device) subscribe(filter string) (expect func(...string)) {
	d.Helper()
	messages := make(chan string, 100)
	d.wait(d.client.Subscribe(filter, 1, func(_ mqtt.Client, m mqtt.Message) { messages <- m.Topic() + "=" + string(m.Payload()) }))
	return func(want ...string) {
		d.Helper()
		for _, w := range want {
			if got := process.Receive(d, w, messages); got != w {
				d.Fatalf("got %s instead of %s", got, w)
			}
		}
	}
}

func TestBridgesCarryTopicsBothWays(t *testing.T) {
	here, there := pair(t)
	near, far := here.device(), there.device()
	for _, c := range []struct{ scheme, protocol string }{{"mqtt", "mqtt311"}, {"ws", "mqtt5"}} {
		p, q := c.protocol+"/", "site/"+c.protocol+"/"
		near.publish(p+"old", "here", true)
		seenFar := far.subscribe(q + "#")
		here.link(c.protocol, client.LinkRunning, `"topics": [{"filter": "#", "direction": "both", "sourcePrefix": %q, "targetPrefix": %q}], "set": {"timestamp": true}, "target": %s`,
			p, q, there.end(c.scheme, `"protocol": "`+c.protocol+`"`))
		seenFar(q + "old=here")
		seenNear := near.subscribe(p + "#")
		seenNear(p + "old=here")
		for _, n := range []string{"1", "2"} { // an echo of the first round would come before the second
			far.publish(q+"a.b", n, true)
			seenNear(p + "a.b=" + n)
			near.publish(p+"c", n, false)
			seenNear(p + "c=" + n)
			seenFar(q+"a.b="+n, q+"c="+n)
		}
		here.device().subscribe(p + "a.b")(p + "a.b=2")
		here.awaitLink(c.protocol, "has moved each message once", func(l client.Link) bool { return l.Moved == 5 && l.Errors == 0 })
		here.delete(object.KindLink, c.protocol)
		poll.Within(there.patience).Succeeds(there, func() error {
			page, err := there.admin.ListSessions(t.Context(), client.Query{Name: "^ts", Regex: true})
			if err == nil && slices.ContainsFunc(page.Items, func(s client.Session) bool { return len(s.Subscriptions) > 0 || s.Connection != 0 }) {
				err = fmt.Errorf("the link's session still collects messages: %+v", page.Items)
			}
			return err
		})
	}
}

func TestWebhooksPostEventsAndRetry(t *testing.T) {
	requests := make(chan string, 100)
	var calls atomic.Int32
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch body, _ := io.ReadAll(r.Body); {
		case calls.Add(1) == 1:
			w.WriteHeader(http.StatusServiceUnavailable)
		case strings.Contains(string(body), "invalid"):
			w.WriteHeader(http.StatusBadRequest)
		default:
			requests <- r.RequestURI + " " + string(body)
		}
	}))
	defer service.Close()
	here, _ := start(t)
	here.link("hook", client.LinkRunning, `"topics": [{"filter": "plant/+"}], "deadLetterQueue": "dead", "target": {"urls": ["%s/in/${topic.2}?key=${secret.key}"],
		"http": {"headers": {"Content-Type": "application/json"}, "body": "{\"text\": \"${payload}\"}", "secrets": {"key": "hunter2"}}}`, service.URL)
	d := here.device()
	d.publish("plant/a?b", `say "hi"`, false)
	d.publish("plant/x", "invalid", false)
	d.publish("plant/y", "last", false)
	for _, want := range []string{`/in/a%3Fb?key=hunter2 {"text": "say \"hi\""}`, `/in/y?key=hunter2 {"text": "last"}`} {
		if got := process.Receive(t, "a request", requests); got != want {
			t.Errorf("got the request %s, want %s", got, want)
		}
	}
	here.awaitQueue("dead", 1)
	if l := here.awaitLink("hook", "has counted", func(l client.Link) bool { return l.Moved == 2 && l.Refused == 1 }); strings.Contains(fmt.Sprint(l), "hunter2") {
		t.Errorf("the list shows a secret: %+v", l)
	}

	here.apply(object.Change{Object: process.Must(object.New(object.KindVirtualHost, "", "/", object.VirtualHostSpec{Events: []object.EventKind{object.EventConnected}}))})
	here.link("events", client.LinkRunning, `"topics": [{"filter": "$events/clients/+/connected"}], "target": {"urls": ["%s/events"]}`, service.URL)
	here.device()
	if got := process.Receive(t, "an event", requests); !strings.HasPrefix(got, "/events {") || !strings.Contains(got, user) {
		t.Errorf("got the request %s", got)
	}
}

// Both directions of a bridge share a connection, which the direction that is done first must leave to the other.
func TestAPausedBridgeMakesNoDuplicates(t *testing.T) {
	here, _ := start(t)
	there, _ := start(t)
	const messages, spec = 20_000, `"topics": [{"filter": "t/#", "direction": "both"}], "target": %s, "paused": %v`
	there.put(object.KindQueue, "q", durable)
	check(t, there.channel().QueueBind("q", "t.#", "amq.topic", false, nil))
	here.link("l", client.LinkRunning, spec, there.end("mqtt", ""), false)
	here.link("l", client.LinkPaused, spec, there.end("mqtt", ""), true)
	here.publish("amq.topic", "t.a", 0, messages)
	here.link("l", client.LinkRunning, spec, there.end("mqtt", ""), false)
	here.link("l", client.LinkPaused, spec, there.end("mqtt", ""), true)
	here.link("l", client.LinkRunning, spec, there.end("mqtt", ""), false)
	deliveries, _ := there.consume("q")
	expect(t, deliveries, 0, messages)
}

func TestAPauseMakesNoDuplicates(t *testing.T) {
	var calls atomic.Int32
	service := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		calls.Add(1)
		<-time.After(10 * time.Millisecond) // a slow service
	}))
	defer service.Close()
	here, _ := start(t)
	here.put(object.KindQueue, "q", durable)
	const messages, spec = 1000, `"source": {"queue": "q"}, "target": {"urls": [%q]}, "paused": %v`
	here.publish("", "q", 0, messages)
	here.link("l", client.LinkRunning, spec, service.URL, false)
	here.awaitLink("l", "settles as it goes", func(l client.Link) bool { return l.Moved > 0 && l.Moved < messages })
	here.link("l", client.LinkPaused, spec, service.URL, true)
	here.awaitLink("l", "has stopped", func(l client.Link) bool { return l.Node != "" })
	here.awaitQueue("q", messages-int(calls.Load()))
}
