package mapping

import (
	"strings"

	basic "github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// The headers by which consumers of AMQP 0-9-1 learn of a delivery's lock.
const (
	headerLockToken   = "x-lock-token"
	HeaderLockedUntil = "x-locked-until" // milliseconds since 1970
)

// ReleaseOnClose is the argument of a consumer of AMQP 0-9-1, or the property of a link of AMQP 1.0, whose unsettled deliveries do not count
// against a delivery limit when it ends.
const ReleaseOnClose = "x-release-on-close"

// DeliveryHeaders are the headers that can differ between two deliveries of one message.
var DeliveryHeaders = []string{headerLockToken, HeaderLockedUntil, AnnotationLockToken, AnnotationLockedUntil, "x-delivery-count", "x-acquired-count"}

// MaxDeliveryHeaders bounds the bytes that WithDeliveryHeaders adds.
const MaxDeliveryHeaders = 128

// WithDeliveryHeaders is DeliveryAnnotations for AMQP 0-9-1. It replaces the publisher's headers of the same names.
func WithDeliveryHeaders(t basic.Table, d *queue.Delivery, buried bool) basic.Table {
	if d.Lock != nil {
		t = t.Without(headerLockToken).With(headerLockToken, TokenText(queue.Token{ID: d.ID, Secret: d.Lock.Secret}))
		t = t.Without(HeaderLockedUntil).With(HeaderLockedUntil, d.Lock.Until)
	}
	if buried {
		t = t.Without(DeathReason).With(DeathReason, queue.DeathReason(d.Priority).String())
	}
	return t
}

// TokenText returns the token of a lock as the text of a UUID.
func TokenText(t queue.Token) string { return strings.TrimPrefix(textOfUUID(t.UUID()), uuidPrefix) }

// ParseToken is the reverse of TokenText. It also accepts upper case.
func ParseToken(text string) (_ queue.Token, ok bool) {
	id, ok := parseUUID(uuidPrefix + strings.ToLower(text))
	return queue.TokenOf(id), ok
}
