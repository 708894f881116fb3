package object

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
)

// A RuleSpec selects and reshapes messages with a statement in SQL, and acts on each result. A message leaves the rule's queue only when
// all its actions have ended.
type RuleSpec struct {
	// User is the internal user with whose permissions the rule reads and acts. Deleting the user disables the rule.
	User        string `json:"user"`
	Description string `json:"description,omitempty"`
	// SQL is the statement. Its FROM clause names topic filters and events of clients.
	SQL string `json:"sql"`
	// Grammar is empty for GrammarMessage.
	Grammar RuleGrammar `json:"grammar,omitempty"`
	// Queue is a queue that the rule consumes in place of its own. Messages that FROM does not match are then dropped.
	Queue string `json:"queue,omitempty"`
	// IngestTopic is a topic for this rule alone. The rule takes the messages below it whatever FROM says, and sees only their further levels.
	IngestTopic string `json:"ingestTopic,omitempty"`
	// QueueArguments are the arguments of the rule's own queue, which has no limit without them.
	QueueArguments Arguments `json:"queueArguments,omitempty"`

	Actions []RuleAction `json:"actions,omitempty"`
	// ErrorAction runs once for a message whose statement or actions have failed. Its payload is a report unless it has a template.
	ErrorAction *RuleAction `json:"errorAction,omitempty"`
	// DropFailed rejects the messages that no error action takes, and those over MaxHops. They are otherwise set aside.
	DropFailed bool `json:"dropFailed,omitempty"`

	// Disabled stops the rule. It gathers no new messages, and keeps those that wait.
	Disabled bool `json:"disabled,omitempty"`
	// Held is set by the restore of a copy. A held rule runs no action.
	Held bool `json:"held,omitempty"`
	// MaxAttempts is how often an action is tried whose web service or queue refuses it for the time being. Zero is DefaultRuleAttempts
	// for a rule with an error action, and otherwise no limit.
	MaxAttempts int `json:"maxAttempts,omitempty"`
	// MaxHops is how many rules and links a message may pass, this one included; zero is DefaultLinkHops.
	MaxHops int `json:"maxHops,omitempty"`
	// Concurrency is how many requests to web services and writes of documents or points run at once; zero is DefaultRuleConcurrency. Those for
	// one client's messages to one topic keep their order.
	Concurrency int `json:"concurrency,omitempty"`
	// Annotations are kept for tools, and have no effect.
	Annotations map[string]string `json:"annotations,omitempty"`

	// Sealed is LinkSpec.Sealed.
	Sealed string `json:"sealed,omitempty"`
}

// The defaults and the limits of a rule.
const (
	DefaultRuleAttempts    = 3
	DefaultRuleConcurrency = 8

	MaxRuleActions     = 16
	maxRuleConcurrency = 64
	maxRuleProperties  = 32
)

// A RuleGrammar is a form of SQL. The two are named for what a bare name in a statement means.
type RuleGrammar string

// The grammars.
const (
	// GrammarMessage has the fields of the message, such as clientid and payload.temperature. EMQX has this form.
	GrammarMessage RuleGrammar = "message"
	// GrammarPayload has the fields of the payload, and functions such as clientid(). AWS IoT has this form.
	GrammarPayload RuleGrammar = "payload"
)

// RuleGrammars lists them.
var RuleGrammars = []RuleGrammar{GrammarMessage, GrammarPayload}

// A RuleAction is exactly one of Republish, Queue, Document, History and Webhook. Their texts are templates with placeholders such as ${topic}.
type RuleAction struct {
	// Name stands for the action in counts and errors; empty is the name of its field, such as republish.
	Name      string         `json:"name,omitempty"`
	Republish *RuleRepublish `json:"republish,omitempty"`
	Queue     *RuleEnqueue   `json:"queue,omitempty"`
	Document  *RuleDocument  `json:"document,omitempty"`
	History   *RuleHistory   `json:"history,omitempty"`
	Webhook   *RuleWebhook   `json:"webhook,omitempty"`
}

// RuleRepublish publishes to a topic.
type RuleRepublish struct {
	Topic string `json:"topic"` // a template
	// Payload is empty for the statement's result.
	Payload string `json:"payload,omitempty"`
	// QoS is nil for the QoS of the message.
	QoS *uint8 `json:"qos,omitempty"`
	// Retain sets the retain flag, and KeepRetain passes on the message's flag.
	Retain     bool           `json:"retain,omitempty"`
	KeepRetain bool           `json:"keepRetain,omitempty"` // pass on the message's retain flag
	Properties RuleProperties `json:"properties,omitzero"`
}

// RuleEnqueue writes a durable message to a queue that exists.
type RuleEnqueue struct {
	// Name is no template.
	Name string `json:"name"`
	// Payload is empty for the statement's result.
	Payload    string         `json:"payload,omitempty"`
	Properties RuleProperties `json:"properties,omitzero"`
}

// RuleProperties are the properties of a message that an action makes.
type RuleProperties struct {
	// Keep begins with the properties of the original message.
	Keep          bool   `json:"keep,omitempty"`
	ContentType   string `json:"contentType,omitempty"`
	ResponseTopic string `json:"responseTopic,omitempty"`
	// CorrelationBase64 replaces CorrelationData for bytes that are no text.
	CorrelationData   string `json:"correlationData,omitempty"`
	CorrelationBase64 string `json:"correlationBase64,omitempty"` // in place of correlationData, for bytes that are no text
	// PayloadFormat marks a payload as text if it gives 1 or UTF8_DATA.
	PayloadFormat string `json:"payloadFormat,omitempty"`
	// Expiry must give a whole number of seconds.
	Expiry string `json:"expiry,omitempty"`
	// Headers are the user properties of MQTT 5, and the headers of AMQP.
	Headers map[string]string `json:"headers,omitempty"`
}

// RuleDocument merges an object into the document of a device, such as its shadow.
type RuleDocument struct {
	Device string `json:"device"` // a template
	// Name is empty for the device's main document.
	Name string `json:"name,omitempty"`
	// Patch is empty for the statement's result.
	Patch string `json:"patch,omitempty"`
}

// RuleHistory appends a point to a series of the history, with the time at which the broker has received the message.
type RuleHistory struct {
	// Key names the series, which is created if necessary.
	Key string `json:"key"`
	// Value is empty for the statement's result.
	Value string `json:"value,omitempty"`
	// Retention, unless it is nil, replaces the retention of each series that gets a point.
	Retention *RuleRetention `json:"retention,omitempty"`
}

// RuleRetention limits the points of a series. The oldest points are removed first.
type RuleRetention struct {
	MaxAgeSeconds int64 `json:"maxAgeSeconds,omitempty"` // zero is 30 days
	MaxPoints     int64 `json:"maxPoints,omitempty"`     // zero is no limit
	MaxBytes      int64 `json:"maxBytes,omitempty"`      // zero is 64 MiB
}

// The longest and the largest retention of a series.
const (
	MaxRetentionSeconds = 100 * 365 * 24 * 60 * 60
	MaxRetentionBytes   = 1 << 30
)

func (r *RuleRetention) isValid() bool {
	return min(r.MaxAgeSeconds, r.MaxPoints, r.MaxBytes) >= 0 && r.MaxAgeSeconds <= MaxRetentionSeconds && r.MaxBytes <= MaxRetentionBytes
}

// RuleWebhook sends a request to a web service. Its body is the statement's result unless it has a template. It has no batches.
type RuleWebhook struct {
	URL      string  `json:"url"` // its path and its query are templates
	Username string  `json:"username,omitempty"`
	Password string  `json:"password,omitempty"` // a secret: it is returned as ********, which in a request keeps the stored one
	TLS      LinkTLS `json:"tls,omitzero"`
	LinkWebhook
}

// End returns the webhook as the end of a link.
func (w *RuleWebhook) End() *LinkEnd {
	return &LinkEnd{URLs: []string{w.URL}, Username: w.Username, Password: w.Password, TLS: w.TLS, HTTP: w.LinkWebhook}
}

func webhookOf(e *LinkEnd) *RuleWebhook {
	return &RuleWebhook{URL: e.URLs[0], Username: e.Username, Password: e.Password, TLS: e.TLS, LinkWebhook: e.HTTP}
}

// Kind returns the name of the field that is set.
func (a *RuleAction) Kind() string {
	switch {
	case a.Republish != nil:
		return "republish"
	case a.Queue != nil:
		return "queue"
	case a.Document != nil:
		return "document"
	case a.History != nil:
		return "history"
	}
	return "webhook"
}

// Label returns Name or its default.
func (a *RuleAction) Label() string { return cmp.Or(a.Name, a.Kind()) }

// AllActions returns the actions, and last the error action if there is one.
func (s *RuleSpec) AllActions() (all []*RuleAction) {
	for i := range s.Actions {
		all = append(all, &s.Actions[i])
	}
	if s.ErrorAction != nil {
		all = append(all, s.ErrorAction)
	}
	return all
}

// FieldOf returns the path of an element of AllActions, for errors.
func (s *RuleSpec) FieldOf(action int) string {
	if action == len(s.Actions) {
		return "errorAction." + s.ErrorAction.Kind()
	}
	return fmt.Sprintf("actions[%d].%s", action, s.Actions[action].Kind())
}

// Attempts returns MaxAttempts or its default; zero for no limit.
func (s *RuleSpec) Attempts() int {
	if s.ErrorAction != nil {
		return cmp.Or(s.MaxAttempts, DefaultRuleAttempts)
	}
	return s.MaxAttempts
}

// RuleQueuePrefix begins the name of a rule's own queue, and the rule's name follows. LinkOwner owns these queues too.
const RuleQueuePrefix = "rule:"

// Check returns a rule that the spec breaks. The broker also checks its statement and its templates.
func (s *RuleSpec) Check() error {
	switch {
	case s.User == "":
		return errors.New("user is required: the rule acts with that user's permissions")
	case s.Grammar != "" && !slices.Contains(RuleGrammars, s.Grammar):
		return fmt.Errorf("grammar %q does not exist: write %s for the SQL of EMQX, or %s for the SQL of AWS IoT", s.Grammar, GrammarMessage, GrammarPayload)
	case s.Queue != "" && (s.IngestTopic != "" || len(s.QueueArguments) > 0):
		return errors.New("ingestTopic and queueArguments are for the rule's own queue: leave them out, or queue")
	case len(s.Actions) > MaxRuleActions:
		return fmt.Errorf("actions: there are %d, the maximum is %d", len(s.Actions), MaxRuleActions)
	}
	for i, a := range s.AllActions() {
		if count(a.Republish != nil, a.Queue != nil, a.Document != nil, a.History != nil, a.Webhook != nil) != 1 {
			return errors.New("each action needs exactly one of republish, queue, document, history and webhook")
		}
		if err := a.check(s.Queue); err != nil {
			return fmt.Errorf("%s.%w", s.FieldOf(i), err)
		}
	}
	return cmp.Or(short("queue", s.Queue), between("maxAttempts", s.MaxAttempts, math.MaxInt32), between("maxHops", s.MaxHops, maxLinkHops),
		between("concurrency", s.Concurrency, maxRuleConcurrency))
}

// check returns an error that begins with the name of a field.
func (a *RuleAction) check(source string) error {
	switch r, q, w := a.Republish, a.Queue, a.Webhook; {
	case len(a.Name) > maxShortString:
		return short("name", a.Name)
	case r != nil && r.Topic == "":
		return errors.New("topic is required")
	case r != nil && r.QoS != nil && *r.QoS > 2:
		return fmt.Errorf("qos: %d is not 0, 1 or 2", *r.QoS)
	case r != nil && r.Retain && r.KeepRetain:
		return errors.New("retain and keepRetain are mutually exclusive")
	case r != nil:
		return r.Properties.check()
	case q != nil && (q.Name == "" || q.Name == source):
		return errors.New("name is required, and must not be the queue that the rule consumes")
	case q != nil && strings.HasPrefix(q.Name, RuleQueuePrefix):
		return errors.New("name must not be the queue of a rule: republish to a topic that the rule takes")
	case q != nil:
		return cmp.Or(short("name", q.Name), q.Properties.check())
	case w != nil && w.End().Speaks() != LinkHTTP:
		return errors.New("url must begin with http:// or https://")
	case w != nil && w.BatchSize != 0:
		return errors.New("batchSize is for links: leave it out")
	case w != nil:
		return AsWebhookError(w.End().check())
	case a.History != nil && a.History.Key == "":
		return errors.New("key is required")
	case a.History != nil && a.History.Retention != nil && !a.History.Retention.isValid():
		return errors.New("retention must not be negative, longer than 100 years or larger than 1 GiB")
	case a.Document != nil && a.Document.Device == "":
		return errors.New("device is required")
	}
	return nil
}

func (p *RuleProperties) check() error {
	if p.CorrelationData != "" && p.CorrelationBase64 != "" {
		return errors.New("properties: correlationData and correlationBase64 are mutually exclusive")
	}
	if len(p.Headers) > maxRuleProperties {
		return fmt.Errorf("properties.headers: there are %d, the maximum is %d", len(p.Headers), maxRuleProperties)
	}
	for name := range p.Headers {
		if err := short("properties.headers: a name", name); err != nil {
			return err
		}
	}
	return nil
}
