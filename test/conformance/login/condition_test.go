package login_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/paho"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// withWill is the reason of a DISCONNECT that has the will published.
const withWill = 0x04

// TestConditionsOnQoSAndRetain gives the same rights by an acl and by a service: QoS 1 without the retain flag.
func TestConditionsOnQoSAndRetain(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.FormValue("user") == "listed":
			fmt.Fprint(w, `{"result": "allow", "acl": [{"permission": "deny", "action": "publish", "topic": "#", "retain": true},
				{"permission": "allow", "action": "all", "topic": "#", "qos": 1}, {"permission": "deny", "action": "all", "topic": "#"}]}`)
		case r.FormValue("user") == "asked", r.FormValue("mode") == "1 false":
			fmt.Fprint(w, `{"result": "allow"}`)
		default:
			fmt.Fprint(w, `{"result": "deny"}`)
		}
	}))
	t.Cleanup(server.Close)
	b := start(t, fmt.Sprintf(`
  - name: fleet
    http:
      emqx:
        authentication: {url: %q, form: true, body: {user: "${username}"}}
        authorization: {url: %[1]q, form: true, body: {topic: "${topic}", mode: "${qos} ${retain}"}}`, server.URL))
	root := b.connectAsRoot()
	for _, user := range []string{"listed", "asked"} {
		connect := func(id string, expiry uint32, will *paho.WillMessage) *device {
			d, _ := b.connect(&paho.Connect{
				ClientID: user + id, Username: user, Password: []byte("any"), WillMessage: will, Properties: &paho.ConnectProperties{SessionExpiryInterval: &expiry},
			})
			return d
		}
		d := connect("", 600, nil)
		process.Must(root.Publish(b.Soon(), &paho.Publish{Topic: user, QoS: 1, Retain: true, Payload: []byte("retained")}))
		for qos := range byte(3) {
			if _, err := d.Subscribe(b.Soon(), &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{{Topic: user, QoS: qos}}}); (err == nil) != (qos == 1) {
				t.Fatalf("%s subscribes with QoS %d: %v", user, qos, err)
			}
		}
		b.expectMessage(d, "retained")
		for range 2 {
			for _, p := range []paho.Publish{{QoS: 0}, {QoS: 2}, {QoS: 1, Retain: true}, {QoS: 1}} {
				p.Topic, p.Payload = user, fmt.Append(nil, p.QoS, p.Retain)
				d.Publish(b.Soon(), &p) //nolint:errcheck // the deliveries tell
			}
			b.expectMessage(d, "1 false")
		}

		for _, expiry := range []uint32{0, 600} {
			for i, w := range []paho.WillMessage{{QoS: 0}, {QoS: 1, Retain: true}, {QoS: 1}} {
				w.Topic, w.Payload = user, fmt.Append(nil, "will ", w.QoS, w.Retain)
				check(t, connect(fmt.Sprint(expiry, i), expiry, &w).Disconnect(&paho.Disconnect{ReasonCode: withWill}))
			}
			b.expectMessage(d, "will 1 false")
		}

		ch := process.Must(process.Must(b.dial091(user, "any")).Channel())
		check(t, ch.Confirm(false))
		if process.Must(ch.PublishWithDeferredConfirm("amq.topic", user, false, false, amqp091.Publishing{DeliveryMode: amqp091.Persistent})).Wait() {
			t.Errorf("%s publishes without a QoS", user)
		}
	}

	// While a policy drops the retain flag, the service is not asked about it.
	apply := func(change string) {
		if status, body := b.request(http.MethodPost, "/v1/apply", asRoot, `{"changes": [{"kind": "TopicPolicy", "vhost": "/", "name": "p", `+change+`}]}`); status != http.StatusOK || strings.Contains(body, "refused") {
			t.Fatalf("apply: %d %s", status, body)
		}
	}
	apply(`"spec": {"filter": "will", "retainAllowed": false}`)
	d, _ := b.connect(&paho.Connect{CleanStart: true, Username: "asked", Password: []byte("any"), WillMessage: &paho.WillMessage{Topic: "will", QoS: 1, Retain: true, Payload: []byte("will")}})
	apply(`"delete": "Always"`)
	check(t, b.subscribe(root, "will"))
	check(t, d.Disconnect(&paho.Disconnect{ReasonCode: withWill}))
	b.expectMessage(root, "will")
	check(t, b.subscribe(root, "will"))
	b.publish(root, "will")
	check(t, b.subscribe(root, "asked"))
	b.expectMessage(root, "will")
	b.expectMessage(root, "retained") // and not the will once more
}
