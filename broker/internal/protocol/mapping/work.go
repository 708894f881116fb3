package mapping

import (
	"math"
	"slices"
	"strconv"

	basic "github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/known"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// The names that work queues read in messages. Times are in milliseconds since 1970.
const (
	// AnnotationDeliveryTime is the time of a scheduled message in JMS, and of a retry in RabbitMQ.
	AnnotationDeliveryTime = "x-opt-delivery-time"
	// AnnotationEnqueueTime is the time of a scheduled message in Service Bus.
	AnnotationEnqueueTime = "x-opt-scheduled-enqueue-time"
)

// ID returns the text by which a queue recognizes a duplicate: the header _AMQ_DUPL_ID or x-deduplication-header, or else the message's ID.
// It is nil for none.
func (f Formats) ID(m *message.Message) []byte {
	defer crash.ContainCallback(f)
	if m.Encoding == message.AMQP10 {
		return idOfAMQP10(m)
	}
	if id := textOfHeader(m, known.DuplicateID); len(id) > 0 {
		return id
	}
	if id := textOfHeader(m, known.Deduplication); len(id) > 0 || m.Encoding == message.MQTT {
		return id
	}
	var b basic.Basic
	if len(m.Properties) < 2 || b.Decode(m.Properties) != nil {
		return nil
	}
	return []byte(b.MessageID)
}

func idOfAMQP10(m *message.Message) []byte {
	var s frame.Message
	s.Scan(m.Properties, unlimited) //nolint:errcheck // it was checked when it was published
	id, ok := lookUp(&s.Sections, known.DuplicateID)
	if !ok || id.IsNull() {
		id, ok = lookUp(&s.Sections, known.Deduplication)
	}
	if !ok || id.IsNull() {
		id = s.Properties.MessageID
	}
	if text, ok := id.Bytes(); ok || id.IsNull() {
		return text
	}
	if n, ok := id.Uint(); ok { // it has several encodings
		return strconv.AppendUint(nil, n, 10)
	}
	return id.Append(nil)
}

// Due returns the time for which a message is scheduled; zero for none.
func (f Formats) Due(m *message.Message) (at int64) {
	defer crash.ContainCallback(f)
	if m.Encoding != message.AMQP10 {
		for _, name := range [...]string{known.Due, known.ScheduledDelivery} {
			v, _ := headerOf(m, name)
			n, _ := number(v)
			at = max(at, n)
		}
		return at
	}
	var s frame.Message
	s.Scan(m.Properties, unlimited) //nolint:errcheck // it was checked when it was published
	for _, name := range [...]string{AnnotationEnqueueTime, AnnotationDeliveryTime, known.Due, known.ScheduledDelivery} {
		v, _ := lookUp(&s.Sections, name)
		at = max(at, Milliseconds(v))
	}
	return at
}

// RetryAt returns the time of a retry for which a consumer asks in its annotations; zero for none.
func (f Formats) RetryAt(annotations []byte) int64 {
	defer crash.ContainCallback(f)
	v, _ := frame.Map(annotations).Lookup(AnnotationDeliveryTime)
	return Milliseconds(v)
}

// Milliseconds returns a value that is a number or a timestamp; zero for another one.
func Milliseconds(v frame.Value) int64 {
	if n, ok := v.Int(); ok {
		return n
	}
	n, _ := v.Uint()
	return int64(min(n, math.MaxInt64))
}

// The names by which consumers of any protocol learn of a delivery's lock, and of the reason why a message is in a sub-queue.
const (
	AnnotationLockToken   = "x-opt-lock-token"
	AnnotationLockedUntil = "x-opt-locked-until"
	DeathReason           = annotationLastDeath + "reason"
)

// DeliveryAnnotations returns the annotations that a delivery adds to its message. Buried means that it comes from a sub-queue.
func DeliveryAnnotations(d *queue.Delivery, buried bool) frame.Map {
	m := frame.Map(slices.Clip(d.Annotations))
	if d.Lock != nil {
		m = frame.AppendUUID(frame.AppendSymbol(m, AnnotationLockToken), queue.Token{ID: d.ID, Secret: d.Lock.Secret}.UUID())
		m = frame.AppendTimestamp(frame.AppendSymbol(m, AnnotationLockedUntil), d.Lock.Until)
	}
	if buried {
		m = frame.AppendString(frame.AppendSymbol(m, DeathReason), queue.DeathReason(d.Priority).String())
	}
	return m
}
