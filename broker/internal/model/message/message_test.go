package message

import (
	"bytes"
	"math/rand"
	"reflect"
	"testing"
	"testing/quick"

	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

func TestAppendDecode(t *testing.T) {
	same := func(m Message, after []byte) bool {
		m.Encoding = AMQP091
		m.Sequencing %= Repeatable + 1
		if len(m.Key)%2 == 0 {
			m.Encoding = MQTT
		}
		m.Owned, m.Origin, m.Mapping = false, 0, m.Mapping&topic.KeepDots
		m.Dead = m.Dead && m.Encoding != MQTT
		got, rest, err := decoded(m.Append(nil)[:len(m.Append(nil)):len(m.Append(nil))])
		if err != nil || len(rest) != 0 {
			t.Logf("decode: %v, %d bytes left", err, len(rest))
			return false
		}
		_, rest, err = decoded(append(m.Append(nil), after...))
		if err != nil || !bytes.Equal(rest, after) {
			t.Logf("the data after the message is lost: %v", err)
			return false
		}
		for _, b := range []*[]byte{&m.Payload, &m.Properties, &got.Payload, &got.Properties} {
			if len(*b) == 0 {
				*b = nil
			}
		}
		return reflect.DeepEqual(got, m)
	}
	if err := quick.Check(same, &quick.Config{Rand: rand.New(rand.NewSource(int64(seed.Logged(t))))}); err != nil {
		t.Error(err)
	}
}

func TestDecodeRefusesEveryCut(t *testing.T) {
	m := Message{Exchange: "x", Key: "a/b", Encoding: MQTT, QoS: 1, Durable: true, Priority: 4, Expiry: 1 << 40, Properties: []byte("p"), Payload: []byte("hello")}
	whole := m.Append(nil)
	for n := range whole {
		if _, _, err := decoded(whole[:n]); err == nil {
			t.Errorf("%d of %d bytes are taken for a message", n, len(whole))
		}
	}
}

func TestKeyInBothForms(t *testing.T) {
	topic := Message{Encoding: MQTT, Key: "plant.1/temp"}
	key := Message{Encoding: AMQP091, Key: "plant/1.temp"}
	for _, m := range []*Message{&topic, &key} {
		if m.Topic() != "plant.1/temp" || m.RoutingKey() != "plant/1.temp" {
			t.Errorf("%q is topic %q and key %q", m.Key, m.Topic(), m.RoutingKey())
		}
	}
}

func TestClone(t *testing.T) {
	buf := []byte("propertiespayload")
	m := &Message{Properties: buf[:10], Payload: buf[10:]}
	c := m.Clone()
	copy(buf, "XXXXXXXXXXXXXXXXX")
	if string(c.Properties) != "properties" || string(c.Payload) != "payload" || !c.Owned {
		t.Errorf("clone changed with the buffer: %q %q", c.Properties, c.Payload)
	}
	if again := c.Clone(); &again.Payload[0] != &c.Payload[0] {
		t.Error("a message that owns its bytes was copied")
	}
}

func FuzzDecode(f *testing.F) {
	f.Add((&Message{Encoding: MQTT, Key: "a/b", QoS: 1, Durable: true, Payload: []byte("x")}).Append(nil))
	f.Add((&Message{Encoding: AMQP091, Exchange: "amq.topic", Key: "a.b", Priority: 9, Expiry: 77, Properties: []byte{0x10, 0, 2}}).Append(nil))
	f.Fuzz(func(t *testing.T, src []byte) {
		m, rest, err := decoded(src)
		if err != nil {
			return
		}
		again, _, err := decoded(m.Append(nil))
		if err != nil || !reflect.DeepEqual(m, again) {
			t.Errorf("%+v comes back as %+v: %v", m, again, err)
		}
		if len(rest) > len(src) {
			t.Errorf("%d bytes are left of %d", len(rest), len(src))
		}
	})
}

// decoded is Decode into a new message.
func decoded(src []byte) (m Message, rest []byte, err error) {
	rest, err = m.Decode(src)
	return m, rest, err
}

func TestOnlyMostOfAnOwnedMessageIsLent(t *testing.T) {
	data := make([]byte, 100)
	for _, c := range []struct {
		name    string
		message Message
		part    int
		want    bool
	}{
		{"the payload", Message{Owned: true, Properties: data[:10], Payload: data[10:]}, 90, true},
		{"in a read buffer", Message{Payload: data}, 100, false},
		{"beside large properties", Message{Owned: true, Properties: data[:90], Payload: data[90:]}, 10, false},
		{"beside a large footer", Message{Owned: true, Payload: data}, 10, false},
	} {
		if got := c.message.CanLend(c.message.Payload[:c.part]); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}

// A field that IsSibling forgets would reach another node with the value of the message before it.
func TestSiblingsDifferOnlyInPropertiesAndPayload(t *testing.T) {
	random := rand.New(rand.NewSource(1))
	for field := range reflect.TypeFor[Message]().Fields() {
		var m Message
		for v := reflect.ValueOf(&m).Elem().FieldByIndex(field.Index); v.IsZero(); {
			value, _ := quick.Value(field.Type, random)
			v.Set(value)
		}
		if got, want := m.IsSibling(new(Message)), field.Name == "Properties" || field.Name == "Payload"; got != want {
			t.Errorf("with another %s: %t, want %t", field.Name, got, want)
		}
	}
}
