package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// Blocked is the reason why the broker does not read from a connection.
type Blocked string

// The reasons.
const (
	BlockedByMemory       Blocked = "memory"       // it has published during a memory alarm
	BlockedByDisk         Blocked = "disk"         // it has published during a disk alarm
	BlockedByBacklog      Blocked = "backlog"      // it has published to a queue whose backlog is full, or whose node is away
	BlockedByRate         Blocked = "rate"         // it is over a rate limit
	BlockedByBackpressure Blocked = "backpressure" // the client does not read what the broker sends
)

// A Connection is a live connection of any protocol.
type Connection struct {
	ConnectionState
	Local            string           `json:"local"`          // the broker's address
	Name             string           `json:"name,omitempty"` // chosen by the client: connection_name, container-id or client ID
	Properties       object.Arguments `json:"properties,omitempty"`
	Mechanism        string           `json:"mechanism,omitempty"`   // of SASL, in AMQP 0-9-1
	LoginSource      string           `json:"loginSource,omitempty"` // empty if the broker has admitted the client by itself
	TLSVersion       string           `json:"tlsVersion,omitempty"`
	TLSCipher        string           `json:"tlsCipher,omitempty"`
	HeartbeatSeconds int              `json:"heartbeatSeconds"` // the keep alive of MQTT; zero is none
	FrameMax         int              `json:"frameMax,omitempty"`
	ChannelMax       int              `json:"channelMax,omitempty"`
	Blocked          Blocked          `json:"blocked,omitempty"`
	ReceivedBytes    uint64           `json:"receivedBytes"`
	SentBytes        uint64           `json:"sentBytes"`
	ReceiveRate      float64          `json:"receiveRate"` // bytes per second
	SendRate         float64          `json:"sendRate"`    // bytes per second
}

// A Channel is a channel of AMQP 0-9-1 or a session of AMQP 1.0.
type Channel struct {
	Connection     uint64  `json:"connection"`
	Number         int     `json:"number"`
	Protocol       string  `json:"protocol"`
	VirtualHost    string  `json:"vhost"`
	User           string  `json:"user"`
	Peer           string  `json:"peer"`
	Local          string  `json:"local"`
	Blocked        Blocked `json:"blocked,omitempty"` // of its connection
	Consumers      int     `json:"consumers"`
	Prefetch       int     `json:"prefetch"`       // of each new consumer; zero is no limit
	GlobalPrefetch int     `json:"globalPrefetch"` // of its consumers together; zero is no limit
	Unacked        int     `json:"unacked"`
	Delivered      uint64  `json:"delivered"`
	Confirm        bool    `json:"confirm"`
	Transactional  bool    `json:"transactional"`
}

// A Consumer takes messages from a queue.
type Consumer struct {
	VirtualHost string  `json:"vhost"`
	Queue       string  `json:"queue"`
	Tag         string  `json:"tag"` // consumer tag, link name or client ID
	Connection  uint64  `json:"connection"`
	Channel     int     `json:"channel"`
	Protocol    string  `json:"protocol"`
	User        string  `json:"user"`
	Peer        string  `json:"peer"`
	Local       string  `json:"local"`
	AckRequired bool    `json:"ackRequired"`
	Exclusive   bool    `json:"exclusive"`
	Active      bool    `json:"active"`   // false while it waits behind a single active consumer
	Prefetch    int     `json:"prefetch"` // zero is the broker's limit
	Priority    int     `json:"priority"`
	Unacked     int     `json:"unacked"`
	Credit      *uint32 `json:"credit,omitempty"` // of an AMQP 1.0 link
}

// A Session is an MQTT session, connected or not.
type Session struct {
	VirtualHost   string         `json:"vhost"`
	ClientID      string         `json:"clientID"`
	User          string         `json:"user"`
	Connection    uint64         `json:"connection,omitempty"` // absent while the client is away
	Persistent    bool           `json:"persistent"`
	ExpirySeconds uint32         `json:"expirySeconds"` // after its connection; 4294967295 is never
	Ready         int            `json:"ready"`
	Unacked       int            `json:"unacked"`
	Bytes         int64          `json:"bytes"`
	Subscriptions []Subscription `json:"subscriptions"`
}

// A Subscription is a topic filter of a session.
type Subscription struct {
	Filter            string `json:"filter"`
	QoS               uint8  `json:"qos"`
	NoLocal           bool   `json:"noLocal,omitempty"`
	RetainAsPublished bool   `json:"retainAsPublished,omitempty"`
	Suspended         bool   `json:"suspended,omitempty"` // its user lacks the permission
}

// Connection returns a connection.
func (c *Client) Connection(ctx context.Context, id uint64) (Connection, error) {
	return ask[Connection](ctx, c, http.MethodGet, "/v1/connection", url.Values{"id": {strconv.FormatUint(id, 10)}}, nil)
}

// CloseConnection asks the broker to close a connection. The client gets the reason, which may be empty.
func (c *Client) CloseConnection(ctx context.Context, id uint64, reason string) error {
	q := url.Values{"id": {strconv.FormatUint(id, 10)}, "reason": {reason}}
	return c.do(ctx, http.MethodDelete, "/v1/connection", q, nil)
}

// A ConnectionSelector selects the connections that match all of its fields that are set. It needs one of ID, User, Name and All.
type ConnectionSelector struct {
	ID          uint64 `json:"id,omitempty"`
	VirtualHost string `json:"vhost,omitempty"`
	User        string `json:"user,omitempty"`
	Name        string `json:"name,omitempty"` // as in a Connection
	All         bool   `json:"all,omitempty"`
}

// Closed is the answer to DELETE /v1/connections.
type Closed struct {
	Connections int `json:"connections"`
}

// CloseConnections is CloseConnection for the selected connections, on all nodes of a cluster.
func (c *Client) CloseConnections(ctx context.Context, s ConnectionSelector, reason string) (Closed, error) {
	q := url.Values{
		"id": {strconv.FormatUint(s.ID, 10)}, "vhost": {s.VirtualHost}, "user": {s.User}, "name": {s.Name},
		"all": {strconv.FormatBool(s.All)}, "reason": {reason},
	}
	return ask[Closed](ctx, c, http.MethodDelete, "/v1/connections", q, nil)
}

// Session returns an MQTT session.
func (c *Client) Session(ctx context.Context, vhost, clientID string) (Session, error) {
	return ask[Session](ctx, c, http.MethodGet, "/v1/session", url.Values{"vhost": {vhost}, "clientID": {clientID}}, nil)
}

// EndSession deletes an MQTT session with its messages, and closes its connection.
func (c *Client) EndSession(ctx context.Context, vhost, clientID string) error {
	return c.do(ctx, http.MethodDelete, "/v1/session", url.Values{"vhost": {vhost}, "clientID": {clientID}}, nil)
}
