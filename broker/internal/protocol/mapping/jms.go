package mapping

import (
	"iter"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
)

// What OpenWire and STOMP have in common. OpenWire's messages are stored in the encoding of AMQP 1.0, by the OASIS mapping of JMS. STOMP's are
// stored in the encoding of AMQP 0-9-1, as in RabbitMQ. So each of the two protocols adds one pair of conversions.

// annotationFailureCause has a consumer's reason for rejecting a message.
const annotationFailureCause = "x-opt-failure-cause"

// The properties with which ActiveMQ describes a dead letter.
const (
	propertyFailureCause       = "dlqDeliveryFailureCause"
	propertyOriginalExpiration = "originalExpiration"
)

// The properties of JMS that are fields in AMQP 1.0. Consumers get propertyUser only from its field, which the broker has checked.
const (
	propertyGroup    = "JMSXGroupID"
	propertySequence = "JMSXGroupSeq"
	propertyUser     = "JMSXUserID"
)

// annotationKind tells the kinds of JMS messages apart where their bodies do not.
const annotationKind = "x-opt-jms-msg-type"

// annotationVerbatim marks a text of OpenWire that is not in modified UTF-8. The C++ client writes and reads any bytes as a text, so
// consumers of OpenWire get it unchanged.
const annotationVerbatim = "x-opt-verbatim-text"

// The values of annotationKind.
const (
	kindPlain  = 0
	kindObject = 1
	kindText   = 5
)

// FailureCause returns the annotations with which a consumer says why it rejects a message; nil without a cause.
func FailureCause(cause string) []byte {
	const maxCause = 1 << 10
	if cause == "" {
		return nil
	}
	return frame.AppendString(frame.AppendSymbol(nil, annotationFailureCause), strings.ToValidUTF8(cause[:min(len(cause), maxCause)], ""))
}

func failureCause(annotations frame.Map) ([]byte, bool) {
	v, _ := annotations.Lookup(annotationFailureCause)
	return v.Bytes()
}

// causeOfDeath returns the value of propertyFailureCause for a reason, where no consumer has named a cause.
func causeOfDeath(reason []byte) []byte {
	if string(reason) == "expired" {
		return []byte("java.lang.Throwable: Message Expired") // as in ActiveMQ, whose applications look for it
	}
	return append([]byte("java.lang.Throwable: "), reason...)
}

// elementsOf yields the elements of a list or an array for a conversion. An array of nulls or constants needs no bytes for its elements, so
// a tiny message could become a huge one. Such an array counts as empty if it has more elements than bytes.
func elementsOf(v frame.Value) (all iter.Seq[frame.Value], n int) {
	if v.Len() > v.Size() {
		v = frame.Value{}
	}
	return v.Elements(), v.Len()
}
