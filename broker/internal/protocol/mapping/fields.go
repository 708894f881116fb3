package mapping

import (
	"math"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// ReadFields calls the function ReadFields.
func (f Formats) ReadFields(m *message.Message, to *rule.Fields) {
	defer crash.ContainCallback(f)
	ReadFields(m, to)
}

// formAnnotation is in the rule.Property.Form of an annotation. The other bits are the frame.Kind of the value.
const formAnnotation = 1 << 7

// ReadFields fills empty fields with what a receiver of AMQP 1.0 would see of a message. They alias the message.
func ReadFields(m *message.Message, to *rule.Fields) {
	if m.Encoding != message.AMQP10 {
		var a toAMQP10
		a.read(m)
		readProperties(&a.properties, to)
		readEntries(a.application, 0, to)
		readEntries(a.annotations, formAnnotation, to)
	} else {
		var s frame.Sections
		var p frame.Properties
		if s.Locate(m.Properties); len(s.Properties) > 0 {
			p.Decode(s.Properties) //nolint:errcheck // it was checked when the message was published
		}
		readProperties(&p, to)
		readEntries(s.ApplicationProperties.Map(), 0, to)
		readEntries(s.MessageAnnotations.Map(), formAnnotation, to)
	}
	readHeader(m, to)
}

// readHeader reads the header of a message's first delivery.
func readHeader(m *message.Message, to *rule.Fields) {
	h, now := &to.Headers, time.Now().UnixMilli()
	h[selector.Durable], h[selector.DeliveryMode] = selector.Bool(m.Durable), selector.String("NON_PERSISTENT")
	if m.Durable {
		h[selector.DeliveryMode] = selector.String("PERSISTENT")
	}
	if m.Expiry != 0 {
		h[selector.TTL] = selector.Int(max(m.Expiry-now, 0))
	}
	h[selector.Priority] = selector.Int(int64(Priority(m)))
	h[selector.FirstAcquirer], h[selector.Redelivered] = selector.Bool(true), selector.Bool(false)
	h[selector.DeliveryCount], h[selector.Deliveries] = selector.Int(0), selector.Int(1)
	h[selector.RoutedAt], h[selector.Size] = selector.Time(now), selector.Int(int64(m.Size()))
}

func readProperties(p *frame.Properties, to *rule.Fields) {
	h := &to.Headers
	text := func(header selector.Header, b []byte) {
		if b != nil {
			h[header] = selector.Bytes(b)
		}
	}
	number := func(header selector.Header, n int64, present bool) {
		if present {
			h[header] = selector.Int(n)
		}
	}
	h[selector.MessageID], h[selector.CorrelationID] = Operand(p.MessageID), Operand(p.CorrelationID)
	text(selector.UserID, p.UserID)
	text(selector.To, p.To)
	text(selector.Subject, p.Subject)
	text(selector.ReplyTo, p.ReplyTo)
	text(selector.ContentType, p.ContentType)
	text(selector.ContentEncoding, p.ContentEncoding)
	text(selector.GroupID, p.GroupID)
	text(selector.ReplyToGroupID, p.ReplyToGroupID)
	number(selector.AbsoluteExpiryTime, p.AbsoluteExpiryTime.Value, p.AbsoluteExpiryTime.Present)
	number(selector.CreationTime, p.CreationTime.Value, p.CreationTime.Present)
	number(selector.GroupSequence, int64(p.GroupSequence.Value), p.GroupSequence.Present)
}

func readEntries(entries frame.Map, form uint8, to *rule.Fields) {
	for k, v := range entries.All() {
		if name, ok := k.Bytes(); ok {
			to.Properties = append(to.Properties, rule.Property{Name: selector.Bytes(name).AsText(), Value: propertyValue(v), Form: form | uint8(v.Kind())})
		}
	}
}

// The described types in which .NET writes times. Their numbers are ticks, which an instant counts from the year 1.
const (
	symbolInstant = "com.microsoft:datetime-offset"
	symbolSpan    = "com.microsoft:timespan"
	ticksPerMilli = 10_000
	ticksAt1970   = 621_355_968_000_000_000
)

// propertyValue is Operand with times, and with NULL for a value of any other type.
func propertyValue(v frame.Value) selector.Value {
	n, isNumber := v.Int()
	if isNumber && v.Described() {
		switch symbol, _ := v.Descriptor().Bytes(); string(symbol) {
		case symbolInstant:
			return selector.Time(n/ticksPerMilli - ticksAt1970/ticksPerMilli)
		case symbolSpan:
			return selector.Duration(n / ticksPerMilli)
		}
	}
	if v.Kind() == frame.KindTimestamp {
		return selector.Time(n)
	}
	if value := Operand(v); value.Kind() != selector.Absent {
		return value
	}
	return selector.Null()
}

// Operand returns a value of AMQP 1.0 as selectors compare it; those that are no number, text or boolean are NULL.
func Operand(v frame.Value) selector.Value {
	switch v.Kind() {
	case frame.KindBoolean:
		b, _ := v.Bool()
		return selector.Bool(b)
	case frame.KindString, frame.KindSymbol, frame.KindBinary:
		b, _ := v.Bytes()
		return selector.Bytes(b)
	case frame.KindUUID:
		return selector.String(MessageID(v))
	case frame.KindChar:
		r, _ := v.Char()
		return selector.String(string(r))
	}
	if n, ok := v.Int(); ok {
		return selector.Int(n)
	}
	if n, ok := v.Uint(); ok {
		if n <= math.MaxInt64 {
			return selector.Int(int64(n))
		}
		return selector.Float(float64(n))
	}
	if f, ok := v.Float(); ok {
		return selector.Float(f)
	}
	return selector.Value{}
}
