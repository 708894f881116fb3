package catalog

import (
	"errors"
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func checkTrace(s *object.TraceSpec) error {
	if s.ClientID+s.User+s.Network+s.Topic == "" {
		return errors.New("a trace needs clientId, user, network or topic")
	}
	if s.Network != "" {
		if _, err := object.ParseNetwork(s.Network); err != nil {
			return fmt.Errorf("network: %w", err)
		}
	}
	if err := topic.CheckFilter(s.Topic, 0); err != nil && s.Topic != "" {
		return fmt.Errorf("topic: %w; it is a filter of MQTT, so write orders/# for the routing keys orders.#", err)
	}
	if s.PayloadBytes < 0 || s.PayloadBytes > object.MaxTracedPayload {
		return fmt.Errorf("payloadBytes must be from 0 to %d", object.MaxTracedPayload)
	}
	if s.Until.IsZero() {
		return errors.New("until is required: a trace records for a limited time")
	}
	return nil
}

// admitTrace returns why a valid trace cannot be stored now.
func (d *Draft) admitTrace(o *object.Object) error {
	const slack = 5 * time.Minute // the client's clock may be ahead
	if Stored[object.TraceSpec](o).Until.Sub(d.with.Now()) > object.MaxTraceTime+slack {
		return fmt.Errorf("until may be at most %.0f hours from now", object.MaxTraceTime.Hours())
	}
	return nil
}
