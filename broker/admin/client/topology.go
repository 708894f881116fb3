package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// A VirtualHost is a virtual host with its contents.
type VirtualHost struct {
	Name    string                 `json:"name"`
	Spec    object.VirtualHostSpec `json:"spec"`
	Owner   string                 `json:"owner,omitempty"`
	Totals  Totals                 `json:"totals"`
	Rates   QueueRates             `json:"rates"` // sums over its queues
	History *QueueHistory          `json:"history,omitempty"`
	// ActiveMQ is set if the configuration gives the virtual host the destinations and defaults of ActiveMQ.
	ActiveMQ bool `json:"activemq,omitempty"`
}

// A Queue is a live queue with its rates and its settings in force.
type Queue struct {
	QueueState
	Messages   int              `json:"messages"`             // ready and unacked
	Type       string           `json:"type"`                 // classic or quorum
	Session    bool             `json:"session,omitempty"`    // the queue of an MQTT session
	Connection uint64           `json:"connection,omitempty"` // that owns an exclusive queue
	Definition object.Arguments `json:"definition,omitempty"` // of the policy and the operator policy together
	Effective  object.Arguments `json:"effective,omitempty"`  // the arguments in force, policies included
	Rates      QueueRates       `json:"rates"`
	History    *QueueHistory    `json:"history,omitempty"`
	SubQueue   string           `json:"subQueue,omitempty"` // the name of its sub-queue, if it has one
	Parent     string           `json:"parent,omitempty"`   // the name of the queue whose sub-queue it is
}

// QueueRates are messages per second between the last two samples.
type QueueRates struct {
	Publish float64 `json:"publish"`
	Deliver float64 `json:"deliver"`
	Settle  float64 `json:"settle"`
	// Ready and Unacked are the growth of those depths, which may be negative.
	Ready   float64 `json:"ready"`
	Unacked float64 `json:"unacked"` // the growth of the unacknowledged messages, which may be negative
}

// QueueHistory has up to two minutes of samples, five seconds apart, the oldest first. It is absent while nothing changes.
type QueueHistory struct {
	Ready   []float32 `json:"ready"`
	Unacked []float32 `json:"unacked"`
	Publish []float32 `json:"publish"`
	Deliver []float32 `json:"deliver"`
	Settle  []float32 `json:"settle"`
}

// QueueDetails is the answer to GET /v1/queue.
type QueueDetails struct {
	Queue     Queue      `json:"queue"`
	Consumers []Consumer `json:"consumers"`
	Bindings  []Binding  `json:"bindings"`
	// Permitted is what the caller may do with the queue: read (get and purge), publish, bind and delete.
	Permitted []string `json:"permitted,omitempty"`
	// Warnings name the arguments of the queue that have no effect, and such headers and arguments of consumers that this node has seen.
	Warnings []string `json:"warnings,omitempty"`
}

// An Exchange is a live exchange: declared, transient or built in.
type Exchange struct {
	VirtualHost string              `json:"vhost"`
	Name        string              `json:"name"`
	Spec        object.ExchangeSpec `json:"spec"`
	BuiltIn     bool                `json:"builtIn,omitempty"`
	Owner       string              `json:"owner,omitempty"`
	Policy      string              `json:"policy,omitempty"`
	Definition  object.Arguments    `json:"definition,omitempty"` // of the policy
	Alternate   string              `json:"alternate,omitempty"`  // the alternate exchange in force
	Bindings    int                 `json:"bindings"`             // that begin here, subscriptions included
}

// A Binding leads from an exchange to a queue or an exchange.
type Binding struct {
	VirtualHost string `json:"vhost"`
	object.BindingSpec
	Subscription bool `json:"subscription,omitempty"` // of MQTT: routingKey is its topic filter
	Suspended    bool `json:"suspended,omitempty"`    // it routes nothing, because the user who has made it lacks a permission
}

// Declared is the answer to a declaration.
type Declared struct {
	Name    string `json:"name,omitempty"` // of the queue or exchange
	Created bool   `json:"created"`        // it did not exist before
}

// RouteRequest is the body of POST /v1/route: a message that is not published.
type RouteRequest struct {
	VirtualHost string     `json:"vhost,omitempty"`
	Exchange    string     `json:"exchange,omitempty"`
	RoutingKey  string     `json:"routingKey,omitempty"`
	Topic       string     `json:"topic,omitempty"` // of MQTT, in place of exchange and routingKey
	Properties  Properties `json:"properties,omitzero"`
}

// A Route is the way that a message would take.
type Route struct {
	Queues []string    `json:"queues"` // those of MQTT sessions and shared subscriptions included
	Steps  []RouteStep `json:"steps"`  // exchange by exchange, in the order in which they are reached
}

// A RouteStep is a binding that matches, or the way to an alternate exchange.
type RouteStep struct {
	Binding
	Alternate bool `json:"alternate,omitempty"` // no binding of source matches, and destination is its alternate exchange
}

// PolicyRequest is the body of POST /v1/policy/preview.
type PolicyRequest struct {
	VirtualHost string            `json:"vhost,omitempty"`
	Name        string            `json:"name"`
	Operator    bool              `json:"operator,omitempty"` // an operator policy
	Spec        object.PolicySpec `json:"spec"`
}

// PolicyPreview is the effect that a policy would have.
type PolicyPreview struct {
	Result     object.Result `json:"result"`     // of the dry run; a refused policy has no targets
	Queues     int           `json:"queues"`     // to which it would apply
	Exchanges  int           `json:"exchanges"`  // to which it would apply
	Overridden int           `json:"overridden"` // queues and exchanges that match, and get another policy
	Released   int           `json:"released"`   // queues and exchanges that have the policy now, and would not match
	Targets    []Target      `json:"targets"`    // the first 1,000 of all these
}

// A Target is a queue or an exchange that a policy concerns.
type Target struct {
	Kind   object.Kind `json:"kind"`
	Name   string      `json:"name"`
	Before string      `json:"before,omitempty"` // the policy that applies now
	After  string      `json:"after,omitempty"`  // the policy that would apply
}

// Conditions restrict the deletion of a queue.
type Conditions struct{ IfEmpty, IfUnused bool }

func named(vhost, name string) url.Values { return url.Values{"vhost": {vhost}, "name": {name}} }

// Queue returns a queue with its consumers and bindings. Here and in other requests about one object, an empty virtual
// host is "/".
func (c *Client) Queue(ctx context.Context, vhost, name string) (QueueDetails, error) {
	return ask[QueueDetails](ctx, c, http.MethodGet, "/v1/queue", named(vhost, name), nil)
}

// DeclareQueue declares a queue as an AMQP client does.
func (c *Client) DeclareQueue(ctx context.Context, vhost, name string, spec object.QueueSpec) (Declared, error) {
	return ask[Declared](ctx, c, http.MethodPut, "/v1/queue", named(vhost, name), spec)
}

// DeleteQueue deletes a queue and returns how many messages it had.
func (c *Client) DeleteQueue(ctx context.Context, vhost, name string, on Conditions) (Removed, error) {
	q := named(vhost, name)
	q.Set("ifEmpty", strconv.FormatBool(on.IfEmpty))
	q.Set("ifUnused", strconv.FormatBool(on.IfUnused))
	return ask[Removed](ctx, c, http.MethodDelete, "/v1/queue", q, nil)
}

// Exchange returns an exchange.
func (c *Client) Exchange(ctx context.Context, vhost, name string) (Exchange, error) {
	return ask[Exchange](ctx, c, http.MethodGet, "/v1/exchange", named(vhost, name), nil)
}

// DeclareExchange declares an exchange as an AMQP client does.
func (c *Client) DeclareExchange(ctx context.Context, vhost, name string, spec object.ExchangeSpec) (Declared, error) {
	return ask[Declared](ctx, c, http.MethodPut, "/v1/exchange", named(vhost, name), spec)
}

// DeleteExchange deletes an exchange with its bindings.
func (c *Client) DeleteExchange(ctx context.Context, vhost, name string, ifUnused bool) error {
	q := named(vhost, name)
	q.Set("ifUnused", strconv.FormatBool(ifUnused))
	return c.do(ctx, http.MethodDelete, "/v1/exchange", q, nil)
}

// Bind creates a binding.
func (c *Client) Bind(ctx context.Context, vhost string, b object.BindingSpec) (Declared, error) {
	return ask[Declared](ctx, c, http.MethodPost, "/v1/bind", url.Values{"vhost": {vhost}}, b)
}

// Unbind deletes a binding.
func (c *Client) Unbind(ctx context.Context, vhost string, b object.BindingSpec) error {
	return c.do(ctx, http.MethodPost, "/v1/unbind", url.Values{"vhost": {vhost}}, b)
}

// Route returns the queues that a message would reach. Nothing is published.
func (c *Client) Route(ctx context.Context, r RouteRequest) (Route, error) {
	return ask[Route](ctx, c, http.MethodPost, "/v1/route", nil, r)
}

// PreviewPolicy returns the queues and exchanges to which a policy would apply. Nothing is changed.
func (c *Client) PreviewPolicy(ctx context.Context, r PolicyRequest) (PolicyPreview, error) {
	return ask[PolicyPreview](ctx, c, http.MethodPost, "/v1/policy/preview", nil, r)
}
