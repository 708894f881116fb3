package rabbitapi

import (
	"encoding/json"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// properties are client.Properties with RabbitMQ's names.
type properties struct {
	ContentType     string           `json:"content_type,omitempty"`
	ContentEncoding string           `json:"content_encoding,omitempty"`
	Headers         object.Arguments `json:"headers,omitempty"`
	DeliveryMode    uint8            `json:"delivery_mode,omitempty"`
	Priority        uint8            `json:"priority,omitempty"`
	CorrelationID   string           `json:"correlation_id,omitempty"`
	ReplyTo         string           `json:"reply_to,omitempty"`
	Expiration      string           `json:"expiration,omitempty"`
	MessageID       string           `json:"message_id,omitempty"`
	Timestamp       uint64           `json:"timestamp,omitempty"`
	Type            string           `json:"type,omitempty"`
	UserID          string           `json:"user_id,omitempty"`
	AppID           string           `json:"app_id,omitempty"`
	ClusterID       string           `json:"cluster_id,omitempty"`
}

// UnmarshalJSON also accepts empty lists, which is how RabbitMQ writes no properties and no headers.
func (p *properties) UnmarshalJSON(data []byte) error {
	if string(data) == "[]" {
		return nil
	}
	type plain properties
	lenient := struct {
		*plain
		Headers definitions.Pairs `json:"headers"`
	}{plain: (*plain)(p)}
	err := json.Unmarshal(data, &lenient)
	p.Headers = object.Arguments(lenient.Headers)
	return err
}

type message struct {
	Exchange     string     `json:"exchange"`
	RoutingKey   string     `json:"routing_key"`
	Redelivered  bool       `json:"redelivered"`
	Remaining    int        `json:"message_count"`
	Properties   properties `json:"properties"`
	Payload      string     `json:"payload"`
	PayloadBytes int        `json:"payload_bytes"`
	Encoding     string     `json:"payload_encoding"`
}

func messageOf(m client.Message) message {
	out := message{
		Exchange: m.Exchange, RoutingKey: m.RoutingKey, Redelivered: m.Redelivered, Remaining: m.Remaining,
		Properties: properties(m.Properties), Payload: m.Payload, PayloadBytes: m.PayloadBytes, Encoding: "string",
	}
	if m.PayloadEncoding == client.Base64 {
		out.Encoding = "base64"
	}
	return out
}

// encodingOf returns the encoding of a payload by RabbitMQ's name, where plain is that of text.
func encodingOf(name, plain string) (client.Encoding, error) {
	switch name {
	case "", plain:
		return client.Plain, nil
	case "base64":
		return client.Base64, nil
	}
	return "", badRequest("encoding %.40q is neither %s nor base64", name, plain)
}

// publish responds with 400 if the user has access to the virtual host but may not publish there, as RabbitMQ does.
func (a *API) publish(r *request) error {
	err := a.publishBody(r)
	if errcode.CodeOf(err) == errcode.Refused {
		if _, outside := a.service.Object(r.caller, hostKey(r.path["vhost"])); outside == nil {
			return badRequest("%v", httpapi.AuditError(r.Request, r.caller, err))
		}
	}
	return a.explainMissing(r, err, "exchange_not_found")
}

func (a *API) publishBody(r *request) error {
	var body struct {
		RoutingKey *string    `json:"routing_key"`
		Properties properties `json:"properties"`
		Payload    *string    `json:"payload"`
		Encoding   string     `json:"payload_encoding"`
	}
	if err := r.decodeUpTo(httpapi.MessageBody, a.may(r, auth.ActionWrite, auth.OnExchange, r.path["exchange"]), &body); err != nil {
		return err
	}
	if body.RoutingKey == nil || body.Payload == nil {
		return badRequest("routing_key and payload are required")
	}
	encoding, err := encodingOf(body.Encoding, "string")
	if err != nil {
		return err
	}
	published, err := a.service.Publish(r.Context(), r.caller, client.PublishRequest{
		VirtualHost: r.path["vhost"], Exchange: r.path["exchange"], RoutingKey: *body.RoutingKey,
		Properties: new(client.Properties(body.Properties)), Payload: *body.Payload, PayloadEncoding: encoding,
	})
	if err != nil {
		return err
	}
	return r.reply(fields{"routed": published.Routed})
}

// getMessages ignores the parameters of lists: a page would drop messages that have left the queue.
func (a *API) getMessages(r *request) error {
	var body struct {
		Count    *integer       `json:"count"`
		AckMode  client.AckMode `json:"ackmode"`
		Encoding string         `json:"encoding"`
		Truncate integer        `json:"truncate"`
	}
	if err := r.decode(a.may(r, auth.ActionRead, auth.OnQueue, r.path["queue"]), &body); err != nil {
		return err
	}
	if body.Count == nil || *body.Count < 0 || body.AckMode == "" {
		return badRequest("ackmode and a count that is not negative are required")
	}
	if *body.Count == 0 {
		return r.reply([]message{})
	}
	encoding, err := encodingOf(body.Encoding, "auto")
	if err != nil {
		return err
	}
	messages, err := a.service.Get(r.Context(), r.caller, client.GetRequest{
		VirtualHost: r.path["vhost"], Queue: r.path["queue"], Count: int(*body.Count), AckMode: body.AckMode, Encoding: encoding, Truncate: int(body.Truncate),
	})
	if err != nil {
		return a.explainMissing(r, err, "queue_not_found")
	}
	return writeList(r, management.Query{}, client.Paging{}, management.Map(slices.Values(messages), messageOf))
}
