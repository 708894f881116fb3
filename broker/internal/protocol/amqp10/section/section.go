// Package section interprets the sections of AMQP 1.0 messages for the broker: expiry, delay, and positions at which
// a delivery is resumed. Package frame encodes sections, and package mapping converts them for other protocols and for the hub.
package section

import (
	"math"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// storedLimits are for sections that were checked when they were published.
var storedLimits = frame.Limits{Depth: 1 << 20, Elements: 1 << 30}

// Split cuts the stored part of a message into the sections before the body, and the body with the footer.
func Split(payload []byte, s *frame.Sections) (properties, body []byte) {
	from := len(s.Header) + len(s.DeliveryAnnotations)
	to := from + len(s.MessageAnnotations) + len(s.Properties) + len(s.ApplicationProperties)
	return payload[from:to:to], payload[to:]
}

// Expiry returns when a message expires, in milliseconds since 1970; zero is never. 3 §3.2.1, 3 §3.2.4
func Expiry(h *frame.Header, p *frame.Properties) (at int64) {
	if p.AbsoluteExpiryTime.Present && p.AbsoluteExpiryTime.Value > 0 {
		at = p.AbsoluteExpiryTime.Value
	}
	if h.TTL.Present {
		if end := time.Now().UnixMilli() + int64(h.TTL.Value); at == 0 || end < at {
			at = end
		}
	}
	return at
}

// AppendHead writes the header, which is of the delivery, and the sections between it and the payload. Buried means that the delivery comes
// from a sub-queue.
func AppendHead(dst []byte, d *queue.Delivery, buried bool) []byte {
	m := d.Message
	h := frame.Header{Durable: m.Durable, Priority: mapping.Priority(m), FirstAcquirer: !d.Returned, DeliveryCount: d.Count}
	if m.Expiry != 0 {
		h.TTL = frame.Some(uint32(min(max(m.Expiry-time.Now().UnixMilli(), 0), math.MaxUint32)))
	}
	return mapping.AppendAMQP10(h.Append(dst), m, mapping.DeliveryAnnotations(d, buried))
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

// The annotations by which a sender asks for delivery at a later time, in Artemis, JMS and Service Bus.
const (
	annotationTime    = "x-opt-delivery-time"          // milliseconds since 1970
	annotationDelay   = "x-opt-delivery-delay"         // milliseconds
	annotationEnqueue = "x-opt-scheduled-enqueue-time" // milliseconds since 1970
)

// Delay returns for how long a message with these annotations is to wait; zero is not at all.
func Delay(annotations frame.Map) time.Duration {
	if len(annotations) == 0 {
		return 0
	}
	wait, now := int64(0), time.Now().UnixMilli()
	for _, name := range [...]string{annotationTime, annotationEnqueue} {
		if at := milliseconds(annotations, name); at > 0 {
			wait = max(wait, at-now)
		}
	}
	wait = max(wait, milliseconds(annotations, annotationDelay))
	return time.Duration(min(wait, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}

// milliseconds returns an annotation that is a number or a timestamp; zero when it is none.
func milliseconds(annotations frame.Map, name string) int64 {
	v, _ := annotations.Lookup(name)
	return mapping.Milliseconds(v)
}
