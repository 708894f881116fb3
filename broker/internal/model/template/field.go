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

	checked, isJSON bool
}

func (in *Input) payloadIsJSON() bool {
	if !in.checked {
		in.checked, in.isJSON = true, utf8.Valid(in.Payload) && json.Valid(in.Payload)
	}
	return in.isJSON
}

// A value is what a placeholder stands for. Its text is empty if it is missing.
type value struct {
	text []byte
	kind kind
}

type kind uint8

const (
	missing kind = iota
	plain
	encoded // the text is one JSON value
	secret
)

// A field is the meaning of a placeholder.
type field func(*Input) value

func textOf(s string) value  { return value{[]byte(s), plain} }
func numberOf(n int64) value { return value{strconv.AppendInt(nil, n, 10), encoded} }

// fields are the placeholders without an argument.
var fields = map[string]field{
	"topic":         func(in *Input) value { return textOf(in.Message.Topic()) },
	"routingKey":    func(in *Input) value { return textOf(in.Message.RoutingKey()) },
	"exchange":      func(in *Input) value { return textOf(in.Message.Exchange) },
	"clientId":      func(in *Input) value { return textOf(in.Message.Publisher) },
	"qos":           func(in *Input) value { return numberOf(int64(in.Message.QoS)) },
	"retain":        func(in *Input) value { return value{strconv.AppendBool(nil, in.Message.Retain), encoded} },
	"timestamp":     func(in *Input) value { return numberOf(in.Time) },
	"payloadBase64": func(in *Input) value { return value{base64.StdEncoding.AppendEncode(nil, in.Payload), plain} },
	"payload": func(in *Input) value {
		if in.payloadIsJSON() {
			return value{in.Payload, encoded}
		}
		return value{in.Payload, plain}
	},
}

// maxPathSteps bounds a path into a payload, each of whose steps may read all of the payload.
const maxPathSteps = 16

// parseField returns the field of a name. Its error continues a sentence about the placeholder.
func parseField(name string, secrets map[string]string) (field, error) {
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
		return func(in *Input) value { return level(in.Message.Topic(), int(n)) }, nil
	case family == "header":
		return func(in *Input) value {
			if text := in.Header(in.Message, argument); text != nil {
				return value{text, plain}
			}
			return value{}
		}, nil
	case family == "payload":
		path := strings.Split(argument, ".")
		if len(path) > maxPathSteps || slices.Contains(path, "") {
			return nil, fmt.Errorf("needs a path of 1 to %d names or indexes between dots", maxPathSteps)
		}
		return func(in *Input) value { return in.lookUp(path) }, nil
	case family == "secret":
		text, ok := secrets[argument]
		if !ok {
			return nil, fmt.Errorf("names the secret %.64q, which is not among the secrets", argument)
		}
		return func(*Input) value { return value{[]byte(text), secret} }, nil
	}
	return nil, errors.New("is unknown; there are topic, topic.N, routingKey, exchange, clientId, qos, retain, timestamp, payload, " +
		"payloadBase64, payload.PATH, header.NAME and secret.NAME")
}

// level returns the level of a topic with a number, from 1.
func level(topic string, n int) value {
	for text := range strings.SplitSeq(topic, "/") {
		if n--; n == 0 {
			return textOf(text)
		}
	}
	return value{}
}

// lookUp returns the value at a path in a payload that is JSON.
func (in *Input) lookUp(path []string) value {
	if !in.payloadIsJSON() {
		return value{}
	}
	raw := in.Payload
	for _, step := range path {
		if raw = child(raw, step); raw == nil {
			return value{}
		}
	}
	var text string
	switch {
	case string(raw) == "null":
		return value{}
	case raw[0] == '"' && json.Unmarshal(raw, &text) == nil:
		return textOf(text)
	}
	return value{raw, encoded}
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
