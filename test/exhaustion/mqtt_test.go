package exhaustion

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"strings"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

var mqttBehaviours = []behaviour{
	{"mqtt-connections", 0, func(e *episode) {
		e.mqtt(3000, mqttOptions{}, func(m *mqttConn) { m.subscribe(1, e.unique()+"/#") })
	}},
	{"mqtt-no-login", 0, func(e *episode) {
		connect := (&packet.Connect{Version: packet.V311, ClientID: padded("", 15*kib)}).Append(nil, packet.V311)
		spawn(e, 3000, "mqtt", func(c *conn) (*conn, error) { return c, nil }, func(c *conn) {
			c.listen(func() error { _, err := c.in.ReadByte(); return err })
			c.write(connect[:len(connect)-1])
		})
	}},
	{"mqtt-subscriptions", 0, func(e *episode) {
		e.mqtt(200, mqttOptions{}, func(m *mqttConn) {
			m.repeat(100, func(int) { m.subscribe(1, e.filters(100, "/+/#")...) })
		})
	}},
	{"mqtt-long-filters", 0, func(e *episode) {
		e.mqtt(4, mqttOptions{}, func(m *mqttConn) {
			m.repeat(10_000, func(int) { m.subscribe(1, padded(e.unique(), 60*kib)) })
		})
	}},
	{"mqtt-deep-filters", 256 * mib, func(e *episode) {
		e.mqtt(8, mqttOptions{persistent: true}, func(m *mqttConn) {
			m.repeat(1000, func(int) { m.subscribe(1, e.filters(10, strings.Repeat("/+/a", 100))...) })
		})
	}},
	{"mqtt-shared-subscriptions", 0, func(e *episode) {
		e.mqtt(100, mqttOptions{}, func(m *mqttConn) {
			m.repeat(10_000, func(int) { m.subscribe(1, "$share/"+e.unique()+"/shared") })
		})
	}},
	{"mqtt-sessions", 256 * mib, func(e *episode) {
		e.mqtt(32, mqttOptions{persistent: true}, func(m *mqttConn) {
			m.subscribe(1, e.filters(20, "/#")...)
			m.ping()
			m.leave()
		})
	}},
	{"mqtt-session-queues", 64 * mib, func(e *episode) {
		e.mqtt(500, mqttOptions{persistent: true, deaf: true}, func(m *mqttConn) { m.subscribe(1, e.id) })
		e.mqtt(2, mqttOptions{}, func(m *mqttConn) {
			m.flood(func(int) { m.publish(packet.Publish{QoS: 1}, e.id, 16) })
		})
	}},
	{"mqtt-wills", 640 * mib, func(e *episode) {
		e.mqtt(32, mqttOptions{version: packet.V5, persistent: true, will: 15 * kib}, func(m *mqttConn) { m.leave() })
	}},
	{"mqtt-aliases", 0, func(e *episode) {
		e.mqtt(200, mqttOptions{version: packet.V5}, func(m *mqttConn) {
			m.repeat(64, func(i int) {
				alias := packet.Properties{}.AppendNumber(packet.TopicAlias, uint32(i+1))
				m.publish(packet.Publish{Properties: alias}, padded(e.unique(), 60*kib), 1)
			})
		})
	}},
	{"mqtt-outgoing-aliases", 0, func(e *episode) {
		e.mqtt(200, mqttOptions{version: packet.V5}, func(m *mqttConn) {
			name := e.unique()
			m.subscribe(0, name+"/#")
			m.repeat(64, func(i int) { m.publish(packet.Publish{}, padded(fmt.Sprint(name, "/", i), 60*kib), 1) })
		})
	}},
	{"mqtt-topics", 0, func(e *episode) {
		e.mqtt(500, mqttOptions{}, func(m *mqttConn) {
			m.repeat(5000, func(int) { m.publish(packet.Publish{}, padded(e.unique(), 250), 1) })
		})
	}},
	{"mqtt-unfinished-qos2", 128 * mib, func(e *episode) {
		e.mqtt(32, mqttOptions{persistent: true}, func(m *mqttConn) {
			m.repeat(inFlight, func(int) { m.publish(packet.Publish{QoS: 2}, e.id, 16) })
			m.ping()
			m.leave()
		})
	}},
	{"mqtt-incomplete", 0, func(e *episode) {
		e.mqtt(48, mqttOptions{}, func(m *mqttConn) {
			m.beginPublish(packet.Publish{}, e.id, large)
			m.write(filler[:large-1])
		})
	}},
	{"mqtt-retained-large", 640 * mib, func(e *episode) {
		e.mqtt(4, mqttOptions{}, func(m *mqttConn) {
			m.flood(func(int) { m.publish(packet.Publish{QoS: 1, Retain: true}, "retained/"+e.unique(), 8*mib) })
		})
	}},
	{"mqtt-retained-small", 384 * mib, func(e *episode) {
		e.mqtt(4, mqttOptions{}, func(m *mqttConn) {
			m.flood(func(i int) {
				m.publish(packet.Publish{QoS: uint8(i % 2), Retain: true}, "retained/"+e.unique()+"/a/b/c", 200)
			})
		})
	}},
	{"mqtt-retained-readers", 128 * mib, func(e *episode) {
		e.mqtt(1, mqttOptions{}, func(m *mqttConn) {
			m.repeat(4, func(int) { m.publish(packet.Publish{QoS: 1, Retain: true}, "retained/"+e.unique(), 8*mib) })
			m.repeat(20_000, func(int) { m.publish(packet.Publish{QoS: 1, Retain: true}, "retained/"+e.unique(), 16) })
			m.ping()
			e.mqtt(100, mqttOptions{deaf: true}, func(m *mqttConn) {
				m.repeat(10, func(i int) { m.subscribe(uint8(i%2), "retained/#") })
			})
		})
	}},
	{"mqtt-delayed", 256 * mib, func(e *episode) {
		e.mqtt(4, mqttOptions{}, func(m *mqttConn) {
			m.flood(func(i int) {
				m.publish(packet.Publish{QoS: uint8(i % 2)}, fmt.Sprintf("$delayed/%d/%s", 10+i%3600, e.unique()), 200)
			})
		})
	}},
	{"mqtt-deaf-subscribers", 0, func(e *episode) {
		e.mqtt(150, mqttOptions{deaf: true}, func(m *mqttConn) { m.subscribe(0, e.id) })
		e.mqtt(1, mqttOptions{}, func(m *mqttConn) {
			m.flood(func(int) { m.publish(packet.Publish{}, e.id, 2*kib) })
		})
	}},
	{"mqtt-fan-out", 0, func(e *episode) {
		e.mqtt(60, mqttOptions{}, func(m *mqttConn) { m.subscribe(1, e.id) })
		e.mqtt(1, mqttOptions{}, func(m *mqttConn) {
			m.flood(func(i int) { m.publish(packet.Publish{QoS: uint8(i % 2)}, e.id, large) })
		})
	}},
}

// inFlight is the default of limits.inFlight.
const inFlight = 1000

// filters returns n new topic filters with an ending.
func (e *episode) filters(n int, ending string) (filters []string) {
	for range n {
		filters = append(filters, e.unique()+ending)
	}
	return filters
}

type mqttOptions struct {
	version    packet.Version // 0 is 3.1.1 and 5 in turn
	persistent bool
	deaf       bool // the client reads nothing after CONNACK
	will       int  // bytes of a will that is delayed for an hour
}

// An mqttConn is a client that acknowledges nothing.
type mqttConn struct {
	*conn
	version packet.Version
	id      uint16
	pongs   atomic.Int32
}

// mqtt starts n clients, each connection with a new client id.
func (e *episode) mqtt(n int, o mqttOptions, act func(*mqttConn)) {
	var logins atomic.Int32
	spawn(e, n, "mqtt", func(c *conn) (*mqttConn, error) {
		o := o
		if o.version == 0 {
			o.version = packet.V311 + packet.Version(logins.Add(1)%2)
		}
		m, err := connectMQTT(c, hostName(e.host)+":"+userName(e.user), e.unique(), o)
		if err == nil && !o.deaf {
			m.listen(func() error { _, err := m.read(); return err })
		}
		return m, err
	}, act)
}

func connectMQTT(c *conn, user, clientID string, o mqttOptions) (*mqttConn, error) {
	m := &mqttConn{conn: c, version: o.version}
	m.credit.Store(inFlight)
	p := &packet.Connect{Version: o.version, CleanStart: !o.persistent, ClientID: clientID, Username: []byte(user), Password: []byte(password)}
	if o.version == packet.V5 {
		p.Properties = p.Properties.AppendNumber(packet.TopicAliasMaximum, math.MaxUint16)
		if o.persistent {
			p.Properties = p.Properties.AppendNumber(packet.SessionExpiry, 3600)
		}
	}
	if o.will > 0 {
		p.Will = &packet.Will{QoS: 1, Topic: "wills", Payload: filler[:o.will], Properties: packet.Properties{}.AppendNumber(packet.WillDelay, 3600)}
	}
	m.send(p)
	return m, m.expect(packet.TypeConnack)
}

func (m *mqttConn) send(p packet.Packet) { m.write(p.Append(nil, m.version)) }

func (m *mqttConn) nextID() uint16 {
	m.id = m.id%math.MaxUint16 + 1
	return m.id
}

func (m *mqttConn) subscribe(qos uint8, filters ...string) {
	p := &packet.Subscribe{PacketID: m.nextID()}
	for _, f := range filters {
		p.Subscriptions = append(p.Subscriptions, packet.Subscription{Filter: f, QoS: qos})
	}
	m.send(p)
}

func (m *mqttConn) publish(p packet.Publish, topic string, size int) {
	if p.QoS == 0 || m.spend() {
		m.beginPublish(p, topic, size)
		m.write(filler[:size])
	}
}

// beginPublish sends a PUBLISH up to its payload.
func (m *mqttConn) beginPublish(p packet.Publish, topic string, size int) {
	if p.Topic = []byte(topic); p.QoS > 0 {
		p.PacketID = m.nextID()
	}
	empty := p.Append(nil, m.version)
	length, n := binary.Uvarint(empty[1:])
	m.write(binary.AppendUvarint([]byte{empty[0]}, length+uint64(size)))
	m.write(empty[1+n:])
}

// ping waits until the broker has handled all that was sent.
func (m *mqttConn) ping() {
	before := m.pongs.Load()
	m.send(&packet.Pingreq{})
	m.await(func() bool { return m.pongs.Load() > before })
}

// expect reads packets until it has one of each type. It is for a client that does not listen.
func (m *mqttConn) expect(types ...packet.Type) error {
	m.flush()
	for seen := map[packet.Type]bool{}; len(types) > 0; {
		if seen[types[0]] {
			types = types[1:]
			continue
		}
		t, err := m.read()
		if err != nil {
			return err
		}
		seen[t] = true
	}
	return nil
}

// read reads a packet. A refusal is an error if it ends the connection, and always for the bystander.
func (m *mqttConn) read() (packet.Type, error) {
	first, err := m.in.ReadByte()
	if err != nil {
		return 0, err
	}
	length, err := binary.ReadUvarint(m.in)
	if err != nil {
		return 0, err
	}
	raw := binary.AppendUvarint([]byte{first}, length)
	t := packet.TypeOf(raw)
	if t == packet.TypePublish {
		_, err := m.in.Discard(int(length))
		return t, err
	}
	raw = append(raw, make([]byte, length)...)
	if _, err := io.ReadFull(m.in, raw[len(raw)-int(length):]); err != nil {
		return t, err
	}
	p := packet.New(t)
	if err := p.Decode(raw, m.version); err != nil {
		return t, m.note(mistake, "%v: %v", t, err)
	}
	defer m.signal()
	switch p := p.(type) {
	case *packet.Connack:
		return t, m.check(t, p.Reason, p.Properties)
	case *packet.Disconnect:
		return t, m.check(t, p.Reason, p.Properties)
	case *packet.Pingresp:
		m.pongs.Add(1)
	case *packet.Puback:
		m.credit.Add(1)
		err = m.check(t, p.Reason, p.Properties)
	case *packet.Pubrec:
		err = m.check(t, p.Reason, p.Properties)
	case *packet.Suback:
		if err = m.check(t, p.Reasons[len(p.Reasons)-1], p.Properties); err != nil {
			m.stopped.Store(true)
		}
	}
	if m.episode != nil {
		return t, nil
	}
	return t, err
}

func (m *mqttConn) check(t packet.Type, code packet.ReasonCode, properties packet.Properties) error {
	o := other
	switch {
	case code == 0 || code < packet.Failure && t != packet.TypeConnack:
		return nil
	case code == packet.QuotaExceeded:
		o = refusal
	case code == packet.MalformedPacket || code == packet.ProtocolError || code == packet.PacketTooLarge:
		o = mistake
	}
	text, _ := properties.Get(packet.ReasonString)
	return m.note(o, "%v %#02x %s", t, uint8(code), text.Bytes)
}
