package mapping

import (
	"fmt"
	"math"

	basic "github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// The headers of 0-9-1, and user properties of MQTT, that name the group of a message, and its place in it: in the
// spellings of Turnstone, JMS and Artemis. The first that is there counts.
var (
	groupHeaders    = [...]string{headerGroup, "JMSXGroupID", "_AMQ_GROUP_ID"}
	sequenceHeaders = [...]string{headerSequence, "JMSXGroupSeq", "_AMQ_GROUP_SEQUENCE"}
)

func groupOfAMQP10(m *message.Message) (id []byte, closes bool) {
	var s frame.Message
	s.Scan(m.Properties, unlimited) //nolint:errcheck // it was checked when it was published
	p := &s.Properties
	return nilIfEmpty(p.GroupID), p.GroupSequence.Present && p.GroupSequence.Value == math.MaxUint32
}

// groupOfHeaders reads the group in headers of 0-9-1, or in user properties of MQTT.
func groupOfHeaders(m *message.Message) (id []byte, closes bool) {
	for _, name := range groupHeaders {
		if id = textOfHeader(m, name); len(id) > 0 {
			break
		}
	}
	if len(id) == 0 {
		return nil, false
	}
	for _, name := range sequenceHeaders {
		if v, ok := headerOf(m, name); ok {
			n, isNumber := number(v)
			return id, isNumber && (n == -1 || n == math.MaxUint32)
		}
	}
	return id, false
}

// textOfHeader returns a header of 0-9-1, or the first user property of MQTT with the name.
func textOfHeader(m *message.Message, name string) []byte {
	v, _ := headerOf(m, name)
	if v.Kind == basic.LongString || v.Kind == basic.Bytes {
		return v.Raw
	}
	return written(v)
}

// textOfProperty returns an application property of AMQP 1.0, or else an annotation.
func textOfProperty(m *message.Message, name string) []byte {
	var s frame.Message
	s.Scan(m.Properties, unlimited) //nolint:errcheck // it was checked when it was published
	v, _ := lookUp(&s.Sections, name)
	if b, isText := v.Bytes(); isText {
		return b
	}
	w, _ := tableValue(v)
	return written(w)
}

// headerOf returns a header of a message of 0-9-1, or a user property of MQTT.
func headerOf(m *message.Message, name string) (v basic.Value, ok bool) {
	if m.Encoding == message.MQTT {
		text, ok := userProperty(m.Properties, name)
		return basic.Value{Kind: basic.LongString, Raw: text}, ok
	}
	var b basic.Basic
	if len(m.Properties) < 2 || b.Decode(m.Properties) != nil {
		return v, false
	}
	return b.Headers.Lookup(name)
}

// written returns a simple value as text; nil when it is none.
func written(v any) []byte {
	if w, isValue := v.(basic.Value); isValue {
		v = w.Any()
	}
	switch v := v.(type) {
	case bool, int64, float64, string:
		return fmt.Append(nil, v)
	}
	return nil
}
