package end

import (
	"cmp"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// SetTopic gives a message the key of a topic, in its own encoding.
func SetTopic(m *message.Message, topic string) {
	if m.Key = topic; m.Encoding != message.MQTT {
		m.Key = m.Mapping.Key(topic)
	}
}

// Exchange returns the exchange to which a target without a queue publishes a message. A message from an MQTT broker has no exchange,
// and goes to the target's exchange of topics.
func Exchange(e *object.LinkEnd, m *message.Message, ofTopics string) string {
	if m.Encoding == message.MQTT {
		return cmp.Or(e.Exchange, m.Exchange, ofTopics)
	}
	return cmp.Or(e.Exchange, m.Exchange)
}

// NoQueue returns the refusal of a message for the default exchange, whose key names no queue. It ends the target, whose next opening
// declares a queue that was deleted.
func NoQueue(name string) error {
	return &Refusal{Err: fmt.Errorf("the target has no queue %q: declare it, or name it as target.queue", name)}
}

// NoRoute returns the refusal of a message that no queue and no subscriber of the target has taken.
func NoRoute(exchange, key string) error {
	return &Refusal{Err: fmt.Errorf("exchange %q of the target has no queue or subscriber for the key %.200q: bind one, or name a target.queue", exchange, key)}
}
