package management

import (
	"cmp"
	"context"
	"encoding/base64"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

var protocols = map[message.Encoding]string{message.MQTT: "mqtt", message.AMQP091: "amqp091", message.AMQP10: "amqp10"}

// maxShownProperties bounds the bytes of properties that are converted from another protocol.
const maxShownProperties = 1 << 20

// A rendering is how payloads are shown.
type rendering struct {
	truncate int  // bytes; zero is all
	base64   bool // also payloads that are UTF-8
}

func renderingOf(truncate int, e client.Encoding) (rendering, error) {
	if truncate < 0 {
		return rendering{}, errcode.Errorf(errcode.Invalid, "truncate is %d: it may not be negative", truncate)
	}
	if _, err := e.Decode(""); err != nil {
		return rendering{}, errcode.Errorf(errcode.Invalid, "%v", err)
	}
	return rendering{truncate, e == client.Base64}, nil
}

// size estimates from above the memory of a message while it is described and encoded.
func (r rendering) size(m *message.Message) int64 {
	const (
		fixed        = 1 << 10 // the description, and the names of its fields in JSON
		copies       = 3       // of JSON: the encoder's buffer grows, and is copied
		propertyCost = 32      // for each byte: a header of a few bytes becomes a slot of a map
	)
	payload := mapping.Payload(m)
	text := !r.base64 && utf8.Valid(payload)
	if r.truncate > 0 {
		payload = payload[:min(r.truncate, len(payload))]
	}
	encoded := base64.StdEncoding.EncodedLen(len(payload))
	if text {
		encoded = escapedLen(payload)
	}
	return int64(fixed + propertyCost*len(m.Properties) + (1+copies)*encoded)
}

// escapedLen estimates from above the length of a text in JSON.
func escapedLen(text []byte) int {
	n := len(text)
	for _, c := range text {
		switch {
		case c == '"', c == '\\', c == '\n', c == '\t':
			n++
		case c < ' ', c == '<', c == '>', c == '&', c == 0xe2: // the last begins U+2028
			n += len(`\u0000`) - 1
		}
	}
	return n
}

// shortPayload is how many bytes of a payload a stream shows if there is no memory for more.
const shortPayload = 1 << 10

// describeNext describes the next message of a stream, which cannot fail any more. It returns how many bytes it has reserved.
func (r rendering) describeNext(c *Caller, m *message.Message) (_ client.Message, reserved int64) {
	if size := r.size(m); c.Reserve(size, "a message") == nil {
		return r.describe(m), size
	}
	r.truncate = min(cmp.Or(r.truncate, shortPayload), shortPayload)
	out := r.describe(m)
	if len(m.Properties) > shortPayload {
		out.Properties, out.MQTT, out.Truncated = client.Properties{}, nil, true
	}
	return out, 0
}

// describe returns a message of any protocol. The result does not alias the message.
func (r rendering) describe(m *message.Message) client.Message {
	payload := mapping.Payload(m)
	out := client.Message{
		Protocol: protocols[m.Encoding], Exchange: m.Exchange, RoutingKey: m.RoutingKey(), Topic: m.Topic(), QoS: m.QoS, Retain: m.Retain,
		Properties: propertiesOf(m), MQTT: mqttPropertiesOf(m), PayloadBytes: len(payload),
	}
	text := !r.base64 && utf8.Valid(payload)
	if n := r.truncate; n > 0 && n < len(payload) {
		for text && !utf8.RuneStart(payload[n]) {
			n--
		}
		payload, out.Truncated = payload[:n], true
	}
	if text {
		out.Payload, out.PayloadEncoding = string(payload), client.Plain
	} else {
		out.Payload, out.PayloadEncoding = base64.StdEncoding.EncodeToString(payload), client.Base64
	}
	return out
}

// propertiesOf returns the properties of a message as a consumer of AMQP 0-9-1 gets them.
func propertiesOf(m *message.Message) client.Properties {
	_, encoded, _ := mapping.AMQP091(m, nil, maxShownProperties)
	var b frame.Basic
	if len(encoded) == 0 || b.Decode(encoded) != nil {
		return client.Properties{}
	}
	headers := b.Headers.Map()
	encodeBinary(headers)
	return client.Properties{
		ContentType: string(b.ContentType), ContentEncoding: string(b.ContentEncoding), Headers: headers,
		DeliveryMode: b.DeliveryMode, Priority: b.Priority, CorrelationID: string(b.CorrelationID), ReplyTo: string(b.ReplyTo),
		Expiration: string(b.Expiration), MessageID: string(b.MessageID), Timestamp: b.Timestamp, Type: string(b.Type),
		UserID: string(b.UserID), AppID: string(b.AppID), ClusterID: string(b.ClusterID),
	}
}

// encodeBinary returns a header's value without the bytes that JSON would lose. It changes tables and arrays in place.
func encodeBinary(value any) any {
	switch v := value.(type) {
	case string:
		if !utf8.ValidString(v) {
			return "Not UTF-8, base64 is: " + base64.StdEncoding.EncodeToString([]byte(v)) // scripts for RabbitMQ know this prefix
		}
	case []any:
		for i := range v {
			v[i] = encodeBinary(v[i])
		}
	case map[string]any:
		for name := range v {
			v[name] = encodeBinary(v[name])
		}
	}
	return value
}

// mqttPropertiesOf returns the properties of a message of MQTT; nil for other messages, and for one without any.
func mqttPropertiesOf(m *message.Message) *client.MQTTProperties {
	if m.Encoding != message.MQTT || len(m.Properties) == 0 && m.Expiry == 0 {
		return nil
	}
	p := new(client.MQTTProperties)
	if m.Expiry != 0 {
		p.ExpirySeconds = uint32(min(max(m.Expiry-time.Now().UnixMilli()+999, 0)/1000, math.MaxUint32))
	}
	for id, v := range packet.Properties(m.Properties).All() {
		switch id {
		case packet.PayloadFormat:
			p.UTF8 = v.Number == 1
		case packet.ContentType:
			p.ContentType = string(v.Bytes)
		case packet.ResponseTopic:
			p.ResponseTopic = string(v.Bytes)
		case packet.CorrelationData:
			p.CorrelationData = append([]byte(nil), v.Bytes...)
		case packet.UserProperty:
			p.UserProperties = append(p.UserProperties, client.UserProperty{Name: string(v.Name), Value: string(v.Text)})
		}
	}
	return p
}

// encodeMQTT returns properties of MQTT 5 as a message keeps them: without its expiry.
func encodeMQTT(p *client.MQTTProperties) (encoded packet.Properties, err error) {
	texts := []string{p.ContentType, p.ResponseTopic}
	for _, u := range p.UserProperties {
		texts = append(texts, u.Name, u.Value)
	}
	for _, text := range texts {
		if len(text) > math.MaxUint16 || !utf8.ValidString(text) || strings.ContainsRune(text, 0) { // [MQTT5-1.5.4-1], [MQTT5-1.5.4-2]
			return nil, errcode.Errorf(errcode.Invalid, "property %.40q must be at most %d bytes of UTF-8 without NUL", text, math.MaxUint16)
		}
	}
	switch {
	case len(p.CorrelationData) > math.MaxUint16:
		return nil, errcode.Errorf(errcode.Invalid, "correlation data is %d bytes long, the maximum is %d", len(p.CorrelationData), math.MaxUint16)
	case strings.ContainsAny(p.ResponseTopic, "+#"):
		return nil, errcode.Errorf(errcode.Invalid, "response topic '%s' has a wildcard", p.ResponseTopic)
	case p.UTF8:
		encoded = encoded.AppendNumber(packet.PayloadFormat, 1)
	}
	optional := func(id packet.PropertyID, text string) {
		if text != "" {
			encoded = encoded.AppendText(id, text)
		}
	}
	optional(packet.ContentType, p.ContentType)
	optional(packet.ResponseTopic, p.ResponseTopic)
	optional(packet.CorrelationData, string(p.CorrelationData))
	for _, u := range p.UserProperties {
		encoded = encoded.AppendUser(u.Name, u.Value)
	}
	return encoded, nil
}

// Bounds of one get. It ends with the message that reaches either, or before a message for which there is no memory.
const (
	maxGetCount = 10_000
	maxGetBytes = 16 << 20 // of the payloads as they are shown, and of the properties
)

var outcomes = map[client.AckMode]queue.Outcome{
	client.AckRequeue: queue.Release, client.Ack: queue.Accept, client.RejectRequeue: queue.Release, client.Reject: queue.Reject,
}

// Get takes messages from the head of a queue and settles them as the request says. It needs the permission to read the
// queue. Messages that return are marked as redelivered, but use up no delivery limit.
func (s *Service) Get(ctx context.Context, c *Caller, r client.GetRequest) ([]client.Message, error) {
	user, err := s.client(c, r.VirtualHost)
	if err != nil {
		return nil, err
	}
	render, err := renderingOf(r.Truncate, r.Encoding)
	outcome, known := outcomes[cmp.Or(r.AckMode, client.AckRequeue)]
	switch {
	case err != nil:
		return nil, err
	case !known:
		return nil, errcode.Errorf(errcode.Invalid, "ackMode %q is not one of %s, %s, %s and %s", r.AckMode, client.AckRequeue, client.Ack, client.RejectRequeue, client.Reject)
	case r.Count < 0:
		return nil, errcode.Errorf(errcode.Invalid, "count is %d: it may not be negative", r.Count)
	}
	source, err := user.Consume(r.Queue)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	messages, bytes := []client.Message{}, 0
	var tags []uint64
	for d, err := range source.Get(ctx) {
		if ctx.Err() != nil {
			break
		} else if err != nil {
			return nil, err
		}
		if err := c.Reserve(render.size(d.Message), "a message"); err != nil {
			if len(messages) == 0 {
				return nil, err
			}
			break // this message returns to the queue
		}
		m := render.describe(d.Message)
		m.Redelivered, m.DeliveryCount, m.Remaining = d.Returned, d.Count, d.Remaining
		m.DeathReason = deathReason(source.Queue(), &d.Delivery)
		m.Error = mapping.ErrorIn(d.Annotations)
		messages, tags = append(messages, m), append(tags, d.Tag)
		if bytes += len(m.Payload) + len(d.Message.Properties); len(messages) >= min(r.Count, maxGetCount) || bytes >= maxGetBytes {
			break
		}
	}
	if ctx.Err() != nil {
		return nil, errcode.Wrap(errcode.Unavailable, "request ended before the messages were read", ctx.Err())
	}
	if len(messages) > 0 {
		c.actor.Change("messages fetched", "vhost", user.Host().Name(), "queue", r.Queue, "messages", len(messages), "ackMode", cmp.Or(r.AckMode, client.AckRequeue))
	}
	if outcome == queue.Release { // Close does that
		return messages, nil
	}
	return messages, source.Settle(context.WithoutCancel(ctx), outcome, tags...) // an error must not hide messages that are gone
}
