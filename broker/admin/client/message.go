package client

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// An Encoding is the form of a payload in JSON.
type Encoding string

// The encodings.
const (
	Plain  Encoding = "plain"
	Base64 Encoding = "base64"
)

// Encode returns a payload as plain text if it is UTF-8, and otherwise in base64.
func Encode(payload []byte) (string, Encoding) {
	if utf8.Valid(payload) {
		return string(payload), Plain
	}
	return base64.StdEncoding.EncodeToString(payload), Base64
}

// Decode returns the bytes of a payload. The empty encoding is Plain.
func (e Encoding) Decode(payload string) ([]byte, error) {
	switch e {
	case "", Plain:
		return []byte(payload), nil
	case Base64:
		return base64.StdEncoding.DecodeString(payload)
	}
	return nil, fmt.Errorf("encoding %q is neither %s nor %s", e, Plain, Base64)
}

// Properties are the properties of a message in the form of AMQP 0-9-1.
type Properties struct {
	ContentType     string           `json:"contentType,omitempty"`
	ContentEncoding string           `json:"contentEncoding,omitempty"`
	Headers         object.Arguments `json:"headers,omitempty"`
	DeliveryMode    uint8            `json:"deliveryMode,omitempty"` // 2 is persistent
	Priority        uint8            `json:"priority,omitempty"`
	CorrelationID   string           `json:"correlationID,omitempty"`
	ReplyTo         string           `json:"replyTo,omitempty"`
	Expiration      string           `json:"expiration,omitempty"` // milliseconds
	MessageID       string           `json:"messageID,omitempty"`
	Timestamp       uint64           `json:"timestamp,omitempty"` // seconds since 1970
	Type            string           `json:"type,omitempty"`
	UserID          string           `json:"userID,omitempty"`
	AppID           string           `json:"appID,omitempty"`
	ClusterID       string           `json:"clusterID,omitempty"`
}

// MQTTProperties are the properties of a message in the form of MQTT 5.
type MQTTProperties struct {
	UTF8            bool           `json:"utf8,omitempty"` // the payload format indicator
	ExpirySeconds   uint32         `json:"expirySeconds,omitempty"`
	ContentType     string         `json:"contentType,omitempty"`
	ResponseTopic   string         `json:"responseTopic,omitempty"`
	CorrelationData []byte         `json:"correlationData,omitempty"`
	UserProperties  []UserProperty `json:"userProperties,omitempty"`
}

// A UserProperty is a user property of MQTT 5.
type UserProperty struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// PublishRequest is the body of POST /v1/publish: a message of MQTT if it has a topic, and otherwise one of AMQP.
type PublishRequest struct {
	VirtualHost     string          `json:"vhost,omitempty"`
	Exchange        string          `json:"exchange,omitempty"`
	RoutingKey      string          `json:"routingKey,omitempty"`
	Properties      *Properties     `json:"properties,omitempty"`
	Topic           string          `json:"topic,omitempty"`
	QoS             uint8           `json:"qos,omitempty"`
	Retain          bool            `json:"retain,omitempty"`
	MQTT            *MQTTProperties `json:"mqtt,omitempty"`
	Payload         string          `json:"payload"`
	PayloadEncoding Encoding        `json:"payloadEncoding,omitempty"`
}

// Published is the answer to POST /v1/publish, after the confirmation.
type Published struct {
	Routed bool `json:"routed"`
	Queues int  `json:"queues"` // that took the message, subscribers included
}

// A Message is a message of any protocol.
type Message struct {
	Protocol        string          `json:"protocol"` // by which it was published: mqtt, amqp091 or amqp10
	Exchange        string          `json:"exchange"`
	RoutingKey      string          `json:"routingKey"`
	Topic           string          `json:"topic"`
	QoS             uint8           `json:"qos"`
	Retain          bool            `json:"retain,omitempty"`
	Properties      Properties      `json:"properties"`     // as a consumer of AMQP 0-9-1 gets them
	MQTT            *MQTTProperties `json:"mqtt,omitempty"` // of a message of MQTT
	Payload         string          `json:"payload"`
	PayloadEncoding Encoding        `json:"payloadEncoding"`
	PayloadBytes    int             `json:"payloadBytes"` // before it was truncated
	Truncated       bool            `json:"truncated,omitempty"`
	Redelivered     bool            `json:"redelivered,omitempty"`
	DeliveryCount   uint32          `json:"deliveryCount,omitempty"`                                                                                                  // failed deliveries, in a queue that counts them
	Remaining       int             `json:"remaining,omitempty"`                                                                                                      // messages behind it in its queue
	DeathReason     string          `json:"deathReason,omitempty" jsonschema:"enum=rejected,enum=expired,enum=maxlen,enum=delivery_limit,enum=forwarded,enum=looped"` // why it is in a sub-queue
	Error           string          `json:"error,omitempty"`                                                                                                          // of the link or the rule that has set it aside
}

// An AckMode is the settlement of the messages of a get.
type AckMode string

// The modes, as RabbitMQ's HTTP API names them.
const (
	AckRequeue    AckMode = "ack_requeue_true"     // they return to their places
	Ack           AckMode = "ack_requeue_false"    // they are removed
	RejectRequeue AckMode = "reject_requeue_true"  // the same as AckRequeue
	Reject        AckMode = "reject_requeue_false" // they become dead letters
)

// GetRequest is the body of POST /v1/queue/get.
type GetRequest struct {
	VirtualHost string   `json:"vhost,omitempty"`
	Queue       string   `json:"queue"`
	Count       int      `json:"count,omitempty"`    // the default is 1, the maximum 10,000
	AckMode     AckMode  `json:"ackMode,omitempty"`  // the default is ack_requeue_true
	Encoding    Encoding `json:"encoding,omitempty"` // base64 also encodes payloads that are UTF-8
	Truncate    int      `json:"truncate,omitempty"` // bytes of each payload; zero is all
}

// Messages is the answer to POST /v1/queue/get.
type Messages struct {
	Messages []Message `json:"messages"`
}

// MoveRequest is the body of POST /v1/queue/move.
type MoveRequest struct {
	VirtualHost string `json:"vhost,omitempty"`
	From        string `json:"from"`
	To          string `json:"to"`
	Count       int    `json:"count,omitempty"` // zero is all that are ready at the start
	// Overflow lets the target drop its oldest messages or replace its last values, if it is set to. Otherwise the move stops.
	Overflow bool `json:"overflow,omitempty"`
}

// ReturnRequest is the body of POST /v1/queue/return.
type ReturnRequest struct {
	VirtualHost string `json:"vhost,omitempty"`
	Queue       string `json:"queue"`
	Discard     bool   `json:"discard,omitempty"` // delete the messages instead
}

// Moved is the answer to POST /v1/queue/move and /v1/queue/return.
type Moved struct {
	Messages int    `json:"messages"`
	Problem  string `json:"problem,omitempty"` // why it stopped early; the other messages are still in the source
}

// Removed is the answer to a purge, and to the deletion of a queue or of retained messages.
type Removed struct {
	Messages int `json:"messages"`
	Refused  int `json:"refused,omitempty"` // retained messages that the user may not delete
}

// A LiveEvent is one line or WebSocket message of GET /v1/subscribe. The first has no message: the subscription is in force.
type LiveEvent struct {
	Time    time.Time `json:"time"`
	Message *Message  `json:"message,omitempty"`
	Dropped uint64    `json:"dropped,omitempty"` // messages since the start for which the reader was too slow
	Error   string    `json:"error,omitempty"`   // why the stream ends
}

// Publish publishes a message and returns when it is confirmed.
func (c *Client) Publish(ctx context.Context, r PublishRequest) (Published, error) {
	return ask[Published](ctx, c, http.MethodPost, "/v1/publish", nil, r)
}

// Get takes messages from the head of a queue.
func (c *Client) Get(ctx context.Context, r GetRequest) ([]Message, error) {
	out, err := ask[Messages](ctx, c, http.MethodPost, "/v1/queue/get", nil, r)
	return out.Messages, err
}

// Purge removes the ready messages of a queue.
func (c *Client) Purge(ctx context.Context, vhost, queue string) (Removed, error) {
	return ask[Removed](ctx, c, http.MethodDelete, "/v1/queue/messages", named(vhost, queue), nil)
}

// Move moves messages from one queue to another. A move that stops early is no error: see Moved.Problem.
func (c *Client) Move(ctx context.Context, r MoveRequest) (Moved, error) {
	return ask[Moved](ctx, c, http.MethodPost, "/v1/queue/move", nil, r)
}

// Return returns the messages that a queue has set aside to it, or discards them. It may stop early, like Move.
func (c *Client) Return(ctx context.Context, r ReturnRequest) (Moved, error) {
	return ask[Moved](ctx, c, http.MethodPost, "/v1/queue/return", nil, r)
}

// DeleteRetained deletes the retained messages that match a topic filter.
func (c *Client) DeleteRetained(ctx context.Context, vhost, filter string) (Removed, error) {
	return ask[Removed](ctx, c, http.MethodDelete, "/v1/retained", url.Values{"vhost": {vhost}, "filter": {filter}}, nil)
}

// Subscribe calls fn for the events of a live view of a topic filter, until ctx ends, the broker ends the stream, or fn
// returns an error. Truncate bounds the bytes of each payload; zero does not.
func (c *Client) Subscribe(ctx context.Context, vhost, filter string, truncate int, fn func(LiveEvent) error) error {
	q := url.Values{"vhost": {vhost}, "filter": {filter}, "truncate": {strconv.Itoa(truncate)}}
	return follow(ctx, c, "/v1/subscribe", q, fmt.Sprintf("subscription to %q", filter), func(e LiveEvent) error {
		if e.Error != "" {
			return fmt.Errorf("subscription to %q ended: %s", filter, e.Error)
		}
		return fn(e)
	})
}
