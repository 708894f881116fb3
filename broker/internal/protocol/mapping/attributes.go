package mapping

import (
	"slices"
	"strconv"

	basic "github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// AttributesMQTT is the view that exchanges have of a publish of MQTT 5: user properties are headers.
type AttributesMQTT struct{ Properties packet.Properties }

// Header returns the first user property of a name.
func (a *AttributesMQTT) Header(name string) (value any, ok bool) {
	if text, ok := userProperty(a.Properties, name); ok {
		return string(text), true
	}
	return nil, false
}

func userProperty(all packet.Properties, name string) (text []byte, ok bool) {
	for id, v := range all.All() {
		if id == packet.UserProperty && string(v.Name) == name {
			return v.Text, true
		}
	}
	return nil, false
}

// Property returns one of object.HashProperties.
func (a *AttributesMQTT) Property(name string) string {
	switch name {
	case "correlation_id":
		v, _ := a.Properties.Get(packet.CorrelationData)
		return string(v.Bytes)
	case "message_id":
		text, _ := userProperty(a.Properties, userOfAMQP+"message-id")
		return string(text)
	case "timestamp":
		text, _ := userProperty(a.Properties, userOfAMQP+"timestamp")
		return string(text)
	}
	return ""
}

func attributesOfMQTT(m *message.Message) router.Attributes {
	return &AttributesMQTT{packet.Properties(m.Properties)}
}

// AttributesAMQP091 is the view that exchanges have of a scanned message.
type AttributesAMQP091 struct{ basic.Summary }

// Header looks a header up.
func (a *AttributesAMQP091) Header(name string) (value any, ok bool) {
	v, ok := a.Headers.Lookup(name)
	if !ok {
		return nil, false
	}
	return v.Any(), true
}

// Property returns one of object.HashProperties.
func (a *AttributesAMQP091) Property(name string) string {
	switch name {
	case "message_id":
		return string(a.MessageID)
	case "correlation_id":
		return string(a.CorrelationID)
	case "timestamp":
		if a.Timestamp != 0 {
			return strconv.FormatUint(a.Timestamp, 10)
		}
	}
	return ""
}

func attributesOfAMQP091(m *message.Message) router.Attributes {
	var b basic.Basic
	if len(m.Properties) == 0 || b.Decode(basic.Properties(m.Properties)) != nil {
		return nil
	}
	return attributesOfBasic(&b)
}

func attributesOfBasic(b *basic.Basic) *AttributesAMQP091 {
	return &AttributesAMQP091{basic.Summary{Headers: b.Headers, CorrelationID: b.CorrelationID, MessageID: b.MessageID, Timestamp: b.Timestamp}}
}

// HeaderBCC names more routing keys, as CC does in RabbitMQ. Consumers see CC; BCC is taken out.
const HeaderBCC = "BCC"

// ExtraKeysAMQP091 returns the routing keys of CC and BCC, and whether there is a BCC.
func ExtraKeysAMQP091(headers basic.Table) (keys []string, blind bool, err error) {
	if len(headers) == 0 {
		return nil, false, nil
	}
	for _, name := range []string{headerCC, HeaderBCC} {
		v, ok := headers.Lookup(name)
		if !ok {
			continue
		}
		blind = blind || name == HeaderBCC
		list, ok := v.Any().([]any)
		if !ok {
			return nil, false, &basic.Error{Code: basic.PreconditionFailed, Text: "header '" + name + "' must be an array of routing keys"}
		}
		for _, k := range list {
			if key, ok := k.(string); ok && len(key) <= maxShort && !slices.Contains(keys, key) {
				keys = append(keys, key)
			}
		}
	}
	return keys, blind, nil
}

// AttributesAMQP10 is the view that exchanges have of a scanned message.
type AttributesAMQP10 struct{ Message *frame.Message }

func attributesOfAMQP10(m *message.Message) router.Attributes {
	var s frame.Message
	if s.Scan(m.Properties, unlimited) != nil {
		return nil // it was checked when it was published
	}
	return &AttributesAMQP10{&s}
}

// Header looks up an application property, or else an annotation.
func (a *AttributesAMQP10) Header(name string) (value any, ok bool) {
	v, ok := lookUp(&a.Message.Sections, name)
	return Plain(v), ok
}

func lookUp(s *frame.Sections, name string) (frame.Value, bool) {
	if v, ok := s.ApplicationProperties.Map().Lookup(name); ok {
		return v, true
	}
	return s.MessageAnnotations.Map().Lookup(name)
}

// Property returns one of object.HashProperties.
func (a *AttributesAMQP10) Property(name string) string {
	p := &a.Message.Properties
	switch name {
	case "message_id":
		return MessageID(p.MessageID)
	case "correlation_id":
		return MessageID(p.CorrelationID)
	case "timestamp":
		if t := p.CreationTime; t.Present {
			return strconv.FormatInt(t.Value/1000, 10)
		}
	}
	return ""
}

// ExtraKeysAMQP10 returns the routing keys of the annotation x-cc.
func ExtraKeysAMQP10(annotations frame.Map) (keys []string, err error) {
	if len(annotations) == 0 {
		return nil, nil
	}
	v, ok := annotations.Lookup(annotationCC)
	if !ok {
		return nil, nil
	}
	return listedKeys(v)
}

// listedKeys is apart, since its loop costs an allocation at its beginning.
func listedKeys(v frame.Value) (keys []string, err error) {
	wrong := &frame.Fault{Scope: frame.ScopeLink, Condition: frame.InvalidField, Text: "annotation " + annotationCC + " must be a list of routing keys"}
	if v.Kind() != frame.KindList && v.Kind() != frame.KindArray {
		return nil, wrong
	}
	for e := range v.Elements() {
		k, _ := e.Bytes()
		if e.Kind() != frame.KindString {
			return nil, wrong
		}
		keys = append(keys, string(k))
	}
	return keys, nil
}
