package console

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// A Property is a property or header of a message, in printed form.
type Property struct{ Name, Value string }

// A Message is a received message of any protocol.
type Message struct {
	Time       time.Time // when it was received; zero for a message that waits in the broker
	Topic      string    // of MQTT
	Exchange   string    // of AMQP, with Key
	Key        string
	Properties []Property
	Body       []byte
}

// Format is the output format of received messages.
type Format string

// The formats. Text is for people, JSON has a line for each message, Raw has only the bodies, one after the other.
const (
	Text Format = "text"
	JSON Format = "json"
	Raw  Format = "raw"
)

// Write writes a received message.
func (m Message) Write(w io.Writer, f Format) error {
	switch f {
	case Raw:
		_, err := w.Write(m.Body)
		return err
	case JSON:
		return json.NewEncoder(w).Encode(m.object())
	}
	_, err := w.Write(m.text())
	return err
}

// object returns a message for JSON: a body that is no text is in base64.
func (m Message) object() any {
	properties := make(map[string]string, len(m.Properties))
	for _, p := range m.Properties {
		properties[p.Name] = p.Value
	}
	out := struct {
		Time       time.Time         `json:"time"`
		Topic      string            `json:"topic,omitempty"`
		Exchange   *string           `json:"exchange,omitempty"`
		Key        *string           `json:"routingKey,omitempty"`
		Properties map[string]string `json:"properties,omitempty"`
		Body       *string           `json:"body,omitempty"`
		Base64     string            `json:"bodyBase64,omitempty"`
	}{Time: m.Time, Topic: m.Topic, Properties: properties}
	if m.Topic == "" {
		out.Exchange, out.Key = &m.Exchange, &m.Key
	}
	if utf8.Valid(m.Body) {
		out.Body = new(string(m.Body))
	} else {
		out.Base64 = base64.StdEncoding.EncodeToString(m.Body)
	}
	return out
}

// text returns a line with the properties, and the body: as it is when it is text, otherwise in hexadecimal.
func (m Message) text() []byte {
	var b bytes.Buffer
	where := printable(m.Topic)
	if m.Topic == "" {
		where = printable(m.Exchange) + " → " + printable(m.Key)
	}
	if !m.Time.IsZero() {
		b.WriteString(m.Time.UTC().Format("15:04:05.000 "))
	}
	b.WriteString(where)
	for _, p := range m.Properties {
		fmt.Fprintf(&b, " %s=%s", printable(p.Name), printable(p.Value))
	}
	fmt.Fprintf(&b, " (%d bytes)\n", len(m.Body))
	switch {
	case len(m.Body) == 0:
	case isText(m.Body):
		b.Write(m.Body)
		if !bytes.HasSuffix(m.Body, []byte("\n")) {
			b.WriteByte('\n')
		}
	default:
		b.WriteString(hex.Dump(m.Body))
	}
	return b.Bytes()
}

// isText reports whether a terminal can print a body as it is.
func isText(b []byte) bool {
	return utf8.Valid(b) && !bytes.ContainsFunc(b, func(r rune) bool { return isControl(r) && r != '\n' && r != '\t' })
}

// printable returns a text on one line, in quotes when it has spaces or characters that a terminal would not print.
func printable(s string) string {
	if s != "" && isText([]byte(s)) && !strings.ContainsAny(s, " \t\n\"") {
		return s
	}
	return strconv.Quote(s)
}
