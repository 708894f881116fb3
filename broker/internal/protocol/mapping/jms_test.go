package mapping

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"strconv"
	"strings"
	"testing"

	basic "github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
	stomp "github.com/turnstone-mq/turnstone/broker/stomp/frame"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// fromOpenWire converts and checks a message as the front end does.
func fromOpenWire(w *command.Message, replyTo []byte) (m *message.Message, err error) {
	from, limits := FromOpenWire{User: "ann", Depth: 8}, frame.Limits{Depth: 9, Elements: 1 << 20}
	m = &message.Message{Encoding: message.AMQP10, Durable: w.Persistent, Priority: w.Priority, Expiry: w.Expiration}
	if _, m.Properties, err = from.AppendProperties(nil, w, replyTo); err != nil {
		return nil, err
	}
	if m.Payload, err = from.AppendBody(nil, w); err != nil {
		return nil, err
	}
	return m, new(frame.Message).Scan(append(bytes.Clone(m.Properties), m.Payload...), limits)
}

// toOpenWire returns what a consumer of OpenWire decodes, and the address for replies.
func toOpenWire(t testing.TB, m *message.Message) (*command.Message, []byte) {
	t.Helper()
	var to ToOpenWire
	sent := command.Dispatch{Body: &to}
	to.Read(m, &sent.Message)
	sent.Message.ID, _ = command.ParseMessageID(to.MessageID)
	encoded := sent.Append(nil, command.NewestVersion)
	c, _, err := command.Read(encoded, len(encoded))
	var got command.Dispatch
	if err != nil || got.Decode(c.Fields, command.NewestVersion) != nil {
		t.Fatalf("cannot decode % x", encoded)
	}
	return &got.Message, to.ReplyTo
}

func javaText(r *rand.Rand) []byte {
	return command.Modified([]byte(text(r, 12) + []string{"z", "\x00", "😀"}[r.IntN(3)]))
}

// appendJavaValue appends a value of any kind up to one.
func appendJavaValue(dst []byte, r *rand.Rand, last command.Kind) []byte {
	v := command.Value{Kind: command.Kind(r.IntN(int(last) + 1)), Bits: r.Uint64()}
	switch v.Kind {
	case command.Boolean:
		v.Bits &= 1
	case command.Char:
		v.Bits %= 0xd800
	case command.Float:
		v.Bits = uint64(math.Float32bits(r.Float32()))
	case command.String, command.Bytes:
		v.Data = javaText(r)
	case command.Map:
		return appendJavaMap(append(dst, byte(v.Kind)), r, command.Bytes)
	case command.List:
		v.Bits = 1
		return appendJavaValue(v.Append(dst), r, command.Map)
	}
	return v.Append(dst)
}

func appendJavaMap(dst []byte, r *rand.Rand, last command.Kind) []byte {
	n := 1 + r.IntN(5)
	dst = command.AppendCount(dst, n)
	for i := range n {
		dst = appendJavaValue(command.AppendName(dst, []byte("p"+strconv.Itoa(i))), r, last)
	}
	return dst
}

func randomOpenWire(r *rand.Rand) *command.Message {
	sometimes := func(b []byte) []byte { return [][]byte{nil, b}[r.IntN(2)] }
	w := &command.Message{
		Type: command.TypeMessage + command.Type(r.IntN(6)), Persistent: r.IntN(2) == 0, Priority: uint8(r.IntN(10)), Timestamp: r.Int64N(1 << 42),
		Group: sometimes(javaText(r)), GroupSequence: r.Int32N(4) - 1, CorrelationID: sometimes(javaText(r)), Subject: sometimes(javaText(r)),
		UserID: sometimes([]byte("ann")), Properties: sometimes(appendJavaMap(nil, r, command.Bytes)),
		ID: command.MessageID{Producer: command.ID{Type: command.TypeProducerID, Connection: []byte("ID:c"), Session: 1, Value: 2}, Sequence: r.Int64N(1 << 40)},
	}
	switch content := javaText(r); w.Type {
	case command.TypeTextMessage:
		content = [][]byte{content, []byte("\x00😀"), []byte("caf\xe9")}[r.IntN(3)] // the C++ client sends any bytes
		w.Content = sometimes(append(binary.BigEndian.AppendUint32(nil, uint32(len(content))), content...))
	case command.TypeBytesMessage, command.TypeObjectMessage:
		w.Content = sometimes(content)
	case command.TypeMapMessage:
		w.Content = appendJavaMap(nil, r, command.List)
	case command.TypeStreamMessage:
		w.Content = appendJavaValue(appendJavaValue(nil, r, command.Bytes), r, command.Bytes)
	}
	return w
}

// withoutChars returns a message without properties of the one type that AMQP 0-9-1 lacks.
func withoutChars(w *command.Message) *command.Message {
	r := command.NewValues(w.Properties)
	for n := min(len(w.Properties), r.Count()); n > 0; n-- {
		if r.Name(); r.Next().Kind == command.Char {
			w.Properties = nil
		}
	}
	return w
}

func TestOpenWireAndBack(t *testing.T) {
	r := seed.Rand(t)
	for i := range rounds / 4 {
		sent, replyTo := randomOpenWire(r), [][]byte{nil, []byte("/queues/a%2Fb"), []byte("/topic/a.b"), []byte("/exchanges/amq.direct/k")}[r.IntN(4)]
		via := func(m *message.Message) *message.Message { return m }
		if i%2 == 1 {
			sent, via = withoutChars(sent), viaAMQP091
		}
		m, err := fromOpenWire(sent, replyTo)
		if err != nil {
			t.Fatalf("%+v: %v", sent, err)
		}
		if got, to := toOpenWire(t, via(m)); !reflect.DeepEqual(got, sent) || !bytes.Equal(to, replyTo) {
			t.Fatalf("round %d:\n got %+v %s\nwant %+v %s", i, got, to, sent, replyTo)
		}
	}
}

func fromSTOMP(t testing.TB, headers map[string]string, body string, activeMQ bool) *message.Message {
	t.Helper()
	f := stomp.Frame{Body: []byte(body)}
	for name, value := range headers {
		f.Headers = append(f.Headers, stomp.Header{Name: []byte(name), Value: []byte(value)})
	}
	var m message.Message
	if _, err := (&FromSTOMP{ActiveMQ: activeMQ, Now: 1}).Append(nil, &f, &m, new(AttributesAMQP091)); err != nil {
		t.Fatal(err)
	}
	if err := basic.Properties(m.Properties).Scan(basic.Limits{Depth: 1, Entries: 100}, new(basic.Summary)); err != nil {
		t.Fatal(err)
	}
	m.Encoding = message.AMQP091
	return &m
}

// toSTOMP returns the headers and the body that a consumer of STOMP 1.2 decodes.
func toSTOMP(t testing.TB, m *message.Message, activeMQ bool) (map[string]string, string) {
	t.Helper()
	to := ToSTOMP{Version: stomp.V12, ActiveMQ: activeMQ}
	to.Read(m)
	encoded := to.Append(stomp.AppendCommand(nil, "MESSAGE"))
	var f stomp.Frame
	d := stomp.Decoder{Version: stomp.V12}
	if n, err := d.Read(encoded, stomp.Limits{HeadBytes: 1 << 30, Headers: 1 << 30, BodyBytes: 1 << 30}, &f); n != len(encoded) || err != nil {
		t.Fatalf("cannot decode %q: %v", encoded, err)
	}
	headers := make(map[string]string)
	for _, h := range f.Headers {
		headers[string(h.Name)] = string(h.Value)
	}
	return headers, string(f.Body)
}

func randomSTOMP(r *rand.Rand, activeMQ bool) (headers map[string]string, body string) {
	word := func() string { return text(r, 8) + []string{"z", ":", "\n", "\\"}[r.IntN(4)] }
	body = word()
	headers = map[string]string{"persistent": "true", "priority": strconv.Itoa(1 + r.IntN(9)), "timestamp": strconv.Itoa(1 + r.IntN(1<<40))}
	for _, name := range []string{"correlation-id", "type", "JMSXGroupID", "color", "a b:c"} {
		if r.IntN(2) == 0 {
			headers[name] = word()
		}
	}
	if activeMQ {
		headers["expires"] = "0"
	}
	if !activeMQ || r.IntN(2) == 0 {
		headers[stomp.ContentLength] = strconv.Itoa(len(body))
	}
	return headers, body
}

func TestSTOMPAndBack(t *testing.T) {
	viaAMQP10 := func(m *message.Message) *message.Message {
		sections := append(AppendAMQP10(nil, m, nil), m.Payload...)
		var s frame.Message
		if err := s.Scan(sections, unlimited); err != nil {
			t.Fatal(err)
		}
		head := len(sections) - len(s.Sections.Body)
		return &message.Message{Encoding: message.AMQP10, Durable: m.Durable, Priority: m.Priority, Properties: sections[:head], Payload: sections[head:]}
	}
	viaOpenWire := func(m *message.Message) *message.Message {
		again, err := fromOpenWire(toOpenWire(t, m))
		if err != nil {
			t.Fatal(err)
		}
		return again
	}
	r := seed.Rand(t)
	for i := range rounds / 4 {
		activeMQ := i%2 == 0
		sent, body := randomSTOMP(r, activeMQ)
		m := fromSTOMP(t, sent, body, activeMQ)
		for name, m := range map[string]*message.Message{"itself": m, "AMQP 1.0": viaAMQP10(m), "OpenWire": viaOpenWire(m), "MQTT": viaMQTT(m)} {
			if m.Encoding == message.MQTT {
				m.Durable, m.QoS = true, 1
			}
			got, gotBody := toSTOMP(t, m, activeMQ)
			maps.DeleteFunc(got, func(name, _ string) bool { return strings.HasPrefix(name, headersOfMQTT) })
			if !maps.Equal(got, sent) || gotBody != body {
				t.Fatalf("round %d, through %s:\n got %q %q\nwant %q %q", i, name, got, gotBody, sent, body)
			}
		}
	}
}

func TestAnyMessageReachesOpenWireAndSTOMP(t *testing.T) {
	r := seed.Rand(t)
	for range rounds / 8 {
		for _, m := range []*message.Message{
			amqp10Message(randomAnnotations(r), randomProperties(r), randomApplication(r, randomSimple), randomBody(r)),
			{Encoding: message.MQTT, Key: "t", Properties: properties(r), Payload: []byte(text(r, 9))},
		} {
			w, _ := toOpenWire(t, m)
			values := command.NewValues(w.Properties)
			if _, err := appendNested(nil, &values, command.Value{Kind: command.Map, Bits: uint64(min(len(w.Properties), values.Count()))}, 8); err != nil && w.Properties != nil {
				t.Fatalf("the properties of %+v: %v", m, err)
			}
			toSTOMP(t, m, true)
			toSTOMP(t, m, false)
		}
	}
}

func TestMapsAndStreamsAreJSONInSTOMP(t *testing.T) {
	values := command.Value{Kind: command.Long, Bits: 7}.Append(nil)
	values = command.Value{Kind: command.Bytes, Data: []byte{1}}.Append(values)
	entries := command.Value{Kind: command.String, Data: []byte(`"`)}.Append(command.AppendName(command.AppendCount(nil, 1), []byte("k")))
	for want, w := range map[string]*command.Message{
		`application/json order [7,"AQ=="]`: {Type: command.TypeStreamMessage, Content: values, Subject: []byte("order")},
		`application/json  {"k":"\""}`:      {Type: command.TypeMapMessage, Content: entries},
		`application/json  {}`:              {Type: command.TypeMapMessage},
		contentTypeOfObjects + "  \xac\xed": {Type: command.TypeObjectMessage, Content: []byte("\xac\xed")},
	} {
		m, err := fromOpenWire(w, nil)
		if err != nil {
			t.Fatal(err)
		}
		if headers, body := toSTOMP(t, m, true); fmt.Sprint(headers["content-type"], " ", headers["type"], " ", body) != want {
			t.Errorf("got %q %q, want %q", headers, body, want)
		}
	}
}

func TestPropertiesOfOpenWireCannotRoute(t *testing.T) {
	for _, name := range []string{annotationCC, headerCC, annotationDeaths} {
		list := command.Value{Kind: command.List}.Append(command.AppendName(command.AppendCount(nil, 1), []byte(name)))
		if _, err := fromOpenWire(&command.Message{Type: command.TypeMessage, Properties: list}, nil); err == nil {
			t.Errorf("a list named %s is accepted", name)
		}
	}
}

func TestConversionsOfArraysWithoutBytesStaySmall(t *testing.T) {
	const nulls = "\x00\x53\x77\xf0\x00\x00\x00\x05\x00\x00\xea\x60\x40" // a value that is an array of 60,000
	m := fromSTOMP(t, map[string]string{"type": typeOfAMQP10}, nulls, false)
	_, body := toSTOMP(t, m, false)
	if w, _ := toOpenWire(t, m); body != "[]" || len(w.Content) > 0 {
		t.Errorf("got %d bytes in STOMP and %d in OpenWire", len(body), len(w.Content))
	}
}

func TestDeliveriesToOpenWireAreNotAllocated(t *testing.T) {
	properties := command.Value{Kind: command.Int}.Append(command.AppendName(command.AppendCount(nil, 1), []byte("p")))
	m, err := fromOpenWire(&command.Message{Type: command.TypeBytesMessage, Properties: properties, Content: []byte("body")}, nil)
	if err != nil {
		t.Fatal(err)
	}
	to, dst := new(ToOpenWire), make([]byte, 0, 1<<10)
	d := &command.Dispatch{Body: to}
	if allocs := testing.AllocsPerRun(100, func() { to.Read(m, &d.Message); d.Append(dst, command.NewestVersion) }); allocs > 0 {
		t.Errorf("%.0f allocations", allocs)
	}
}

func TestJMSXUserIDIsChecked(t *testing.T) {
	w, err := fromOpenWire(&command.Message{Type: command.TypeMessage, UserID: []byte("boss")}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for from, m := range map[string]*message.Message{"OpenWire": w, "STOMP": fromSTOMP(t, map[string]string{propertyUser: "boss"}, "", false)} {
		headers, _ := toSTOMP(t, m, true)
		if got, _ := toOpenWire(t, m); got.UserID != nil || got.Properties != nil || headers[propertyUser] != "" {
			t.Errorf("from %s: got %+v and %q", from, got, headers)
		}
	}
}

// FuzzOpenWire checks that the consumers of all protocols can read what the front end accepts.
func FuzzOpenWire(f *testing.F) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		w := randomOpenWire(r)
		f.Add(uint8(w.Type-command.TypeMessage), w.Properties, w.Content)
	}
	f.Fuzz(func(t *testing.T, kind uint8, properties, content []byte) {
		m, err := fromOpenWire(&command.Message{Type: command.TypeMessage + command.Type(kind%6), Properties: properties, Content: content}, nil)
		if err != nil {
			return
		}
		toOpenWire(t, m)
		toOpenWire(t, viaMQTT(viaAMQP091(m)))
		toSTOMP(t, m, true)
	})
}
