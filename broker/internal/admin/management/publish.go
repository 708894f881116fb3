package management

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Publish publishes a message as a client of the user does, over MQTT if it has a topic and otherwise over AMQP 0-9-1. It
// returns when the message is confirmed.
func (s *Service) Publish(ctx context.Context, c *Caller, r client.PublishRequest) (client.Published, error) {
	user, err := s.client(c, r.VirtualHost)
	if err != nil {
		return client.Published{}, err
	}
	out, err := outgoingOf(s.hub.Configuration(), &r, c.User())
	if err != nil {
		return client.Published{}, err
	}
	queues, err := user.Publish(ctx, out)
	if err != nil {
		return client.Published{}, err
	}
	return client.Published{Routed: queues > 0, Queues: queues}, nil
}

// outgoingOf returns the message of a user's request, if it is within the limits of a configuration.
func outgoingOf(c *config.Config, r *client.PublishRequest, user string) (*inproc.Outgoing, error) {
	payload, err := r.PayloadEncoding.Decode(r.Payload)
	switch limit := c.Limits.MessageBytes; {
	case err != nil:
		return nil, errcode.Errorf(errcode.Invalid, "payload: %v", err)
	case int64(len(payload)) > limit:
		return nil, errcode.Errorf(errcode.Invalid, "payload is %d bytes long, and limits.messageBytes is %d", len(payload), limit)
	case r.Topic == "" && (r.QoS != 0 || r.Retain || r.MQTT != nil):
		return nil, errcode.Errorf(errcode.Invalid, "qos, retain and mqtt need a topic")
	case r.Topic == "":
		return outgoingAMQP(c, r, payload, user)
	case r.Exchange != "" || r.RoutingKey != "" || r.Properties != nil:
		return nil, errcode.Errorf(errcode.Invalid, "a message with a topic has no exchange, routingKey or properties")
	}
	return outgoingMQTT(c, r, payload)
}

func outgoingAMQP(c *config.Config, r *client.PublishRequest, payload []byte, user string) (*inproc.Outgoing, error) {
	p := cmp.Or(r.Properties, new(client.Properties))
	if p.UserID != "" && p.UserID != user {
		return nil, errcode.Errorf(errcode.Invalid, "property userID is '%s', but the user is '%s'", p.UserID, user)
	}
	encoded, err := encodeAMQP(c, p)
	if err = cmp.Or(err, checkShort("routing key", r.RoutingKey)); err != nil {
		return nil, err
	}
	out := &inproc.Outgoing{Attributes: attributes{p}, Message: message.Message{
		Exchange: exchangeNamed(r.Exchange), Key: r.RoutingKey, Encoding: message.AMQP091, Priority: p.Priority, Properties: encoded, Payload: payload,
	}}
	if p.DeliveryMode == frame.Persistent {
		out.Message.Durable, out.Message.QoS = true, 1
	}
	if p.Expiration != "" {
		ms, err := strconv.ParseInt(p.Expiration, 10, 64)
		if err != nil || ms < 0 || ms > object.MaxMillis {
			return nil, errcode.Errorf(errcode.Invalid, "expiration '%s' is not a number of milliseconds from 0 to %d", p.Expiration, int64(object.MaxMillis))
		}
		out.Message.Expiry = time.Now().UnixMilli() + ms
	}
	out.ExtraKeys, err = extraKeys(p.Headers)
	return out, err
}

func outgoingMQTT(c *config.Config, r *client.PublishRequest, payload []byte) (*inproc.Outgoing, error) {
	p := cmp.Or(r.MQTT, new(client.MQTTProperties))
	wait, name, err := topic.CutDelay(r.Topic)
	if err != nil {
		return nil, errcode.Errorf(errcode.BadTopic, "%v", err)
	}
	encoded, err := encodeMQTT(p)
	switch err = cmp.Or(err, checkTopic(&c.Limits, name)); {
	case err != nil:
		return nil, err
	case r.QoS > 2:
		return nil, errcode.Errorf(errcode.Invalid, "qos is %d, not 0, 1 or 2", r.QoS)
	case p.UTF8 && !utf8.Valid(payload):
		return nil, errcode.Errorf(errcode.Invalid, "utf8 is set, but the payload is not UTF-8")
	case len(encoded)+len(payload) > c.Limits.PacketBytes:
		return nil, errcode.Errorf(errcode.Invalid, "message is larger than limits.packetBytes, which is %d", c.Limits.PacketBytes)
	}
	out := &inproc.Outgoing{Delay: wait, Attributes: &mapping.AttributesMQTT{Properties: encoded}, Message: message.Message{
		Exchange: c.MQTT.Exchange, Key: name, Encoding: message.MQTT, QoS: r.QoS, Durable: r.QoS > 0, Retain: r.Retain,
		Properties: encoded, Payload: payload,
	}}
	if p.ExpirySeconds > 0 {
		out.Message.Expiry = time.Now().UnixMilli() + 1000*int64(p.ExpirySeconds)
	}
	return out, nil
}

func checkTopic(limits *config.Limits, name string) error {
	if err := topic.CheckName(name, limits.TopicLevels); err != nil {
		return errcode.Errorf(errcode.BadTopic, "topic '%.200s' %v", name, err)
	}
	return nil
}

// Values that come as JSON get the bounds here that the frames of AMQP 0-9-1 impose on a client, since its consumers must be
// able to receive them.
const (
	maxShort = 255 // bytes of a short string
	// headerOverhead is the bytes of a content header frame beside its properties.
	headerOverhead = frame.Overhead + 12
)

// The headers with further routing keys. Consumers do not get BCC.
const (
	headerCC  = "CC"
	headerBCC = "BCC"
)

func checkShort(what, text string) error {
	if len(text) > maxShort {
		return errcode.Errorf(errcode.Invalid, "%s is %d bytes long, the maximum is %d", what, len(text), maxShort)
	}
	return nil
}

// checkDeclaration checks the name, unless it is empty, and the arguments of a queue or an exchange.
func checkDeclaration(limits *config.Limits, name string, arguments object.Arguments) error {
	if err := catalog.CheckName(name); err != nil && name != "" {
		return errcode.Errorf(errcode.Invalid, "name %v", err)
	}
	_, err := tableOf(limits, arguments)
	return err
}

// tableOf encodes headers or arguments, within the limits of tables.
func tableOf(limits *config.Limits, fields map[string]any) (frame.Table, error) {
	if err := checkValue(fields, limits.TableDepth+1); err != nil {
		return nil, err
	}
	t := frame.NewTable(fields)
	if err := t.Check(frame.Limits{Depth: limits.TableDepth, Entries: limits.TableEntries}); err != nil {
		return nil, errcode.Errorf(errcode.Invalid, "headers or arguments: %v", err)
	}
	return t, nil
}

// checkValue returns an error unless a table can hold a value, with at most depth levels of tables and arrays.
func checkValue(value any, depth int) error {
	var elements []any
	switch v := value.(type) {
	case nil, bool, int64, float64, string:
		return nil
	case []any:
		elements = v
	case map[string]any:
		for name, element := range v {
			if err := checkShort("name of a header or argument", name); err != nil {
				return err
			}
			elements = append(elements, element)
		}
	default:
		return errcode.Errorf(errcode.Invalid, "a header or argument cannot be a %T", value)
	}
	if depth == 0 {
		return errcode.Errorf(errcode.Invalid, "headers or arguments are nested more deeply than limits.tableDepth allows")
	}
	for _, element := range elements {
		if err := checkValue(element, depth-1); err != nil {
			return err
		}
	}
	return nil
}

// encodeAMQP returns properties as a message of AMQP 0-9-1 keeps them.
func encodeAMQP(c *config.Config, p *client.Properties) (frame.Properties, error) {
	headers := maps.Clone(p.Headers)
	delete(headers, headerBCC)
	table, err := tableOf(&c.Limits, headers)
	short := func(name, text string) []byte {
		err = cmp.Or(err, checkShort("property "+name, text))
		return []byte(text)
	}
	b := frame.Basic{
		ContentType: short("contentType", p.ContentType), ContentEncoding: short("contentEncoding", p.ContentEncoding), Headers: table,
		DeliveryMode: p.DeliveryMode, Priority: p.Priority, CorrelationID: short("correlationID", p.CorrelationID),
		ReplyTo: short("replyTo", p.ReplyTo), Expiration: short("expiration", p.Expiration), MessageID: short("messageID", p.MessageID),
		Timestamp: p.Timestamp, Type: short("type", p.Type), UserID: short("userID", p.UserID), AppID: short("appID", p.AppID),
		ClusterID: short("clusterID", p.ClusterID),
	}
	if err != nil {
		return nil, err
	}
	encoded := b.Append(nil)
	if limit := c.AMQP.FrameMaxBytes - headerOverhead; len(encoded) > limit {
		return nil, errcode.Errorf(errcode.Invalid, "properties are %d bytes long, and a frame has room for %d", len(encoded), limit)
	}
	return encoded, nil
}

// extraKeys returns the routing keys of the headers CC and BCC.
func extraKeys(headers object.Arguments) (keys []string, err error) {
	for _, name := range []string{headerCC, headerBCC} {
		value, present := headers[name]
		list, ok := value.([]any)
		if present && !ok {
			return nil, errcode.Errorf(errcode.Invalid, "header '%s' must be an array of routing keys", name)
		}
		for _, element := range list {
			if key, ok := element.(string); ok && len(key) <= maxShort {
				keys = append(keys, key)
			}
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys), nil
}

// attributes are properties as exchanges see them.
type attributes struct{ properties *client.Properties }

// Header implements router.Attributes.
func (a attributes) Header(name string) (value any, ok bool) {
	value, ok = a.properties.Headers[name]
	return value, ok
}

// Property implements router.Attributes.
func (a attributes) Property(name string) string {
	switch p := a.properties; {
	case name == "message_id":
		return p.MessageID
	case name == "correlation_id":
		return p.CorrelationID
	case name == "timestamp" && p.Timestamp != 0:
		return strconv.FormatUint(p.Timestamp, 10)
	}
	return ""
}
