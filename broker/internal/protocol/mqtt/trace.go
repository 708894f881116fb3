package mqtt

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// traceDelivery records a delivery of the session, for which a packet was written or not.
func (c *connection) traceDelivery(d *queue.Delivery, written bool) {
	switch {
	case d.Received: // only the end of its exchange is sent
	case !written:
		c.TraceMessage(object.TraceWithheld, d.Message, func() string {
			return "it exceeds the client's maximum packet size, or a newer retained message has replaced it"
		})
	default:
		c.TraceMessage(object.TraceDelivered, d.Message, func() string { return describeDelivery(d) })
	}
}

func describeDelivery(d *queue.Delivery) string {
	text := "QoS 0"
	if d.Tag != 0 {
		text = fmt.Sprint("QoS ", d.QoS)
	}
	if d.Has(queue.Retained) {
		text += ", retained"
	}
	if d.Has(queue.Shared) {
		text += ", by a shared subscription"
	}
	if d.Returned {
		text += ", again"
	}
	return text
}

func whyDropped() string {
	return "it has QoS 0, and the client reads too slowly or is still connecting"
}

func asRetained() string { return "QoS 0, retained" }
