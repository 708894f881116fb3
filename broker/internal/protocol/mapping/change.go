package mapping

import (
	"math"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	basic "github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// The changes of an action are in the terms of AMQP 1.0. For a message of another encoding they are made to an empty message of
// AMQP 1.0, the patch. The usual conversion then gives the patch's fields their places, and the message keeps its encoding.

// Change gives a message new properties with the changes of an action. The bytes that it had stay as they are.
func (f Formats) Change(m *message.Message, changes []rule.Change) (ok bool) {
	defer crash.ContainCallback(f)
	if m.Encoding == message.AMQP10 {
		m.Properties = changeAMQP10(m.Properties, changes)
	} else {
		patch := &message.Message{Encoding: message.AMQP10, Mapping: m.Mapping, Priority: frame.DefaultPriority, Properties: changeAMQP10(nil, changes)}
		if m.Encoding == message.MQTT {
			m.Properties = changeMQTT(m.Properties, patch, changes)
		} else {
			m.Properties = changeAMQP091(m.Properties, patch, changes)
		}
	}
	for _, c := range changes {
		if c.Name.Header != selector.TTL {
			continue
		}
		if m.Expiry = 0; c.Value.Kind() != selector.Absent {
			m.Expiry = time.Now().UnixMilli() + c.Value.AsInt()
		}
	}
	return true
}

func changeAMQP10(head []byte, changes []rule.Change) (changed []byte) {
	var s frame.Sections
	var p frame.Properties
	if s.Locate(head); len(s.Properties) > 0 {
		p.Decode(s.Properties) //nolint:errcheck // it was checked when the message was published
	}
	annotations, application := unchanged(s.MessageAnnotations.Map(), changes), unchanged(s.ApplicationProperties.Map(), changes)
	for _, c := range changes {
		switch {
		case c.Name.Header != 0:
			setProperty(&p, c)
		case c.Value == selector.Value{}:
		case c.Form&formAnnotation != 0:
			annotations = appendChanged(frame.AppendSymbol(annotations, c.Name.Property), c)
		default:
			application = appendChanged(frame.AppendString(application, c.Name.Property), c)
		}
	}
	if len(annotations) > 0 {
		changed = frame.AppendMapSection(changed, frame.CodeMessageAnnotations, annotations)
	}
	if changed = p.Append(changed); len(application) > 0 {
		changed = frame.AppendMapSection(changed, frame.CodeApplicationProperties, application)
	}
	return changed
}

// unchanged returns the entries that no change names.
func unchanged(entries frame.Map, changes []rule.Change) (kept frame.Map) {
	for k, v := range entries.All() {
		if !slices.ContainsFunc(changes, func(c rule.Change) bool { return c.Name.Header == 0 && k.IsKey(c.Name.Property) }) {
			kept = v.Append(k.Append(kept))
		}
	}
	return kept
}

func setProperty(p *frame.Properties, c rule.Change) {
	var text []byte
	var id frame.Value
	if c.Value.Kind() == selector.Text {
		text = []byte(c.Value.AsText())
		id = valueOf(frame.AppendString(nil, text))
	}
	switch c.Name.Header {
	case selector.MessageID:
		p.MessageID = id
	case selector.CorrelationID:
		p.CorrelationID = id
	case selector.To:
		p.To = text
	case selector.Subject:
		p.Subject = text
	case selector.ReplyTo:
		p.ReplyTo = text
	case selector.ContentType:
		p.ContentType = text
	case selector.GroupID:
		p.GroupID = text
	case selector.ReplyToGroupID:
		p.ReplyToGroupID = text
	case selector.TTL:
		p.AbsoluteExpiryTime = frame.Optional[int64]{} // it would contradict the new lifetime
	}
}

// appendChanged writes the value of a change, in the type of the value that it replaces if that can hold it.
func appendChanged(dst []byte, c rule.Change) []byte {
	v, was := c.Value, frame.Kind(c.Form&^formAnnotation)
	switch v.Kind() {
	case selector.Boolean:
		return frame.AppendBool(dst, v.AsBool())
	case selector.Exact:
		return appendInteger(dst, v.AsInt(), was)
	case selector.Approximate:
		if f := v.AsFloat(); was == frame.KindFloat && math.Abs(f) <= math.MaxFloat32 {
			return frame.AppendFloat(dst, float32(f))
		}
		return frame.AppendDouble(dst, v.AsFloat())
	case selector.Text:
		if was == frame.KindBinary || !utf8.ValidString(v.AsText()) {
			return frame.AppendBinary(dst, v.AsText())
		}
		return frame.AppendString(dst, v.AsText())
	case selector.Instant:
		return frame.AppendTimestamp(dst, v.AsInt())
	case selector.Span:
		return frame.AppendLong(dst, v.AsInt())
	}
	return frame.AppendNull(dst)
}

func appendInteger(dst []byte, n int64, was frame.Kind) []byte {
	switch {
	case was == frame.KindByte && n == int64(int8(n)):
		return frame.AppendByte(dst, int8(n))
	case was == frame.KindShort && n == int64(int16(n)):
		return frame.AppendShort(dst, int16(n))
	case was == frame.KindInt && n == int64(int32(n)):
		return frame.AppendInt(dst, int32(n))
	case was == frame.KindUbyte && n == int64(uint8(n)):
		return frame.AppendUbyte(dst, uint8(n))
	case was == frame.KindUshort && n == int64(uint16(n)):
		return frame.AppendUshort(dst, uint16(n))
	case was == frame.KindUint && n == int64(uint32(n)):
		return frame.AppendUint(dst, uint32(n))
	case was == frame.KindUlong && n >= 0:
		return frame.AppendUlong(dst, uint64(n))
	}
	return frame.AppendLong(dst, n)
}

// places are where the other protocols have the headers that an action may change.
var places = map[selector.Header]struct {
	names []string          // of headers of AMQP 0-9-1 and of user properties
	id    packet.PropertyID // zero for none
}{
	selector.MessageID:      {names: []string{headerLongID, headerMessageID}},
	selector.CorrelationID:  {[]string{headerCorrelation, headerCorrelationOf}, packet.CorrelationData},
	selector.To:             {names: []string{headerTo}},
	selector.Subject:        {names: []string{headerSubject}},
	selector.ReplyTo:        {[]string{headerReplyTo, headerAddress, userOfAMQP + "reply-to"}, packet.ResponseTopic},
	selector.ContentType:    {id: packet.ContentType},
	selector.GroupID:        {names: []string{headerGroup}},
	selector.ReplyToGroupID: {names: []string{headerReplyGroup}},
	selector.TTL:            {names: []string{headerExpiry}},
}

// replaces reports whether changes replace a header of AMQP 0-9-1 or a user property.
func replaces(changes []rule.Change, name string) bool {
	return slices.ContainsFunc(changes, func(c rule.Change) bool {
		if c.Name.Header == 0 {
			return c.Name.Property == name
		}
		return slices.Contains(places[c.Name.Header].names, name)
	})
}

func changeAMQP091(properties []byte, patch *message.Message, changes []rule.Change) []byte {
	_, converted, _ := AMQP091(patch, nil, math.MaxInt)
	b, set := basicOf(properties), basicOf(converted)
	var kept basic.Table
	for name, v := range b.Headers.All() {
		if !replaces(changes, string(name)) {
			kept = kept.With(string(name), v)
		}
	}
	b.Headers = kept.Join(set.Headers)
	for _, c := range changes {
		switch c.Name.Header {
		case selector.MessageID:
			b.MessageID = set.MessageID
		case selector.CorrelationID:
			b.CorrelationID = set.CorrelationID
		case selector.ReplyTo:
			b.ReplyTo = set.ReplyTo
		case selector.ContentType:
			b.ContentType = set.ContentType
		case selector.TTL:
			if b.Expiration = nil; c.Value.Kind() != selector.Absent {
				b.Expiration = strconv.AppendInt(nil, c.Value.AsInt(), 10)
			}
		}
	}
	return b.Append(nil)
}

func changeMQTT(properties []byte, patch *message.Message, changes []rule.Change) []byte {
	kept := packet.Properties(slices.Clone(properties)).Keep(func(id packet.PropertyID, v packet.Value) bool {
		if id == packet.UserProperty {
			return !replaces(changes, string(v.Name))
		}
		return !slices.ContainsFunc(changes, func(c rule.Change) bool { return places[c.Name.Header].id == id })
	})
	return AppendMQTT(kept, patch)
}
