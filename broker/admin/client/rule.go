package client

import (
	"context"
	"net/http"
	"time"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// RuleState is what a rule does now.
type RuleState string

// The states.
const (
	// RuleStarting: no node runs it yet.
	RuleStarting RuleState = "starting"
	// RuleRunning: it handles the messages that come.
	RuleRunning RuleState = "running"
	// RuleRetrying: it cannot read its queue, or tries an action again. Error has the reason.
	RuleRetrying RuleState = "retrying"
	// RuleDisabled: its spec says so.
	RuleDisabled RuleState = "disabled"
)

// A Rule is a rule with what it does now. It has no secrets.
type Rule struct {
	VirtualHost string `json:"vhost"`
	Name        string `json:"name"`
	Owner       string `json:"owner,omitempty"`
	// Revision is the revision of the rule's object that the status belongs to.
	Revision uint64          `json:"revision"`
	Spec     object.RuleSpec `json:"spec"`
	// Node runs the rule; empty while none does.
	Node  string    `json:"node,omitempty"`
	State RuleState `json:"state"`
	// Since is when the state began.
	Since time.Time `json:"since,omitzero"`
	// Error is the last error, also after it has passed, and ErrorAt its time.
	Error   string    `json:"error,omitempty"`
	ErrorAt time.Time `json:"errorAt,omitzero"`
	// Rate is how many messages the rule has handled per second, and Lag how many wait for it.
	Rate float64 `json:"rate"`
	Lag  int     `json:"lag"` // messages that wait for the rule
	RuleCounts
	Aside
}

// RuleCounts count messages. They begin when a node starts the rule.
type RuleCounts struct {
	// Matched counts the messages that the statement was run on, and Selected those that have passed its condition.
	Matched  uint64 `json:"matched"`
	Selected uint64 `json:"selected"` // messages that have passed the condition
	// Failed counts the messages whose statement or one of whose actions has failed, and Unhandled those of them that no error action has taken.
	Failed    uint64 `json:"failed"`
	Unhandled uint64 `json:"unhandled"` // failed messages that no error action has taken
	// Looped counts the messages over maxHops.
	Looped uint64 `json:"looped"`
	// Dropped counts the messages that the rule's own queue has lost because of a limit that its user has set. It begins again with another leader of that queue.
	Dropped uint64 `json:"dropped"`
	// Actions are in the order of the spec, and the error action is last.
	Actions []RuleActionCounts `json:"actions"`
}

// RuleActionCounts count the outcomes of one action.
type RuleActionCounts struct {
	Name      string `json:"name"`
	Succeeded uint64 `json:"succeeded"`
	Failed    uint64 `json:"failed"`
	Retried   uint64 `json:"retried"`
}

// A RuleTest asks what a rule would do with a message. Nothing is stored or sent.
type RuleTest struct {
	// Name is the name of the rule, which need not exist. Spec needs no user.
	Name   string          `json:"name,omitempty"`
	Spec   object.RuleSpec `json:"spec"`
	Sample RuleSample      `json:"sample"`
}

// A RuleSample is a message, or the event of a client.
type RuleSample struct {
	// Topic is empty for a topic that the rule's first filter matches.
	Topic   string `json:"topic,omitempty"`
	Payload string `json:"payload,omitempty"`
	// Encoding is base64 for a payload that is no text.
	Encoding Encoding          `json:"encoding,omitempty"`
	QoS      uint8             `json:"qos,omitempty"`
	Retain   bool              `json:"retain,omitempty"`
	Headers  map[string]string `json:"headers,omitempty"`
	ClientID string            `json:"clientId,omitempty"`
	User     string            `json:"user,omitempty"`
	Address  string            `json:"address,omitempty"`
	// Event replaces the message by an event of the client. Topic is then the filter of a subscription.
	Event object.EventKind `json:"event,omitempty"`
}

// A RuleOutcome is the answer to a RuleTest.
type RuleOutcome struct {
	// Topic is the sample's topic, and Matched reports whether FROM takes the sample.
	Topic   string `json:"topic"`
	Matched bool   `json:"matched"` // FROM takes the sample
	// Selected reports whether the sample has passed the condition. Result is then the statement's result.
	Selected bool   `json:"selected"`
	Result   string `json:"result,omitempty"`
	// Error is why the statement has failed.
	Error string `json:"error,omitempty"`
	// Warning names a likely mistake in the statement.
	Warning string `json:"warning,omitempty"`
	// Effects are the actions that would run, and the error action after a failure.
	Effects []RuleEffect `json:"effects"`
}

// A RuleEffect is what one action would do.
type RuleEffect struct {
	Name string `json:"name"`
	// Kind is republish, queue, document, history or webhook.
	Kind string `json:"kind" jsonschema:"enum=republish,enum=queue,enum=document,enum=history,enum=webhook"`
	// Target is the topic, the queue, the device with the document's name behind a slash, or the URL.
	Target  string `json:"target,omitempty"`
	Payload string `json:"payload,omitempty"`
	// Error is why a template cannot be filled.
	Error string `json:"error,omitempty"`
}

// Rules returns the rules that a query selects, from all nodes.
func (c *Client) Rules(ctx context.Context, q Query) (rules []Rule, err error) {
	err = Each(ctx, c, "rules", q, func(r Rule) error {
		rules = append(rules, r)
		return nil
	})
	return rules, err
}

// TestRule returns what a rule would do with a sample. A rule that the broker would refuse is an error.
func (c *Client) TestRule(ctx context.Context, t RuleTest) (RuleOutcome, error) {
	return ask[RuleOutcome](ctx, c, http.MethodPost, "/v1/rule/test", nil, t)
}
