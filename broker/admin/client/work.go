package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// A MessageState says where a message is in its queue.
type MessageState string

// The states.
const (
	StateReady     MessageState = "ready"
	StateDelivered MessageState = "delivered" // with a consumer, or locked
	StateRetrying  MessageState = "retrying"
	StateDeferred  MessageState = "deferred"
	StateScheduled MessageState = "scheduled"
	StatePending   MessageState = "pending" // a dead letter that no queue takes
)

// A QueuedMessage is a message with its place in a queue.
type QueuedMessage struct {
	Message
	Sequence uint64       `json:"sequence"`
	State    MessageState `json:"state"`
	Due      time.Time    `json:"due,omitzero"`   // when a scheduled or retrying message becomes ready
	Lock     *Lock        `json:"lock,omitempty"` // only for the caller that has taken the message
}

// A Lock gives a message to the holder of its token until a time.
type Lock struct {
	Token string    `json:"token"` // a UUID
	Until time.Time `json:"until"`
}

// QueuedMessages is the answer to GET /v1/queue/messages and POST /v1/queue/deferred.
type QueuedMessages struct {
	Messages []QueuedMessage `json:"messages"`
	// Next is the sequence number from which another request may find more, also after an answer without messages; zero at the end.
	Next uint64 `json:"next,omitempty"`
}

// PeekRequest has the parameters of GET /v1/queue/messages.
type PeekRequest struct {
	VirtualHost string
	Queue       string
	From        uint64         // the lowest sequence number
	Count       int            // the default is 100, the maximum 1,000
	States      []MessageState // none is all
	Group       *string        // selects one of the queue's exclusive groups
	Encoding    Encoding       // as in GetRequest
	Truncate    int            // as in GetRequest
}

// CancelRequest is the body of POST /v1/queue/cancel.
type CancelRequest struct {
	VirtualHost string   `json:"vhost,omitempty"`
	Queue       string   `json:"queue"`
	Sequences   []uint64 `json:"sequences"` // 1 to 1,000 sequence numbers
}

// DeferredRequest is the body of POST /v1/queue/deferred.
type DeferredRequest struct {
	VirtualHost string   `json:"vhost,omitempty"`
	Queue       string   `json:"queue"`
	Sequences   []uint64 `json:"sequences"`          // 1 to 1,000 sequence numbers
	Encoding    Encoding `json:"encoding,omitempty"` // as in GetRequest
	Truncate    int      `json:"truncate,omitempty"` // as in GetRequest
}

// RenewRequest is the body of POST /v1/queue/renew.
type RenewRequest struct {
	VirtualHost string   `json:"vhost,omitempty"`
	Queue       string   `json:"queue"`
	Tokens      []string `json:"tokens"` // 1 to 1,000 tokens of locks
}

// Renewed is the answer to POST /v1/queue/renew.
type Renewed struct {
	Locks []Lock   `json:"locks"`
	Lost  []string `json:"lost,omitempty"` // the tokens whose locks had ended
}

// An Outcome is the settlement of a locked message.
type Outcome string

// The outcomes.
const (
	OutcomeComplete   Outcome = "complete"    // it is removed
	OutcomeAbandon    Outcome = "abandon"     // it returns, and its delivery has failed
	OutcomeRelease    Outcome = "release"     // it returns, and its delivery does not count
	OutcomeDefer      Outcome = "defer"       // it waits until it is taken by its sequence number
	OutcomeDeadLetter Outcome = "dead-letter" // it is rejected
)

// SettleRequest is the body of POST /v1/queue/settle.
type SettleRequest struct {
	VirtualHost string   `json:"vhost,omitempty"`
	Queue       string   `json:"queue"`
	Tokens      []string `json:"tokens"` // 1 to 1,000 tokens of locks
	Outcome     Outcome  `json:"outcome"`
}

// Settled is the answer to POST /v1/queue/settle.
type Settled struct {
	Messages int      `json:"messages"`
	Lost     []string `json:"lost,omitempty"` // the tokens whose locks had ended
}

// Groups is the answer to GET /v1/queue/groups.
type Groups struct {
	Groups []string `json:"groups"`
	// Next is how many groups the next request skips; zero at the end.
	Next int `json:"next,omitempty"`
}

// GroupState is the answer to GET /v1/queue/group-state, and the body of PUT.
type GroupState struct {
	State    string   `json:"state"`
	Encoding Encoding `json:"encoding,omitempty"`
}

// Peek returns messages of a queue in the order of their sequence numbers, and changes nothing.
func (c *Client) Peek(ctx context.Context, r PeekRequest) (QueuedMessages, error) {
	states := make([]string, len(r.States))
	for i, s := range r.States {
		states[i] = string(s)
	}
	q := named(r.VirtualHost, r.Queue)
	q.Set("from", strconv.FormatUint(r.From, 10))
	q.Set("count", strconv.Itoa(r.Count))
	q.Set("state", strings.Join(states, ","))
	q.Set("encoding", string(r.Encoding))
	q.Set("truncate", strconv.Itoa(r.Truncate))
	if r.Group != nil {
		q.Set("group", *r.Group)
	}
	return ask[QueuedMessages](ctx, c, http.MethodGet, "/v1/queue/messages", q, nil)
}

// Cancel removes scheduled messages. It ignores the sequence numbers of other messages.
func (c *Client) Cancel(ctx context.Context, r CancelRequest) (Removed, error) {
	return ask[Removed](ctx, c, http.MethodPost, "/v1/queue/cancel", nil, r)
}

// TakeDeferred locks and returns deferred messages. It takes none if one of them is missing.
func (c *Client) TakeDeferred(ctx context.Context, r DeferredRequest) ([]QueuedMessage, error) {
	out, err := ask[QueuedMessages](ctx, c, http.MethodPost, "/v1/queue/deferred", nil, r)
	return out.Messages, err
}

// Renew extends locks. A lost lock is no error: see Renewed.Lost.
func (c *Client) Renew(ctx context.Context, r RenewRequest) (Renewed, error) {
	return ask[Renewed](ctx, c, http.MethodPost, "/v1/queue/renew", nil, r)
}

// Settle settles locked messages, and returns when that is durable. A lost lock is no error: see Settled.Lost.
func (c *Client) Settle(ctx context.Context, r SettleRequest) (Settled, error) {
	return ask[Settled](ctx, c, http.MethodPost, "/v1/queue/settle", nil, r)
}

// Groups returns the names of a queue's exclusive groups that have ready messages or a state, in a fixed order of which it skips the
// first ones. A count of zero is 100, and the maximum is 1,000.
func (c *Client) Groups(ctx context.Context, vhost, queue string, skip, count int) (Groups, error) {
	q := named(vhost, queue)
	q.Set("skip", strconv.Itoa(skip))
	q.Set("count", strconv.Itoa(count))
	return ask[Groups](ctx, c, http.MethodGet, "/v1/queue/groups", q, nil)
}

const groupStatePath = "/v1/queue/group-state"

func namedGroup(vhost, queue, group string) url.Values {
	return url.Values{"vhost": {vhost}, "name": {queue}, "group": {group}}
}

// GroupState returns the state of a group. Without one the error has http.StatusNotFound.
func (c *Client) GroupState(ctx context.Context, vhost, queue, group string) (GroupState, error) {
	return ask[GroupState](ctx, c, http.MethodGet, groupStatePath, namedGroup(vhost, queue, group), nil)
}

// SetGroupState stores the state of a group, also while a consumer has the group.
func (c *Client) SetGroupState(ctx context.Context, vhost, queue, group string, s GroupState) error {
	_, err := ask[struct{}](ctx, c, http.MethodPut, groupStatePath, namedGroup(vhost, queue, group), s)
	return err
}

// RemoveGroupState removes the state of a group, if it has one.
func (c *Client) RemoveGroupState(ctx context.Context, vhost, queue, group string) error {
	_, err := ask[struct{}](ctx, c, http.MethodDelete, groupStatePath, namedGroup(vhost, queue, group), nil)
	return err
}
