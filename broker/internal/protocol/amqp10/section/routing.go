package section

import (
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Attributes is the view that exchanges have of a scanned message.
type Attributes struct{ Message *frame.Message }

// AttributesOf returns the attributes by which exchanges route a stored message.
func AttributesOf(m *message.Message) router.Attributes {
	var s frame.Message
	if s.Scan(m.Properties, storedLimits) != nil {
		return nil // it was checked when it was published
	}
	return &Attributes{&s}
}

// Header looks up an application property, or else an annotation.
func (a *Attributes) Header(name string) (value any, ok bool) {
	v, ok := a.Message.Sections.ApplicationProperties.Map().Lookup(name)
	if !ok {
		if v, ok = a.Message.Sections.MessageAnnotations.Map().Lookup(name); !ok {
			return nil, false
		}
	}
	return mapping.Plain(v), true
}

// Property returns one of object.HashProperties.
func (a *Attributes) Property(name string) string {
	p := &a.Message.Properties
	switch name {
	case "message_id":
		return mapping.MessageID(p.MessageID)
	case "correlation_id":
		return mapping.MessageID(p.CorrelationID)
	case "timestamp":
		if t := p.CreationTime; t.Present {
			return strconv.FormatInt(t.Value/1000, 10)
		}
	}
	return ""
}

// annotationKeys names further routing keys, as in RabbitMQ.
const annotationKeys = "x-cc"

// ExtraKeys returns the routing keys of the annotation x-cc.
func ExtraKeys(annotations frame.Map) (keys []string, err error) {
	if len(annotations) == 0 {
		return nil, nil
	}
	v, ok := annotations.Lookup(annotationKeys)
	if !ok {
		return nil, nil
	}
	return listedKeys(v)
}

// listedKeys is apart, since its loop costs an allocation at its beginning.
func listedKeys(v frame.Value) (keys []string, err error) {
	wrong := fault.Link(frame.InvalidField, "annotation %s must be a list of routing keys", annotationKeys)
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

// Arguments returns a map as the arguments of a binding or a declaration.
func Arguments(m frame.Map) (a object.Arguments) {
	for k, w := range m.All() {
		if a == nil {
			a = object.Arguments{}
		}
		b, _ := k.Bytes()
		a[string(b)] = mapping.Plain(w)
	}
	return a
}
