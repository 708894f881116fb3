package server

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/paho"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/job"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// A pump is a connected device of a fleet without a vendor's dialect.
type pump struct {
	*managed
	mqtt     *paho.Client
	token    string
	received chan *paho.Publish
	closed   chan *paho.Disconnect
}

func startPump(t *testing.T) *pump {
	b := startManaged(t, func(c *config.Config) { c.Listeners = append(c.Listeners, "iot://127.0.0.1:0") })
	p := &pump{managed: b, token: registry.NewToken(), received: make(chan *paho.Publish, 16), closed: make(chan *paho.Disconnect, 1)}
	r, policy := must(b.fleets.In("/")).Registry, registry.Policy{Name: "own"}
	policy.Add([]devicepolicy.Statement{{Actions: devicepolicy.Actions, Resources: []string{"${device}", "${device}/*", "${$}devices/${device}/*"}}}, "")
	c := registry.Credential{ID: registry.Fingerprint([]byte(p.token)), Status: registry.Active, Policies: []string{"own"}}
	must(r.Policies.Create(t.Context(), "own", policy))
	must(r.Devices.Create(t.Context(), "pump", registry.Device{Name: "pump"}))
	must(r.Credentials.Create(t.Context(), c.ID, c))
	check(t, r.Attach(t.Context(), "pump", c.ID, true))

	conn := must(new(net.Dialer).DialContext(t.Context(), "tcp", b.address("iot")))
	t.Cleanup(func() { conn.Close() }) //nolint:errcheck // the broker may have closed it
	p.mqtt = paho.NewClient(paho.ClientConfig{
		Conn: conn, OnServerDisconnect: func(d *paho.Disconnect) { p.closed <- d },
		OnPublishReceived: []func(paho.PublishReceived) (bool, error){func(m paho.PublishReceived) (bool, error) {
			p.received <- m.Packet
			return true, nil
		}},
	})
	must(p.mqtt.Connect(t.Context(), &paho.Connect{ClientID: "pump", Password: []byte(p.token), PasswordFlag: true, CleanStart: true}))
	return p
}

var times = regexp.MustCompile(`,"(time|queued|started|updated)":"[^"]*"`)

func (p *pump) expect(topic, payload string) {
	p.t.Helper()
	m := receive(p.t, p.received)
	equal(p.t, "message", m.Topic+" "+times.ReplaceAllString(string(m.Payload), ""), "$devices/pump/"+topic+" "+payload)
}

// ask sends a request, and expects its response.
func (p *pump) ask(operation, payload, response string) {
	p.t.Helper()
	must(p.mqtt.Publish(p.t.Context(), &paho.Publish{Topic: "$devices/pump/" + operation, QoS: 1, Payload: []byte(payload)}))
	p.expect(operation+"/response", response)
}

// post posts as a user, or with an empty name as the pump.
func (p *pump) post(user, path, body string) string {
	r := must(http.NewRequestWithContext(p.t.Context(), http.MethodPost, "http://"+p.address("iot")+path, strings.NewReader(body)))
	r.URL.Opaque, _, _ = strings.Cut(path, "?") // the client must not escape it anew
	if r.Close = true; user == "" {
		r.Header.Set("Authorization", "Bearer "+p.token)
	} else {
		r.SetBasicAuth(user, "pw")
	}
	response := must(http.DefaultClient.Do(r))
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return response.Status
	}
	return times.ReplaceAllString(string(must(io.ReadAll(response.Body))), "")
}

func TestDocumentsAndJobsWithoutADialect(t *testing.T) {
	p := startPump(t)
	p.ask("document/merge", `{"token":"t","body":{"n":12345678901234567890,"a":1}}`, `{"token":"t","document":{"version":1}}`)
	p.ask("document/replace", `{"version":7,"body":{}}`, `{"error":{"status":409,"message":"the version is 1, not 7"}}`)
	p.ask("document/merge", `{"token":"u","patch":{}}`, `{"token":"u","error":{"status":400,"message":"cannot read the request: the field \"patch\" is not supported"}}`)
	must(p.mqtt.Subscribe(t.Context(), &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{{Topic: "$devices/pump/+/changed", QoS: 1}}}))
	equal(t, "merge by a user", p.post("app", "/devices/pump/document/merge", `{"body":{"a":null}}`), `{"document":{"version":2}}`)
	p.expect("document/changed", `{"document":{"version":2,"body":{"n":12345678901234567890}}}`)
	equal(t, "merge by the device", p.post("", "/devices/pump/documents/log/merge", `{"body":{}}`), `{"document":{"version":1}}`)
	p.ask("documents/get", "", `{"documents":["log"]}`)

	must(must(p.fleets.In("/")).Jobs.Create(t.Context(), job.Job{ID: "j", Document: `{"do": "it"}`, Devices: []string{"pump"}}))
	p.expect("jobs/changed", `{"pending":[{"job":"j","status":"queued","number":1,"version":1}]}`)
	p.ask("jobs/start", "", `{"execution":{"job":"j","status":"in-progress","number":1,"version":2,"document":{"do":"it"}}}`)
	p.post("", "/devices/pump/jobs/j/report", `{"status":"succeeded"}`)
	p.expect("jobs/changed", `{"pending":[]}`)
}

// A character that the client should have escaped, such as |, does not turn the %2F of a path into a separator.
func TestAnEscapedSlashStaysInItsSegment(t *testing.T) {
	p := startPump(t)
	equal(t, "two segments", p.post("app", "/topics/a|b", ""), "{}")
	equal(t, "one segment", p.post("app", "/topics%2Fa|b", ""), "404 Not Found")
}

func TestDevicesAndUsersKeepToTheirRights(t *testing.T) {
	p := startPump(t)
	const forbidden = "403 Forbidden"
	equal(t, "own topic", p.post("", "/topics/pump/state?qos=1", "on"), "{}")
	equal(t, "another topic", p.post("", "/topics/valve/state", "on"), forbidden)
	equal(t, "another device", p.post("", "/devices/valve/document/get", ""), forbidden)
	equal(t, "a user without the permission", p.post("ann", "/devices/pump/document/get", ""), forbidden)
	equal(t, "a notification", p.post("root", "/topics/$devices/pump/document/changed", "{}"), forbidden)
	equal(t, "a large body", p.post("", "/topics/pump/state", strings.Repeat("x", 300<<10)), "413 Request Entity Too Large")
	for _, topic := range []string{"$devices/pump/document/changed", "$devices/valve/document/get", "$delayed/1/pump/state", "$SYS/broker/connection/pump/state"} {
		if _, err := p.mqtt.Publish(t.Context(), &paho.Publish{Topic: topic, QoS: 1}); err == nil {
			t.Errorf("the device may publish to %s", topic)
		}
	}
	for _, key := range []string{"$devices.pump.document.changed", "$devices.pump.document.merge"} {
		ch := must(p.dialAMQP("root").Channel())
		closed := ch.NotifyClose(make(chan *amqp.Error, 1))
		check(t, ch.Publish("amq.topic", key, false, false, amqp.Publishing{}))
		equal(t, key, receive(t, closed).Code, amqp.AccessRefused)
	}

	check(t, must(p.fleets.In("/")).Registry.SetStatus(t.Context(), registry.Fingerprint([]byte(p.token)), registry.Inactive))
	equal(t, "an inactive token", p.post("", "/topics/pump/state", "on"), forbidden)
	const notAuthorized = byte(0x87)
	equal(t, "the end of the connection", receive(t, p.closed).ReasonCode, notAuthorized)
}

func TestAFleetWithoutItsVirtualHostIsLogged(t *testing.T) {
	var log strings.Builder
	s := withHub(t)
	s.logger, s.options.Config.Fleets = slog.New(slog.NewTextHandler(&log, nil)), []config.Fleet{{}, {VirtualHost: "missing"}}
	check(t, s.openFleets(t.Context()))
	check(t, s.startFleets(t.Context()))
	check(t, s.stop())
	if strings.Count(log.String(), "are refused") != 1 || !strings.Contains(log.String(), "vhost=missing") {
		t.Errorf("the log is %s", &log)
	}
}
