package mapping

import (
	"bytes"
	"encoding/binary"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/known"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

// ToOpenWire converts a message of any encoding for a consumer of OpenWire. After Read it is the message's command.Body. Its fields alias
// the message.
type ToOpenWire struct {
	// ActiveMQ means that the virtual host has delayed the message as its properties asked. They are left out, so that the message is
	// not delayed again when its consumer sends it on.
	ActiveMQ bool

	// Set by Read, for the caller to complete the message.
	MessageID []byte // in UTF-8; nil for none
	ReplyTo   []byte // an address; nil for none
	DiedIn    []byte // the queue in which a dead letter has died first; nil for other messages

	kind        command.Type
	dead        bool
	verbatim    bool // see annotationVerbatim
	annotations frame.Map
	application frame.Map
	properties  frame.Properties
	body        frame.Section // if it is a map or a stream
	content     []byte        // otherwise; nil for null
}

// Read sets the fields of a command.Message other than its id and its destinations.
func (t *ToOpenWire) Read(m *message.Message, w *command.Message) {
	t.properties, t.dead, t.verbatim, t.DiedIn = frame.Properties{}, m.Dead, false, nil
	if m.Encoding == message.AMQP10 {
		var s frame.Sections
		if s.Locate(m.Properties); len(s.Properties) > 0 {
			t.properties.Decode(s.Properties) //nolint:errcheck // it was checked when the message was published
		}
		t.annotations, t.application = s.MessageAnnotations.Map(), s.ApplicationProperties.Map()
		t.readBody(m)
	} else {
		t.readConverted(m)
	}
	if _, marked := t.annotations.Lookup(annotationVerbatim); marked && (t.kind == command.TypeTextMessage || t.kind == command.TypeBytesMessage) {
		t.kind, t.verbatim = command.TypeTextMessage, true
	}
	p := &t.properties
	*w = command.Message{
		Type: t.kind, Persistent: m.Durable, Expiration: m.Expiry, Priority: Priority(m), Timestamp: p.CreationTime.Value,
		Subject: command.Modified(p.Subject), CorrelationID: command.Modified(textOfID(p.CorrelationID)),
		Group: command.Modified(p.GroupID), GroupSequence: int32(p.GroupSequence.Value), UserID: command.Modified(p.UserID),
	}
	t.MessageID, t.ReplyTo = textOfID(p.MessageID), p.ReplyTo
	t.readFields(w)
}

func textOfID(v frame.Value) []byte {
	if b, ok := v.Bytes(); ok || v.IsNull() {
		return b
	}
	return []byte(MessageID(v))
}

// readFields reads the annotations and properties that are fields in OpenWire.
func (t *ToOpenWire) readFields(w *command.Message) {
	if len(t.annotations) > 0 {
		if v, ok := t.annotations.Lookup(annotationType); ok && w.Subject == nil {
			text, _ := v.Bytes()
			w.Subject = command.Modified(text)
		}
		if v, _ := t.annotations.Lookup(annotationFirstDeath + "queue"); t.dead {
			t.DiedIn, _ = v.Bytes()
		}
	}
	if !bytes.Contains(t.application, []byte("JMSX")) {
		return
	}
	for k, v := range t.application.All() {
		text, _ := v.Bytes()
		switch {
		case k.IsKey(propertyGroup) && w.Group == nil:
			w.Group = command.Modified(text)
		case k.IsKey(propertySequence) && w.GroupSequence == 0:
			n, ok := v.Int()
			if !ok {
				n, _ = strconv.ParseInt(string(text), 10, 64)
			}
			w.GroupSequence = int32(n)
		}
	}
}

func (t *ToOpenWire) readConverted(m *message.Message) {
	a := toAMQP10{payload: m.Payload}
	a.read(m)
	t.properties, t.annotations, t.application = a.properties, a.annotations, a.application
	switch {
	case a.encoded:
		t.readBody(&message.Message{Payload: m.Payload})
	case a.text:
		t.kind, t.content = command.TypeTextMessage, nonNil(m.Payload)
	default:
		t.readData(m.Payload)
	}
}

// readBody reads a payload that is sections.
func (t *ToOpenWire) readBody(m *message.Message) {
	var s frame.Message
	s.Scan(m.Payload, unlimited) //nolint:errcheck // it was checked when the message was published
	t.body, t.content = s.Sections.Body, nil
	switch s.BodyType {
	case frame.CodeSequence:
		t.kind = command.TypeStreamMessage
	case frame.CodeValue:
		t.readValue(s.Sections.Body.Value())
	case frame.CodeData:
		data, _ := s.Sections.Body.Value().Bytes()
		if s.BodyCount > 1 {
			data, _ = body(m)
		}
		if t.readData(data); t.kind == command.TypeBytesMessage && bytes.HasPrefix(t.properties.ContentType, []byte("text/")) && utf8.Valid(data) {
			t.kind, t.content = command.TypeTextMessage, nonNil(data)
		}
	default:
		t.kind = command.TypeMessage
	}
}

func (t *ToOpenWire) readValue(v frame.Value) {
	b, _ := v.Bytes()
	switch v.Kind() {
	case frame.KindString, frame.KindSymbol:
		t.kind, t.content = command.TypeTextMessage, nonNil(b)
	case frame.KindBinary:
		t.readData(b)
	case frame.KindNull:
		if t.readData(nil); t.kind == command.TypeBytesMessage {
			t.kind = command.TypeMessage
		}
	case frame.KindMap:
		t.kind = command.TypeMapMessage
	default:
		t.kind = command.TypeStreamMessage
	}
}

func (t *ToOpenWire) readData(data []byte) {
	v, _ := t.annotations.Lookup(annotationKind)
	kind, named := v.Int()
	switch t.content = nilIfEmpty(data); {
	case string(t.properties.ContentType) == contentTypeOfObjects:
		t.kind = command.TypeObjectMessage
	case named && kind == kindPlain && t.content == nil:
		t.kind = command.TypeMessage
	case named && kind == kindText && utf8.Valid(data):
		t.kind = command.TypeTextMessage
	default:
		t.kind = command.TypeBytesMessage
	}
}

func nonNil(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

// AppendContent implements command.Body.
func (t *ToOpenWire) AppendContent(dst []byte) ([]byte, bool) {
	switch t.kind {
	case command.TypeTextMessage:
		at := len(dst)
		if dst = append(dst, 0, 0, 0, 0); t.verbatim {
			dst = append(dst, t.content...)
		} else {
			dst = command.AppendModified(dst, t.content)
		}
		binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
		return dst, t.content != nil
	case command.TypeMapMessage:
		entries, _ := t.body.Value().Map()
		return appendOpenWireMap(dst, entries), true
	case command.TypeStreamMessage:
		return t.appendStream(dst), true
	}
	return append(dst, t.content...), t.content != nil
}

// appendStream is apart for the same reason as appendOpenWireList.
func (t *ToOpenWire) appendStream(dst []byte) []byte {
	for section := range (&frame.Message{Sections: frame.Sections{Body: t.body}}).Body() {
		if k := section.Kind(); k != frame.KindList && k != frame.KindArray {
			dst = appendOpenWire(dst, section)
		}
		elements, _ := elementsOf(section)
		for v := range elements {
			dst = appendOpenWire(dst, v)
		}
	}
	return dst
}

// AppendProperties implements command.Body.
func (t *ToOpenWire) AppendProperties(dst []byte) ([]byte, bool) {
	at, n := len(dst), 0
	dst = command.AppendCount(dst, 0)
	add := func(name []byte, v frame.Value) {
		if name = command.Modified(name); len(name) > 0 && len(name) <= math.MaxInt16 {
			dst = appendOpenWire(command.AppendName(dst, name), v)
			n++
		}
	}
	for k, v := range t.annotations.All() {
		if name, ok := k.Bytes(); ok && isShownToJMS(name) {
			add(name, v)
		}
	}
	for k, v := range t.application.All() {
		if name, ok := k.Bytes(); ok && !(t.ActiveMQ && string(name) == known.ScheduledDelay) && !isFieldOfJMS(name) {
			add(name, v)
		}
	}
	if t.DiedIn != nil {
		cause, ok := failureCause(t.annotations)
		if !ok {
			v, _ := t.annotations.Lookup(DeathReason)
			reason, _ := v.Bytes()
			cause = causeOfDeath(reason)
		}
		add([]byte(propertyFailureCause), valueOf(frame.AppendString(nil, cause)))
		if expiry := t.properties.AbsoluteExpiryTime; expiry.Present {
			add([]byte(propertyOriginalExpiration), valueOf(frame.AppendLong(nil, expiry.Value)))
		}
	}
	command.SetCount(dst, at, n)
	return dst, n > 0
}

// isShownToJMS reports whether an annotation is a property of the application, and no note of a broker or a library.
func isShownToJMS(name []byte) bool {
	switch string(name) {
	case annotationExchange, annotationKey, annotationType, annotationCC, headerDeath:
		return false
	}
	return !bytes.HasPrefix(name, []byte("x-opt-"))
}

func isFieldOfJMS(name []byte) bool {
	return string(name) == propertyGroup || string(name) == propertySequence || string(name) == propertyUser
}

// appendOpenWireMap appends a map without its kind. It leaves out the entries whose keys are no texts.
func appendOpenWireMap(dst []byte, entries frame.Map) []byte {
	at, n := len(dst), 0
	dst = command.AppendCount(dst, 0)
	for k, v := range entries.All() {
		name, isText := k.Bytes()
		if name = command.Modified(name); isText && len(name) <= command.MaxName {
			dst = appendOpenWire(command.AppendName(dst, name), v)
			n++
		}
	}
	command.SetCount(dst, at, n)
	return dst
}

func appendOpenWire(dst []byte, v frame.Value) []byte {
	switch v.Kind() {
	case frame.KindMap:
		entries, _ := v.Map()
		return appendOpenWireMap(append(dst, byte(command.Map)), entries)
	case frame.KindList, frame.KindArray:
		return appendOpenWireList(dst, v)
	}
	return simpleOfOpenWire(v).Append(dst)
}

// appendOpenWireList is apart, since its loop costs an allocation at its beginning.
func appendOpenWireList(dst []byte, v frame.Value) []byte {
	elements, n := elementsOf(v)
	dst = command.Value{Kind: command.List, Bits: uint64(n)}.Append(dst)
	for e := range elements {
		dst = appendOpenWire(dst, e)
	}
	return dst
}

// openWireNumbers has the smallest kind of Java for each kind of whole number.
var openWireNumbers = [...]command.Kind{
	frame.KindByte: command.Byte, frame.KindShort: command.Short, frame.KindInt: command.Int, frame.KindLong: command.Long,
	frame.KindUbyte: command.Short, frame.KindUshort: command.Int, frame.KindUint: command.Long, frame.KindUlong: command.Long,
	frame.KindTimestamp: command.Long,
}

func simpleOfOpenWire(v frame.Value) command.Value {
	text := func(b []byte) command.Value { return command.Value{Kind: command.String, Data: command.Modified(b)} }
	b, _ := v.Bytes()
	f, _ := v.Float()
	switch v.Kind() {
	case frame.KindString, frame.KindSymbol:
		return text(b)
	case frame.KindBinary:
		return command.Value{Kind: command.Bytes, Data: b}
	case frame.KindBoolean:
		if yes, _ := v.Bool(); yes {
			return command.Value{Kind: command.Boolean, Bits: 1}
		}
		return command.Value{Kind: command.Boolean}
	case frame.KindFloat:
		return command.Value{Kind: command.Float, Bits: uint64(math.Float32bits(float32(f)))}
	case frame.KindDouble:
		return command.Value{Kind: command.Double, Bits: math.Float64bits(f)}
	case frame.KindChar:
		r, _ := v.Char()
		if r > math.MaxUint16 {
			return text([]byte(string(r)))
		}
		return command.Value{Kind: command.Char, Bits: uint64(r)}
	}
	if n, ok := v.Int(); ok {
		return command.Value{Kind: openWireNumbers[v.Kind()], Bits: uint64(n)}
	}
	if n, ok := v.Uint(); ok && n <= math.MaxInt64 {
		return command.Value{Kind: openWireNumbers[v.Kind()], Bits: n}
	}
	if id := MessageID(v); id != "" { // a UUID, or a number that Java has no type for
		return text([]byte(id))
	}
	return command.Value{}
}
