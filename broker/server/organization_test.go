package server

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/paho"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An organization is a broker with the dialect watson-iot. test/conformance/watsoniot has the ordinary uses.
type organization struct{ *managed }

func startOrganization(t *testing.T) organization {
	o := organization{startManaged(t, func(c *config.Config) {
		c.Listeners, c.Fleets = append(c.Listeners, "iot://127.0.0.1:0"), []config.Fleet{{Dialect: config.DialectWatsonIoT, Organization: "myorg1"}}
	})}
	o.expect("root", "POST device/types", `{"id":"lamp"}`, http.StatusCreated, "")
	o.expect("root", "POST device/types", `{"id":"hub","classId":"Gateway"}`, http.StatusCreated, "")
	return o
}

// expect makes a request as a user, or with NAME:PASSWORD, and returns the body of the response. That must have a status and contain a text.
func (o organization) expect(user, request, body string, status int, text string) string {
	o.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r := must(http.NewRequestWithContext(o.t.Context(), method, "http://"+o.address("iot")+"/api/v0002/"+path, strings.NewReader(body)))
	user, password, ok := strings.Cut(user, ":")
	r.Close = true
	if !ok {
		password = "pw"
	}
	r.SetBasicAuth(user, password)
	r.Header.Set("Content-Type", "application/json")
	response := must(http.DefaultClient.Do(r))
	defer response.Body.Close()
	got := string(must(io.ReadAll(response.Body)))
	if response.StatusCode != status || !strings.Contains(got, text) {
		o.t.Errorf("%s: %s %.300s, want %d with %s", request, response.Status, got, status, text)
	}
	return got
}

// register returns the token of a new device.
func (o organization) register(typeID, id string) string {
	var created struct{ AuthToken string }
	body := o.expect("root", "POST device/types/"+typeID+"/devices", `{"deviceId":"`+id+`"}`, http.StatusCreated, "")
	check(o.t, json.Unmarshal([]byte(body), &created))
	return created.AuthToken
}

type member struct {
	*paho.Client
	t        *testing.T
	ack      *paho.Connack
	received chan *paho.Publish
}

func (o organization) connect(clientID, user, password string, change ...func(*paho.Connect)) *member {
	conn := must(new(net.Dialer).DialContext(o.t.Context(), "tcp", o.address("iot")))
	o.t.Cleanup(func() { conn.Close() }) //nolint:errcheck // the broker may have closed it
	m := &member{t: o.t, received: make(chan *paho.Publish, 16)}
	m.Client = paho.NewClient(paho.ClientConfig{Conn: conn, OnPublishReceived: []func(paho.PublishReceived) (bool, error){func(p paho.PublishReceived) (bool, error) {
		m.received <- p.Packet
		return true, nil
	}}})
	c := &paho.Connect{ClientID: clientID, Username: user, UsernameFlag: true, Password: []byte(password), PasswordFlag: true, CleanStart: true}
	for _, f := range change {
		f(c)
	}
	m.ack, _ = m.Connect(o.t.Context(), c) // the caller sees a refusal in the result
	return m
}

func (m *member) publishes(topic, payload string) bool {
	ack, err := m.Publish(m.t.Context(), &paho.Publish{Topic: topic, QoS: 1, Retain: true, Payload: []byte(payload)})
	return err == nil && ack.ReasonCode < 0x80
}

func (m *member) subscribes(filter string) bool {
	_, err := m.Subscribe(m.t.Context(), &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{{Topic: filter, QoS: 1}}})
	return err == nil
}

func (m *member) expect(topic, text string) {
	m.t.Helper()
	if p := receive(m.t, m.received); p.Topic != topic || !strings.Contains(string(p.Payload), text) {
		m.t.Errorf("got %s %s, want %s with %s", p.Topic, p.Payload, topic, text)
	}
}

const tokenUser = "use-token-auth"

func TestWatsonLogins(t *testing.T) {
	o := startOrganization(t)
	lamp, hub := o.register("lamp", "l"), o.register("hub", "h")
	const accepted, badID, badPassword, notAuthorized = byte(0), 0x85, 0x86, 0x87
	for _, c := range []struct {
		clientID, user, password string
		want                     byte
	}{
		{"d:myorg1:lamp:l", tokenUser, lamp, accepted},
		{"g:myorg1:hub:h", tokenUser, hub, accepted},
		{"a:myorg1:app", "app", "pw", accepted},
		{"ordinary", "app", "pw", accepted},
		{"d:other1:lamp:l", tokenUser, lamp, badID},
		{"d:myorg1:lamp:+", tokenUser, lamp, badID},
		{"a:myorg1:a/b", "app", "pw", badID},
		{"ordinary", tokenUser, lamp, badID},
		{"d:myorg1:lamp:l", tokenUser, hub, badPassword},
		{"d:myorg1:lamp:l", "root", "pw", badPassword},
		{"g:myorg1:lamp:l", tokenUser, lamp, notAuthorized},
		{"d:myorg1:hub:h", tokenUser, hub, notAuthorized},
		{"a:myorg1:app", "app", lamp, notAuthorized},
	} {
		equal(t, c.clientID+" as "+c.user, o.connect(c.clientID, c.user, c.password).ack.ReasonCode, c.want)
	}
	persistent := func(c *paho.Connect) {
		c.CleanStart, c.Properties = false, &paho.ConnectProperties{SessionExpiryInterval: new(uint32(60))}
	}
	equal(t, "the session of an instance without a name", *o.connect("A:myorg1:app", "app", "pw", persistent).ack.Properties.SessionExpiryInterval, uint32(0))
	o.connect("A:myorg1:app:1", "app", "pw", persistent)
	equal(t, "the session of a named instance", o.connect("A:myorg1:app:1", "app", "pw", persistent).ack.SessionPresent, true)
}

func TestWatsonClientsKeepToTheirTopics(t *testing.T) {
	o := startOrganization(t)
	lamp := o.connect("d:myorg1:lamp:l", tokenUser, o.register("lamp", "l"), func(c *paho.Connect) {
		c.WillMessage = &paho.WillMessage{Topic: "iot-2/evt/gone/fmt/text", Payload: []byte("bye"), Retain: true}
	})
	hub, app := o.connect("g:myorg1:hub:h", tokenUser, o.register("hub", "h")), o.connect("a:myorg1:app", "app", "pw")
	const own, other = "iot-2/type/lamp/id/l/", "iot-2/type/lamp/id/other/"
	for topic, want := range map[string]string{
		"iot-2/evt/e/fmt/f": "d", own + "evt/e/fmt/f": "dga", other + "evt/e/fmt/f": "ga", own + "cmd/evt/fmt/f": "a", "iot-2/cmd/c/fmt/f": "",
		own + "mon": "", own + "evt/e/fmt/f/g": "", "iot-2/app/app/mon": "", "iotdm-1/response": "", "iotdevice-1/mgmt/manage": "d", "elsewhere": "a",
	} {
		for name, m := range map[string]*member{"d": lamp, "g": hub, "a": app} {
			equal(t, name+" publishes to "+topic, m.publishes(topic, "{}"), strings.Contains(want, name))
		}
	}
	lamp.expect("iotdm-1/type/lamp/id/l/response", `"rc":400`)
	for filter, want := range map[string]string{
		"iot-2/cmd/#": "d", other + "cmd/+/fmt/+": "g", "iot-2/type/+/id/+/evt/+/fmt/+": "", "iot-2/#": "", own + "mon": "", "$share/g/" + own + "cmd/+/fmt/+": "",
	} {
		for name, m := range map[string]*member{"d": lamp, "g": hub} {
			equal(t, name+" subscribes to "+filter, m.subscribes(filter), strings.Contains(want, name))
		}
	}
	equal(t, "a payload at the limit", lamp.publishes("iot-2/evt/e/fmt/f", strings.Repeat("x", 128<<10)), true)
	equal(t, "a payload beyond it", lamp.publishes("iot-2/evt/e/fmt/f", strings.Repeat("x", 128<<10+1)), false)

	hub.subscribes("iot-2/type/hub/id/h/notify")
	hub.subscribes("iot-2/type/meter/id/m/cmd/+/fmt/+")
	o.expect("root", "GET device/types/meter/devices/m", "", http.StatusOK, `"gatewayId":"h"`)
	hub.subscribes("iot-2/type/meter/id/unseen/evt/+/fmt/+")
	hub.expect("iot-2/type/hub/id/h/notify", `"Request":"subscribe"`)
	o.expect("root", "GET device/types/meter/devices/unseen", "", http.StatusNotFound, "")

	app.subscribes(own + "evt/+/fmt/+") // no event was retained
	check(t, lamp.Disconnect(&paho.Disconnect{ReasonCode: 4}))
	app.expect(own+"evt/gone/fmt/text", "bye")
}

func TestWatsonRequestsAreChecked(t *testing.T) {
	o := startOrganization(t)
	lamp := tokenUser + ":" + o.register("lamp", "l")
	o.putUser("narrow", &object.PermissionSpec{Write: ".*", Read: ".*", Topics: []object.TopicRule{{Filter: "iot-2/type/lamp/id/l/evt/open/#", Subscribe: true}}})
	const device = "device/types/lamp/devices/l"
	for _, c := range []struct {
		user, request, body string
		status              int
		text                string
	}{
		{"root:wrong", "GET device/types", "", 401, `"exception":{"id":"Unauthorized"}`},
		{"app", "GET device/types", "", 403, "tags"},
		{"ann", "DELETE " + device, "", 403, "tags"},
		{lamp, "GET " + device, "", 403, "only to post"},
		{lamp, "POST " + device + "/events/open", "1", 200, ""},
		{lamp, "POST " + device + "/events/a%2Fb", "1", 400, "one level"},
		{lamp, "POST application/types/lamp/devices/l/commands/c", "1", 403, ""},
		{lamp, "GET " + device + "/events", "", 403, ""},
		{"narrow", "GET " + device + "/events/open", "", 200, `"payload":"MQ=="`},
		{"narrow", "GET " + device + "/events", "", 403, ""},
		{"root", "GET device/types/lamp/devices/nobody/events", "", 404, ""},
		{"root", "GET device/types/lamp/devices/?_sort=deviceId", "", 200, `"clientId":"d:myorg1:lamp:l"`},
		{"root", "GET bulk/devices?_sort=-deviceId", "", 400, "_sort"},
		{"root", "GET logicalinterfaces", "", 404, "does not serve"},
		{"root", "POST device/types", `{"id":"a:b"}`, 400, "1 to 36"},
		{"root", "POST device/types/lamp/devices", `{"deviceId":"n","authToken":"short"}`, 400, "authToken"},
		{"root", "POST device/types/lamp/devices", `{"deviceId":"n","metadata":{"a":"` + strings.Repeat("x", 64<<10) + `"}}`, 400, "too large"},
		{"root", "GET device/types/lamp/devices/n", "", 404, ""},
		{"root", "PUT " + device, `{"extensions":{}}`, 400, "extensions"},
		{"root", "PUT " + device, `{"metadata":[]}`, 400, "object"},
		{"root", "POST bulk/devices/add", `[{"typeId":"lamp","deviceId":"n","authToken":null,"deviceInfo":null,"metadata":null},{"typeId":"lamp","deviceId":"l"}]`, 202, "exists already"},
		{"root", "POST bulk/devices/remove", "[" + strings.Repeat("{},", 250) + "{}]", 400, "at most 250"},
		{"root", "POST mgmt/requests", `{"action":"device/reboot","devices":[{"typeId":"lamp","deviceId":"l"}]}`, 404, "not managed"},
	} {
		o.expect(c.user, c.request, c.body, c.status, c.text)
	}
	for code := range 30 {
		o.expect("root", "POST "+device+"/diag/errorCodes", fmt.Sprintf(`{"errorCode":%d}`, code), http.StatusCreated, "")
	}
	equal(t, "error codes", strings.Count(o.expect("root", "GET "+device+"/diag/errorCodes", "", http.StatusOK, `"errorCode":29`), "errorCode"), 25)

	documents := o.documentCount()
	o.register("lamp", "brief")
	o.expect("root", "PUT device/types/lamp/devices/brief", `{}`, http.StatusOK, "")
	o.expect("root", "DELETE device/types/lamp/devices/brief", "", http.StatusNoContent, "")
	o.expect("root", "DELETE "+device, "", http.StatusNoContent, "")
	o.expect(lamp, "POST "+device+"/events/open", "1", http.StatusUnauthorized, "")
	if now := o.documentCount(); now >= documents {
		t.Errorf("there were %d documents, and after the deletions there are %d", documents, now)
	}
}

func TestWatsonGatewayManagesADevice(t *testing.T) {
	o := startOrganization(t)
	hub := o.connect("g:myorg1:hub:h", tokenUser, o.register("hub", "h"))
	const from, to = "iotdevice-1/type/meter/id/m/", "iotdm-1/type/meter/id/m/"
	manage := func() {
		hub.publishes(from+"mgmt/manage", `{"reqId":"1","d":{"supports":{"deviceActions":true}}}`)
		hub.expect(to+"response", `{"rc":200,"reqId":"1"}`)
	}
	manage()
	var request struct{ ReqID string }
	body := o.expect("root", "POST mgmt/requests", `{"action":"device/factoryReset","devices":[{"typeId":"meter","deviceId":"m"}]}`, http.StatusAccepted, "")
	check(t, json.Unmarshal([]byte(body), &request))
	manage() // it had no subscription, and gets the request now
	hub.expect(to+"mgmt/initiate/device/factory_reset", request.ReqID)
	hub.publishes(from+"response", `{"rc":501,"message":"no way","reqId":"`+request.ReqID+`"}`)
	o.expect("root", "GET mgmt/requests", "", http.StatusOK, `"status":2,"complete":true`)
	o.expect("root", "GET mgmt/requests/"+request.ReqID+"/deviceStatus/meter/m", "", http.StatusOK, "no way")
}
