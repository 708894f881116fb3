package template

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// An Input is a message with what only its protocol can read. It belongs to one goroutine.
type Input struct {
	Message *message.Message
	Payload []byte
	// Header returns a header as text; nil if there is none.
	Header func(m *message.Message, name string) []byte
	// Time is the value of ${timestamp}, in milliseconds since 1970.
	Time int64
	// Source is what the fields of ParseWith read. They need nothing else.
	Source any

	checked, isJSON bool
}

func (in *Input) payloadIsJSON() bool {
	if !in.checked {
		in.checked, in.isJSON = true, utf8.Valid(in.Payload) && json.Valid(in.Payload)
	}
	return in.isJSON
}

// A Value is what a placeholder stands for.
type Value struct {
	Text []byte
	Kind Kind
}

// A Kind says what the text of a value is.
type Kind uint8

// The kinds.
const (
	// Missing is null in place of a JSON value, and its text elsewhere.
	Missing Kind = iota
	// Plain is any text.
	Plain
	// Encoded is one JSON value.
	Encoded
	// OwnTopic is the message's topic, whose slashes may stand anywhere in a topic.
	OwnTopic
	secret
)

// A Field is the meaning of a placeholder.
type Field func(*Input) (Value, error)

// A field is the meaning of a link's placeholder, which cannot fail.
type field func(*Input) Value

func textOf(s string) Value  { return Value{[]byte(s), Plain} }
func numberOf(n int64) Value { return Value{strconv.AppendInt(nil, n, 10), Encoded} }

// fields are the placeholders without an argument.
var fields = map[string]field{
	"topic":         func(in *Input) Value { return Value{[]byte(in.Message.Topic()), OwnTopic} },
	"routingKey":    func(in *Input) Value { return textOf(in.Message.RoutingKey()) },
	"exchange":      func(in *Input) Value { return textOf(in.Message.Exchange) },
	"clientId":      func(in *Input) Value { return textOf(in.Message.ClientID()) },
	"qos":           func(in *Input) Value { return numberOf(int64(in.Message.QoS)) },
	"retain":        func(in *Input) Value { return Value{strconv.AppendBool(nil, in.Message.Retain), Encoded} },
	"timestamp":     func(in *Input) Value { return numberOf(in.Time) },
	"payloadBase64": func(in *Input) Value { return Value{base64.StdEncoding.AppendEncode(nil, in.Payload), Plain} },
	"payload": func(in *Input) Value {
		if in.payloadIsJSON() {
			return Value{in.Payload, Encoded}
		}
		return Value{in.Payload, Plain}
	},
}

// maxPathSteps bounds a path into a payload, each of whose steps may read all of the payload.
const maxPathSteps = 16

// linkField returns the meaning of a link's placeholder.
func linkField(name string) (Field, error) {
	read, err := parseField(name)
	return func(in *Input) (Value, error) { return read(in), nil }, err
}

// secretField returns the meaning of ${secret.NAME}.
func secretField(name string, secrets map[string]string) (Field, error) {
	text, ok := secrets[name]
	if !ok {
		return nil, fmt.Errorf("names the secret %.64q, which is not among the secrets", name)
	}
	v := Value{[]byte(text), secret}
	return func(*Input) (Value, error) { return v, nil }, nil
}

func parseField(name string) (field, error) {
	if read := fields[name]; read != nil {
		return read, nil
	}
	switch family, argument, _ := strings.Cut(name, "."); {
	case argument == "":
	case family == "topic":
		n, err := strconv.ParseUint(argument, 10, 16)
		if err != nil || n == 0 {
			return nil, errors.New("needs the number of a topic level, from 1")
		}
		return func(in *Input) Value { return level(in.Message.Topic(), int(n)) }, nil
	case family == "header":
		return func(in *Input) Value {
			if text := in.Header(in.Message, argument); text != nil {
				return Value{text, Plain}
			}
			return Value{}
		}, nil
	case family == "payload":
		path := strings.Split(argument, ".")
		if len(path) > maxPathSteps || slices.Contains(path, "") {
			return nil, fmt.Errorf("needs a path of 1 to %d names or indexes between dots", maxPathSteps)
		}
		return func(in *Input) Value { return in.lookUp(path) }, nil
	}
	return nil, errors.New("is unknown; there are topic, topic.N, routingKey, exchange, clientId, qos, retain, timestamp, payload, " +
		"payloadBase64, payload.PATH, header.NAME and secret.NAME")
}

// level returns the level of a topic with a number, from 1.
func level(topic string, n int) Value {
	for text := range strings.SplitSeq(topic, "/") {
		if n--; n == 0 {
			return textOf(text)
		}
	}
	return Value{}
}

// lookUp returns the value at a path in a payload that is JSON.
func (in *Input) lookUp(path []string) Value {
	if !in.payloadIsJSON() {
		return Value{}
	}
	raw := in.Payload
	for _, step := range path {
		if raw = child(raw, step); raw == nil {
			return Value{}
		}
	}
	var text string
	switch {
	case string(raw) == "null":
		return Value{}
	case raw[0] == '"' && json.Unmarshal(raw, &text) == nil:
		return textOf(text)
	}
	return Value{raw, Encoded}
}

// child returns the first member of an object with a name, or the element of an array with an index; nil if there is none. It builds
// no tree, which could take many times the memory of the payload.
func child(parent []byte, step string) []byte {
	d := json.NewDecoder(bytes.NewReader(parent))
	opening, _ := d.Token() // nil is neither an object nor an array
	if opening != json.Delim('{') && opening != json.Delim('[') {
		return nil
	}
	var raw json.RawMessage
	for i := 0; d.More(); i++ {
		var name json.Token = strconv.Itoa(i)
		if opening == json.Delim('{') {
			name, _ = d.Token() // Decode then fails
		}
		if d.Decode(&raw) != nil {
			return nil
		}
		if name == step {
			return raw
		}
	}
	return nil
}
