package exhaustion

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/test/kit/fleet"
)

var fleetBehaviours = []behaviour{
	{"fleet-named-shadows", 256 * mib, func(e *episode) {
		e.devices(200, mqttOptions{}, func(m *mqttConn) {
			thing := padded(e.unique(), 128)
			m.flood(func(i int) {
				m.request(fmt.Sprint("$aws/things/", thing, "/shadow/name/", padded(fmt.Sprint(i), 64), "/update"), `{"state":{"reported":{"a":1}}}`)
			})
		})
	}},
	{"fleet-wide-shadows", 256 * mib, func(e *episode) {
		e.devices(500, mqttOptions{}, func(m *mqttConn) {
			m.flood(func(int) { m.request("$aws/things/"+e.unique()+"/shadow/update", wideState) })
		})
	}},
	{"fleet-deaf-devices", 256 * mib, func(e *episode) {
		e.devices(200, mqttOptions{deaf: true}, func(m *mqttConn) {
			shadow := "$aws/things/" + e.unique() + "/shadow/"
			m.subscribe(1, shadow+"update/+", shadow+"get/+")
			m.flood(func(i int) {
				topic, payload := shadow+"get", "{}"
				if i%10 == 0 {
					topic, payload = shadow+"update", wideState
				}
				m.send(&packet.Publish{Topic: []byte(topic), Payload: []byte(payload)})
			})
		})
	}},
	{"fleet-provisioning", 16 * mib, func(e *episode) {
		e.devices(200, mqttOptions{}, func(m *mqttConn) {
			m.flood(func(int) { m.request("$aws/certificates/create/json", "{}") })
		})
	}},
	{"fleet-large-updates", 0, func(e *episode) {
		body := []byte(`{"state":{"desired":{"a":[` + strings.Repeat("{},", 40*kib) + `0]}}}`)
		e.backEnds(300, func(h *httpConn) {
			request := h.signed(fleet.Data, "/things/"+e.id+"/shadow", body)
			h.listen(h.response)
			h.flood(func(int) { h.write(request) })
		})
	}},
	{"fleet-slow-bodies", 0, func(e *episode) {
		e.backEnds(3000, func(h *httpConn) {
			const missing = 100
			request := h.signed(fleet.Data, "/topics/"+e.id, filler[:128*kib])
			h.listen(h.response)
			h.write(request[:len(request)-missing])
			h.repeat(missing, func(int) {
				h.transmit(filler[:1])
				sleep(h.ctx, time.Second)
			})
		})
	}},
}

// wideState is an update that is nearly as large as a shadow may be, and whose metadata is many times larger.
var wideState = `{"state":{"desired":{"a":[` + strings.Repeat("0,", 3500) + `0]}}}`

// fleetConfiguration makes each virtual host a fleet at its own name. The first also gets MQTT, which has no host name without TLS.
func fleetConfiguration() []byte {
	text := fmt.Appendf(nil, "fleets:\n- {virtualHost: %s, dialect: aws-iot}\n", hostName(0))
	for i := 1; i < tenants; i++ {
		text = fmt.Appendf(text, "- {virtualHost: %s, dialect: aws-iot, hostNames: [%[1]s]}\n", hostName(i))
	}
	return text
}

// devices moves the episode to the first virtual host, and starts n clients of MQTT in its fleet.
func (e *episode) devices(n int, o mqttOptions, act func(*mqttConn)) {
	e.host, o.version = 0, packet.V5
	spawn(e, n, "iot", func(c *conn) (*mqttConn, error) {
		m, err := connectMQTT(c, userName(e.user), e.unique(), o)
		if err == nil && !o.deaf {
			m.listen(func() error { _, err := m.read(); return err })
		}
		return m, err
	}, act)
}

func (m *mqttConn) request(topic, payload string) {
	if m.spend() {
		m.send(&packet.Publish{QoS: 1, PacketID: m.nextID(), Topic: []byte(topic), Payload: []byte(payload)})
	}
}

// backEnds starts n clients of a fleet's HTTP.
func (e *episode) backEnds(n int, act func(*httpConn)) {
	spawn(e, n, "iot", func(c *conn) (*httpConn, error) { return &httpConn{conn: c}, nil }, act)
}

// signed returns a POST with a signature of the episode's user.
func (h *httpConn) signed(service, path string, body []byte) []byte {
	r, err := http.NewRequest(http.MethodPost, "http://"+hostName(h.host)+path, bytes.NewReader(body))
	var text bytes.Buffer
	if err == nil {
		fleet.Sign(r, body, service, userName(h.user), accessKey)
		err = r.Write(&text)
	}
	if err != nil {
		panic(err)
	}
	return text.Bytes()
}
