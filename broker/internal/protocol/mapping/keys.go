package mapping

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// WithKeys returns a message whose header BCC has the further routing keys that it does not name otherwise. Only AMQP 0-9-1 has such keys.
func (f Formats) WithKeys(m *message.Message, keys []string) (whole *message.Message) {
	defer crash.ContainCallback(f)
	whole = m
	if len(keys) == 0 || m.Encoding != message.AMQP091 {
		return m
	}
	b := basicOf(m.Properties)
	named, _, _ := ExtraKeysAMQP091(b.Headers) // it was checked when it was published
	var blind []any
	for _, key := range keys {
		if !slices.Contains(named, key) {
			blind = append(blind, key)
		}
	}
	if len(blind) == 0 {
		return m
	}
	b.Headers = b.Headers.With(HeaderBCC, blind)
	c := *m
	c.Properties = b.Append(nil)
	return &c
}

// TakeKeys returns the further routing keys that a message names, and removes its header BCC.
func TakeKeys(m *message.Message) (keys []string) {
	switch m.Encoding {
	case message.AMQP10:
		annotations, _ := frame.CutAnnotations(m.Properties)
		keys, _ = ExtraKeysAMQP10(annotations) // it was checked when it was published
	case message.AMQP091:
		b := basicOf(m.Properties)
		var blind bool
		keys, blind, _ = ExtraKeysAMQP091(b.Headers)
		if blind {
			b.Headers = b.Headers.Without(HeaderBCC)
			m.Properties = b.Append(nil)
		}
	default:
	}
	return keys
}
