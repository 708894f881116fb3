package hub

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
)

// Formats reads and rewrites the properties of messages, whose encodings the hub does not know. Package mapping implements it.
type Formats interface {
	// Attributes returns the routing attributes of a delayed message, which is routed without its front end; nil for none.
	Attributes(*message.Message) router.Attributes
	// ReadFields fills empty fields with what the rules of bindings see of a message.
	ReadFields(*message.Message, *rule.Fields)
	// Change gives a message new properties, with the changes of an action. It returns false if it cannot.
	Change(*message.Message, []rule.Change) bool
	// WithKeys returns a message that names all its further routing keys, so that it can be routed anew.
	WithKeys(m *message.Message, keys []string) *message.Message
	// Payload returns the payload of a message as a client of MQTT gets it.
	Payload(*message.Message) []byte
	// Header returns a header of a message as text; nil when it has none of that name.
	Header(m *message.Message, name string) []byte
	// Group returns the group of a message, nil for none, and whether the message is the group's last.
	Group(*message.Message) (id []byte, closes bool)
	// ID returns the text by which a queue recognizes a duplicate of a message; nil for none.
	ID(*message.Message) []byte
	// Due returns the time for which a message is scheduled, and RetryAt the time for which a consumer's annotations ask; zero for none.
	Due(*message.Message) int64
	RetryAt(annotations []byte) int64
	// DeadLetter converts a message that died into the message for the dead-letter exchange.
	DeadLetter(*message.Message, Death) Dead
	// Annotate returns the annotations of a message together with those that a consumer adds. It must change neither its
	// arguments nor, later, its result.
	Annotate(old, added []byte) []byte
}

// PlainFormats is the Formats of a hub that serves no protocol: messages have no headers, and stay as they are.
type PlainFormats struct{}

func (PlainFormats) Attributes(*message.Message) router.Attributes { return nil }
func (PlainFormats) Payload(m *message.Message) []byte             { return m.Payload }
func (PlainFormats) ReadFields(*message.Message, *rule.Fields)     {}
func (PlainFormats) Change(*message.Message, []rule.Change) bool   { return false }
func (PlainFormats) Header(*message.Message, string) []byte        { return nil }
func (PlainFormats) ID(*message.Message) []byte                    { return nil }
func (PlainFormats) Due(*message.Message) int64                    { return 0 }
func (PlainFormats) RetryAt([]byte) int64                          { return 0 }
func (PlainFormats) Group(*message.Message) ([]byte, bool)         { return nil, false }
func (PlainFormats) DeadLetter(m *message.Message, _ Death) Dead   { return Dead{Message: m} }
func (PlainFormats) Annotate(old, added []byte) []byte             { return slices.Concat(old, added) }

func (PlainFormats) WithKeys(m *message.Message, _ []string) *message.Message { return m }
