package mapping

import (
	"log/slog"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Format reads and rewrites stored messages of one message.Encoding, for the parts of the broker that know no protocol.
type Format struct {
	// Attributes returns the attributes by which exchanges route a message; nil for none.
	Attributes func(*message.Message) router.Attributes
	// Header returns a header as text; nil when there is none, or none that can be written as text.
	Header func(m *message.Message, name string) []byte
	// Group returns the group of a message, nil for none, and whether the message is the group's last: its place in the group is -1,
	// which as an unsigned number is the largest.
	Group func(*message.Message) (id []byte, closes bool)
	// DeadLetter returns the message that goes to a dead-letter exchange. It lists where it died, the newest death first, and does not
	// expire again. Deaths from before a client published the message are replaced. Its further routing keys go with it unless the
	// queue has a dead-letter routing key. Cycle reports whether the message would enter a queue for the second time without a
	// rejection by a consumer in between: nothing would ever end that.
	DeadLetter func(*message.Message, hub.Death) hub.Dead
	// deaths returns the deaths that a dead letter lists, the newest first.
	deaths func(*message.Message) []death
}

var formats = [...]Format{
	message.MQTT:    {attributesOfMQTT, textOfHeader, groupOfHeaders, deadLetterAMQP091, deathsOfAMQP091},
	message.AMQP091: {attributesOfAMQP091, textOfHeader, groupOfHeaders, deadLetterAMQP091, deathsOfAMQP091},
	message.AMQP10:  {attributesOfAMQP10, textOfProperty, groupOfAMQP10, deadLetterAMQP10, deathsOfAMQP10},
}

// Formats implements hub.Formats with the Format of each message. A panic leaves the message as it is, and is logged.
type Formats struct{ Logger *slog.Logger }

// Stop logs a panic.
func (f Formats) Stop(cause error) {
	crash.Log(f.Logger, "message cannot be examined because of an internal error; please report it", cause)
}

// Attributes calls Format.Attributes.
func (f Formats) Attributes(m *message.Message) router.Attributes {
	defer crash.ContainCallback(f)
	return formats[m.Encoding].Attributes(m)
}

// Header calls Format.Header.
func (f Formats) Header(m *message.Message, name string) []byte {
	defer crash.ContainCallback(f)
	return formats[m.Encoding].Header(m, name)
}

// Group calls Format.Group.
func (f Formats) Group(m *message.Message) (id []byte, closes bool) {
	defer crash.ContainCallback(f)
	return formats[m.Encoding].Group(m)
}

// DeadLetter calls Format.DeadLetter.
func (f Formats) DeadLetter(m *message.Message, d hub.Death) (dead hub.Dead) {
	defer crash.ContainCallback(f)
	dead.Message = m
	return formats[m.Encoding].DeadLetter(m, d)
}

// Origin returns the exchange and key with which a dead letter came to a queue; false unless it has died there.
func (f Formats) Origin(m *message.Message, queue string) (exchange, key string, died bool) {
	defer crash.ContainCallback(f)
	if !m.Dead || m.Encoding == message.MQTT {
		return "", "", false
	}
	for _, d := range slices.Backward(formats[m.Encoding].deaths(m)) {
		if d.queue == queue && len(d.keys) > 0 {
			return d.exchange, d.keys[0], true
		}
	}
	return "", "", false
}

// Annotate calls Annotated. Only consumers of AMQP 1.0 leave annotations, on messages of any encoding.
func (f Formats) Annotate(old, added []byte) []byte {
	defer crash.ContainCallback(f)
	return Annotated(old, added)
}
