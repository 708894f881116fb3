package client

import (
	"context"
	"time"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// LinkState is what a link or one of its flows does now.
type LinkState string

// The states. A link has the state of its worst flow.
const (
	// LinkStarting: no node runs it yet, or it makes its first attempt to connect.
	LinkStarting LinkState = "starting"
	// LinkRunning: it moves the messages that come.
	LinkRunning LinkState = "running"
	// LinkIdle: it is healthy and takes no messages, because its target has no consumers or no policy selects it.
	LinkIdle LinkState = "idle"
	// LinkRetrying: an end cannot be reached or refuses messages. Error has the reason.
	LinkRetrying LinkState = "retrying"
	// LinkPaused: its spec says so.
	LinkPaused LinkState = "paused"
)

// LinkStates lists them.
var LinkStates = []LinkState{LinkStarting, LinkRunning, LinkIdle, LinkRetrying, LinkPaused}

// A Link is a link with what it does now. It has no secrets.
type Link struct {
	VirtualHost string `json:"vhost"`
	Name        string `json:"name"`
	Owner       string `json:"owner,omitempty"`
	// Revision is the revision of the link's object that the status belongs to.
	Revision uint64          `json:"revision"`
	Spec     object.LinkSpec `json:"spec"`
	// Node runs the link; empty while none does.
	Node string `json:"node,omitempty"`
	// LinkProgress has the sums of the flows, and the state and the error of the worst flow.
	LinkProgress
	Aside
	Flows []LinkFlow `json:"flows"`
}

// Aside has the messages that a link or a rule could not pass on, and that wait for a decision.
type Aside struct {
	SetAside int `json:"setAside,omitempty"` // messages that could not be passed on, and wait for a decision
	// SetAsideIn are the queues that have set them aside; see Client.Return.
	SetAsideIn []string `json:"setAsideIn,omitempty"`
}

// A LinkFlow is one stream of messages in a link: a direction, or a federated exchange or queue.
type LinkFlow struct {
	// Direction is object.LinkForward or object.LinkReverse.
	Direction object.LinkDirection `json:"direction"`
	// Exchange or Queue is the federated one in this broker.
	Exchange string `json:"exchange,omitempty"`
	Queue    string `json:"queue,omitempty"`
	LinkProgress
}

// LinkProgress is the state and the counts of a link or a flow. The counts begin when a node starts the link.
type LinkProgress struct {
	State LinkState `json:"state"`
	// Since is when the state began.
	Since time.Time `json:"since,omitzero"`
	// Error is the last error, also after it has passed, and ErrorAt its time.
	Error   string    `json:"error,omitempty"`
	ErrorAt time.Time `json:"errorAt,omitzero"`
	// Errors counts the failed attempts.
	Errors uint64 `json:"errors"`
	// Moved counts the messages that the target has confirmed, and Rate is how many those are per second.
	Moved uint64  `json:"moved"`
	Rate  float64 `json:"rate"` // moved messages per second
	// Refused counts the messages that were dead-lettered or dropped because the target refused them, and Looped those over maxHops.
	Refused uint64 `json:"refused"`
	Looped  uint64 `json:"looped"` // messages over maxHops
	// InFlight counts the messages that are taken from the source and not yet settled.
	InFlight int `json:"inFlight"`
	// Lag is InFlight and the messages that wait at the source, as far as the source tells: MQTT and AMQP 1.0 do not.
	Lag int `json:"lag"`
	// Remaining is how many messages a link of mode object.LinkOnce still moves.
	Remaining *int64 `json:"remaining,omitempty"`
}

// Links returns the links that a query selects, from all nodes.
func (c *Client) Links(ctx context.Context, q Query) (links []Link, err error) {
	err = Each(ctx, c, "links", q, func(l Link) error {
		links = append(links, l)
		return nil
	})
	return links, err
}
