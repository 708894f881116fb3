package servicebus

import (
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
)

// The annotations that clients read.
const (
	annotationSequence        = "x-opt-sequence-number"
	annotationEnqueueSequence = "x-opt-enqueue-sequence-number"
	annotationEnqueued        = "x-opt-enqueued-time"
	annotationState           = "x-opt-message-state"
	annotationSource          = "x-opt-deadletter-source"
)

// The annotations that stored messages have, and clients of the dialect do not see.
const (
	annotationTTL      = "x-opt-time-to-live" // milliseconds, as the sender and the entity have set them
	annotationUserID   = "x-opt-claimed-user-id"
	annotationDelivery = "x-opt-delivery-annotations" // of the sender, which Azure passes on
	annotationTicket   = "x-opt-ticket"               // see schedule.go
	annotationProperty = "x-opt-property-"            // and the escaped name of an application property that a consumer has changed
	annotationDeaths   = "x-opt-deaths"
)

// brokerAnnotations are those that no client of the dialect can set.
var brokerAnnotations = map[string]bool{
	annotationSequence: true, annotationEnqueueSequence: true, annotationEnqueued: true, annotationState: true, annotationSource: true,
	mapping.AnnotationLockToken: true, mapping.AnnotationLockedUntil: true,
	annotationTTL: true, annotationUserID: true, annotationDelivery: true, annotationTicket: true, annotationDeaths: true,
	"x-exchange": true, "x-routing-key": true, "x-cc": true,
	"x-first-death-reason": true, "x-first-death-queue": true, "x-first-death-exchange": true,
	"x-last-death-reason": true, "x-last-death-queue": true, "x-last-death-exchange": true,
}

// The application properties of a dead letter.
const (
	propertyReason      = "DeadLetterReason"
	propertyDescription = "DeadLetterErrorDescription"
)

// stored has the sections before the body of a message of any encoding.
type stored struct {
	annotations, application frame.Map
	properties               frame.Properties
	rest                     []byte // what precedes the message's payload
}

func storedOf(d *queue.Delivery) (s stored) {
	s.rest = mapping.AppendAMQP10(nil, d.Message, frame.Map(d.Annotations))
	for len(s.rest) > 0 {
		v, n, err := frame.ReadValue(s.rest, unlimited)
		if err != nil {
			return s // the beginning of a data section
		}
		switch v.Type() {
		case frame.CodeMessageAnnotations:
			s.annotations, _ = v.Map()
		case frame.CodeProperties:
			s.properties.Decode(frame.Section(s.rest[:n])) //nolint:errcheck // it was checked when it was published
		case frame.CodeApplicationProperties:
			s.application, _ = v.Map()
		default:
			return s
		}
		s.rest = s.rest[n:]
	}
	return s
}

// enqueued returns when the message was enqueued. One of another protocol has at best the time of its creation.
func (s *stored) enqueued() int64 {
	if at, ok := fields(s.annotations).number(annotationEnqueued); ok {
		return at
	}
	if s.properties.CreationTime.Present {
		return s.properties.CreationTime.Value
	}
	return time.Now().UnixMilli()
}

// A form is how the messages of one queue are shown. It never changes, and any goroutine may use it.
type form struct {
	ttl          int64 // of the entity
	deadLetters  bool
	subscription bool
	sessions     bool
}

// appendHead writes a delivery up to its message's payload.
func (f form) appendHead(dst []byte, d *queue.Delivery) []byte {
	s := storedOf(d)
	enqueued, p := s.enqueued(), &s.properties
	ttl, sent := fields(s.annotations).number(annotationTTL)
	if ttl = queue.Earlier(ttl, f.ttl); !sent && d.Expiry != 0 && !d.Has(queue.Scheduled) {
		ttl = queue.Earlier(ttl, max(d.Expiry-enqueued, 1))
	}
	if ttl > 0 {
		p.CreationTime, p.AbsoluteExpiryTime = frame.Some(enqueued), frame.Some(enqueued+ttl)
	}
	if claimed, ok := fields(s.annotations).get(annotationUserID).Bytes(); ok {
		p.UserID = claimed
	}
	dst = appendHeader(dst, d, ttl)
	annotations := frame.AppendLong(symbol(clientAnnotations(s.annotations), annotationSequence), int64(d.ID))
	annotations = appendState(frame.AppendTimestamp(symbol(annotations, annotationEnqueued), enqueued), d)
	if f.subscription {
		annotations = frame.AppendLong(symbol(annotations, annotationEnqueueSequence), int64(d.ID))
	}
	delivery := clientAnnotations(frame.Map(fields(s.annotations).table(annotationDelivery)))
	if d.Lock != nil {
		delivery = frame.AppendUUID(symbol(delivery, mapping.AnnotationLockToken), tokenOf(d).UUID())
		annotations = frame.AppendTimestamp(symbol(annotations, mapping.AnnotationLockedUntil), f.lockedUntil(d))
	}
	if len(delivery) > 0 {
		dst = frame.AppendMapSection(dst, frame.CodeDeliveryAnnotations, delivery)
	}
	reason, source := s.lastDeath()
	if source != "" {
		annotations = frame.AppendString(symbol(annotations, annotationSource), source)
	}
	if f.deadLetters {
		reason = queue.DeathReason(d.Priority).String()
	}
	dst = p.Append(frame.AppendMapSection(dst, frame.CodeMessageAnnotations, annotations))
	if application := mapping.Annotated(s.application, appendReason(s.changedProperties(), reason, d.Count)); len(application) > 0 {
		dst = frame.AppendMapSection(dst, frame.CodeApplicationProperties, application)
	}
	return append(dst, s.rest...)
}

// lockedUntil returns the end of a delivery's lock. In a session it is never, since clients do not see that renewals move it.
func (f form) lockedUntil(d *queue.Delivery) int64 {
	const endOf9999 = 253402300799999
	if f.sessions {
		return endOf9999
	}
	return d.Lock.Until
}

func tokenOf(d *queue.Delivery) queue.Token { return queue.Token{ID: d.ID, Secret: d.Lock.Secret} }

// appendHeader writes the header with all its fields: the SDKs do not fill in a missing delivery count.
func appendHeader(dst []byte, d *queue.Delivery, ttl int64) []byte {
	header := frame.AppendUbyte(frame.AppendBool(nil, true), mapping.Priority(d.Message))
	if ttl > 0 {
		header = frame.AppendUint(header, uint32(min(ttl, math.MaxUint32)))
	} else {
		header = frame.AppendNull(header)
	}
	header = frame.AppendUint(frame.AppendBool(header, false), d.Count)
	return frame.AppendList(frame.AppendDescriptor(dst, frame.CodeHeader), header)
}

// appendState adds the state of a message that is not active. A deferred message is still deferred while it is locked.
func appendState(annotations frame.Map, d *queue.Delivery) frame.Map {
	const deferred, scheduled = 1, 2
	switch {
	case d.Has(queue.Deferred):
		return frame.AppendInt(symbol(annotations, annotationState), deferred)
	case d.Has(queue.Scheduled):
		return frame.AppendInt(symbol(annotations, annotationState), scheduled)
	}
	return annotations
}

// changedProperties returns the application properties that consumers have set.
func (s *stored) changedProperties() (changed frame.Map) {
	for k, v := range s.annotations.All() {
		b, _ := k.Bytes()
		if escaped, is := strings.CutPrefix(string(b), annotationProperty); is {
			name, _ := url.PathUnescape(escaped)
			changed = v.Append(key(changed, mapping.Text(name)))
		}
	}
	return changed
}

// lastDeath returns why and where a message has died that has come through a dead-letter exchange; both are empty for other messages.
func (s *stored) lastDeath() (reason, source string) {
	for entry := range fields(s.annotations).get(annotationDeaths).Elements() {
		death, _ := entry.Map()
		if reason, _ = fields(death).text("reason"); reason != queue.Forwarded.String() {
			source, _ = fields(death).text("queue")
			return reason, source
		}
	}
	return "", ""
}

// appendReason adds the properties of a message that the broker has dead-lettered after a number of deliveries.
func appendReason(properties frame.Map, reason string, count uint32) frame.Map {
	var name, description string
	switch reason {
	case queue.Expired.String():
		name, description = "TTLExpiredException", "The message expired and was dead lettered."
	case queue.DeliveryLimit.String():
		name, description = "MaxDeliveryCountExceeded", "Message could not be consumed after the maximum number of delivery attempts."
		if count > 0 {
			description = fmt.Sprintf("Message could not be consumed after %d delivery attempts.", count)
		}
	case queue.MaxLen.String():
		name, description = "QuotaExceeded", "The entity had no room for the message."
	case queue.Forwarded.String():
		name, description = "ForwardingFailed", "The entity to which the message was forwarded is missing or full."
	case queue.Looped.String():
		name, description = "MaxTransferHopCountExceeded", "The message was forwarded in a circle."
	case queue.FilterFailed.String():
		name, description = "FilterEvaluationFailed", "The filter or the action of a rule failed on the message."
	default:
		return properties
	}
	return frame.AppendString(key(frame.AppendString(key(properties, propertyReason), name), propertyDescription), description)
}

// AppendTag writes the tag of a delivery: the token of its lock, with the first three fields of the UUID in little-endian order.
func AppendTag(dst []byte, d *queue.Delivery) []byte {
	token := queue.Token{ID: d.ID}
	if d.Lock != nil {
		token = tokenOf(d)
	}
	tag := token.UUID()
	slices.Reverse(tag[0:4])
	slices.Reverse(tag[4:6])
	slices.Reverse(tag[6:8])
	return append(dst, tag[:]...)
}
