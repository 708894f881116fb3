package link_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// trace starts a trace with some fields in JSON. Its result waits until the records include some lines, each given by its beginning, and
// returns all lines.
func (b *broker) trace(name, fields string) (expect func(...string) []string) {
	b.put(object.KindTrace, name, fmt.Sprintf(`{%s, "payloadBytes": 4, "until": %q}`, fields, time.Now().Add(time.Hour).Format(time.RFC3339)))
	var lines []string
	var after string
	return func(wanted ...string) []string {
		b.Helper()
		poll.Within(b.patience).Succeeds(b, func() error {
			page, err := b.admin.Trace(b.Context(), "/", name, after)
			if err != nil {
				return err
			}
			for _, r := range page.Records {
				lines = append(lines, fmt.Sprintf("%s %s@%s %s=%s: %s", r.Event, r.ClientID, r.User, r.Topic, r.Payload, r.Detail))
			}
			after = page.Next
			for _, w := range wanted {
				if !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, w) }) {
					return fmt.Errorf("trace %s lacks\n%s\nand has\n%s", name, w, strings.Join(lines, "\n"))
				}
			}
			return nil
		})
		return lines
	}
}

func TestTracesExplainWhatBecomesOfMessages(t *testing.T) {
	b, _ := start(t)
	b.apply(object.Change{Object: object.Object{Key: object.Key{Kind: object.KindUser, Name: "plant"}, Spec: []byte(`{"password": "another-secret"}`)}})
	b.put(object.KindPermission, "plant", `{"configure": ".*", "write": ".*", "read": ".*", "topics": [{"filter": "t/open/#", "publish": true, "subscribe": true}]}`)
	b.put(object.KindQueue, "one", `{"durable": true, "arguments": {"x-max-length": 1, "x-overflow": "reject-publish"}}`)
	b.put(object.KindBinding, "", `{"source": "amq.topic", "destinationType": "queue", "destination": "one", "routingKey": "t.queued"}`)
	b.rule("r", `SELECT * FROM "t/open/ruled" WHERE payload = 'yes'`, `"actions": [%s]`, republish("out"))
	byTopic, byClient := b.trace("topic", `"topic": "t/#"`), b.trace("client", `"clientId": "pump"`)
	connect := func(id, password string) (device, error) {
		o := mqtt.NewClientOptions().AddBroker("tcp://" + b.address("mqtt")).SetClientID(id).SetUsername("plant").SetPassword(password)
		d := device{t, mqtt.NewClient(o.SetAutoReconnect(false).SetProtocolVersion(4).SetCleanSession(false))}
		token := d.client.Connect()
		token.WaitTimeout(process.WaitTimeout)
		return d, token.Error()
	}

	if _, err := connect("pump", "wrong"); err == nil {
		t.Fatal("a wrong password is accepted")
	}
	pump, screen := process.Must(connect("pump", "another-secret")), process.Must(connect("screen", "another-secret"))
	pump.publish("t/open/a", "nobody", false)
	seen := screen.subscribe("t/open/a")
	pump.publish("t/open/a", "seen", false)
	seen("t/open/a=seen")
	screen.client.Disconnect(1000)
	poll.Within(b.patience).Succeeds(b, func() error {
		if s, err := b.admin.Session(b.Context(), "/", "screen"); err != nil || s.Connection != 0 {
			return fmt.Errorf("the subscriber is still there (%v)", fmt.Sprint(err))
		}
		return nil
	})
	pump.publish("t/open/a", "late", false)
	pump.publish("t/open/ruled", "no", false)
	pump.publish("t/open/ruled", "yes", false)
	pump.client.Publish("t/closed", 0, false, "")
	both := []string{
		"published pump@plant t/open/a=nobo: QoS 1: no subscription or binding takes it",
		`published pump@plant t/open/a=seen: QoS 1: to client "screen"`,
		"delivered screen@plant t/open/a=seen: QoS 1",
		`published pump@plant t/open/a=late: QoS 1: to client "screen" (away, `,
		`rule pump@plant t/open/ruled=no: rule "r": it does not pass WHERE`,
		`rule pump@plant t/open/ruled=yes: rule "r": republish to "out" has succeeded`,
	}
	byClient(append(both, "refused pump@plant =: login: ", "client pump@plant =: connected with MQTT 3.1.1", "client pump@plant =: disconnected (protocol-error)")...)
	byTopic(append(both, "client screen@plant t/open/a=: subscribed with QoS 1", "refused pump@plant t/closed=: ")...)

	b.publish("amq.topic", "t.queued", 0, 1)
	b.channel().Publish("amq.topic", "t.queued", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent}) //nolint:errcheck // the trace has the outcome
	byTopic(`published @root t/queued=0: exchange "amq.topic" with key "t.queued": to queue "one" (0 consumers, 0 waiting)`, "refused @root t/queued=: queue 'one' is full")
	messages, _ := b.consume("one")
	expect(t, messages, 0, 1)
	byTopic(`delivered @root t/queued=0: from queue "one"`)
	if lines := byClient(); slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, "t/queued") }) {
		t.Errorf("the trace of a client has other messages:\n%s", strings.Join(lines, "\n"))
	}

	b.apply(object.Change{Object: object.Object{Key: object.Key{Kind: object.KindUser, Name: "plant"}, Spec: []byte(`{"password": "another-secret", "tags": ["monitoring"]}`)}})
	observer := process.Must(client.New(client.Options{URL: "http://" + b.address("http"), User: "plant", Password: "another-secret"}))
	defer observer.Close()
	if _, err := observer.Trace(t.Context(), "/", "topic", ""); err == nil || !strings.Contains(err.Error(), "administrator") {
		t.Errorf("a user who is no administrator gets %v", err)
	}
}
