package arguments

import (
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A KeySource describes where a queue finds the key of a message; the zero value means no keys. It belongs to the queue's owner.
type KeySource struct {
	Groups    bool
	Exclusive bool   // with Groups: messages without a group belong to the one with the empty name
	Header    string // the queue keeps the last message of each value of it; empty for none
}

// RoutingKeyAsKey in place of a header's name makes a queue keep the last message of each routing key, or topic.
const RoutingKeyAsKey = "$routing-key"

// KeySourceOf returns the key source of a queue's arguments. A last-value queue has no groups: it never holds two
// messages of one key.
func KeySourceOf(a object.Arguments) (k KeySource) {
	if exclusive, _, _ := a.Bool(object.ExclusiveGroups); exclusive {
		return KeySource{Groups: true, Exclusive: true}
	}
	k.Header, _, _ = a.Text("x-last-value-key")
	n, _, _ := a.Int("x-group-buckets")
	k.Groups = k.Header == "" && n > 0
	return k
}

// KeyReaders read the keys in the properties of messages, whose encodings the endpoints know; see hub.Options.
type KeyReaders struct {
	Group  func(*message.Message) (id []byte, closes bool)
	Header func(m *message.Message, name string) []byte
	ID     func(*message.Message) []byte
	Due    func(*message.Message) int64
}

// Key returns the key of a message; nil for none.
func (k KeySource) Key(r *KeyReaders, m *message.Message) (text []byte, closes bool) {
	switch {
	case k.Groups && r.Group != nil:
		text, closes = r.Group(m)
	case k.Header == RoutingKeyAsKey:
		text = []byte(m.RoutingKey())
	case k.Header != "" && r.Header != nil:
		text = r.Header(m, k.Header)
	}
	return text, closes
}
