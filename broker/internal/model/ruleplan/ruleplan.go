// Package ruleplan compiles the spec of a rule: which messages it takes, and what each action makes of a result. It does no I/O. The
// catalogue calls it to check a rule, management to try one on a sample, and service/link/rule for each message.
package ruleplan

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/model/rulesql"
	"github.com/turnstone-mq/turnstone/broker/internal/model/template"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Plan is a compiled rule. It is immutable and safe for concurrent use.
type Plan struct {
	Name      string
	Spec      *object.RuleSpec
	Statement *rulesql.Statement
	// Actions are those of the spec, and ErrorAction is nil for none.
	Actions     []*Action
	ErrorAction *Action
	// PatternBytes estimates the memory of its regular expressions, which the length of their texts does not bound.
	PatternBytes int
}

// An Action has the templates of one action. Each is nil where the spec has none.
type Action struct {
	*object.RuleAction
	// Index is its place in object.RuleSpec.AllActions.
	Index int
	// Request has the templates of a webhook.
	Request *template.Webhook

	target, document, payload *template.Template
	properties                []property
	keepsProperties           bool
	decodesCorrelation        bool
}

// A property is a property of MQTT 5. Only a user property has a name.
type property struct {
	id    packet.PropertyID
	name  string
	value *template.Template
}

// Compile returns the plan of a rule, or what is wrong with its spec. The plan keeps the spec.
func Compile(name string, s *object.RuleSpec) (_ *Plan, err error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	p, grammar := &Plan{Name: name, Spec: s}, rulesql.Message
	if s.Grammar == object.GrammarPayload {
		grammar = rulesql.Payload
	}
	if p.Statement, err = rulesql.Parse(s.SQL, grammar); err != nil {
		return nil, fmt.Errorf("sql: %w", err)
	}
	if err := p.checkSources(); err != nil {
		return nil, err
	}
	templates := p.Statement.NewTemplateParser()
	for i, spec := range s.AllActions() {
		a := &Action{RuleAction: spec, Index: i}
		if err := a.compile(templates); err != nil {
			return nil, fmt.Errorf("%s.%w", s.FieldOf(i), err)
		}
		if spec == s.ErrorAction {
			p.ErrorAction = a
		} else {
			p.Actions = append(p.Actions, a)
		}
	}
	p.PatternBytes = templates.PatternBytes()
	return p, nil
}

func (p *Plan) checkSources() error {
	s := p.Spec
	if err := topic.CheckName(s.IngestTopic, 0); err != nil && s.IngestTopic != "" {
		return fmt.Errorf("ingestTopic: %w", err)
	}
	switch {
	case s.Queue != "" && len(p.Statement.Events()) > 0:
		return errors.New("sql: a rule that consumes a queue gets no events of clients: leave out queue")
	case s.Queue == "" && len(p.Filters()) == 0:
		return errors.New("sql: the rule has no messages: add FROM with a topic filter, or name a queue")
	}
	return nil
}

// AllActions returns the actions, and last the error action if there is one.
func (p *Plan) AllActions() []*Action {
	if p.ErrorAction == nil {
		return p.Actions
	}
	return append(slices.Clip(p.Actions), p.ErrorAction)
}

// Filters returns the topic filters of all that the rule takes.
func (p *Plan) Filters() []string {
	filters := slices.Clone(p.Statement.Topics())
	for _, kind := range p.Statement.Events() {
		filters = append(filters, events.Filter(kind))
	}
	if p.Spec.IngestTopic != "" {
		filters = append(filters, p.Spec.IngestTopic+"/#")
	}
	return filters
}

// An Intake is the way in which a rule takes the messages of a topic.
type Intake uint8

// The intakes.
const (
	Ignored Intake = iota
	AsMessage
	AsEvent // the payload is an events.Event
)

// Intake returns how the rule takes a topic, and the topic as its statement sees it.
func (p *Plan) Intake(name string) (_ Intake, seen string) {
	if rest, ok := strings.CutPrefix(name, p.Spec.IngestTopic); ok && p.Spec.IngestTopic != "" && (rest == "" || rest[0] == '/') {
		return AsMessage, strings.TrimPrefix(rest, "/")
	}
	filters := p.Statement.Topics()
	switch {
	case slices.ContainsFunc(p.Statement.Events(), func(k object.EventKind) bool { return topic.Match(events.Filter(k), name) }):
		return AsEvent, name
	case slices.ContainsFunc(filters, func(filter string) bool { return topic.Match(filter, name) }), len(filters) == 0 && p.Spec.Queue != "":
		return AsMessage, name
	}
	return Ignored, name
}

// A compiler parses the templates of an action, and keeps the first error. That begins with the name of a field.
type compiler struct {
	templates *rulesql.TemplateParser
	err       error
}

func (c *compiler) parse(field, text string, syntax template.Syntax) *template.Template {
	if text == "" || c.err != nil {
		return nil
	}
	t, err := c.templates.Parse(text, syntax, nil)
	if err != nil {
		c.err = fmt.Errorf("%s: %w", field, err)
	}
	return t
}

func (a *Action) compile(templates *rulesql.TemplateParser) error {
	c := &compiler{templates: templates}
	switch r, q, d := a.Republish, a.Queue, a.Document; {
	case r != nil:
		a.target, a.payload = c.parse("topic", r.Topic, template.Topic), c.parse("payload", r.Payload, template.SyntaxOf(r.Payload))
		a.compileProperties(c, &r.Properties)
	case q != nil:
		a.payload = c.parse("payload", q.Payload, template.SyntaxOf(q.Payload))
		a.compileProperties(c, &q.Properties)
	case d != nil:
		a.target, a.document = c.parse("device", d.Device, template.Text), c.parse("name", d.Name, template.Text)
		a.payload = c.parse("patch", d.Patch, template.JSON)
	case a.History != nil:
		a.target, a.payload = c.parse("key", a.History.Key, template.Text), c.parse("value", a.History.Value, template.SyntaxOf(a.History.Value))
	default:
		var err error
		if a.Request, err = template.ParseWebhook(a.Webhook.End(), templates.Parse); err != nil {
			return object.AsWebhookError(err)
		}
		a.payload = a.Request.Body
	}
	return c.err
}

func (a *Action) compileProperties(c *compiler, p *object.RuleProperties) {
	add := func(id packet.PropertyID, field, name, text string, syntax template.Syntax) {
		if t := c.parse("properties."+field, text, syntax); t != nil {
			a.properties = append(a.properties, property{id, name, t})
		}
	}
	a.keepsProperties, a.decodesCorrelation = p.Keep, p.CorrelationBase64 != ""
	add(packet.ContentType, "contentType", "", p.ContentType, template.Header)
	add(packet.ResponseTopic, "responseTopic", "", p.ResponseTopic, template.Topic)
	add(packet.CorrelationData, "correlationData", "", p.CorrelationData, template.Text)
	add(packet.CorrelationData, "correlationBase64", "", p.CorrelationBase64, template.Text)
	add(packet.PayloadFormat, "payloadFormat", "", p.PayloadFormat, template.Text)
	add(packet.MessageExpiry, "expiry", "", p.Expiry, template.Text)
	for _, name := range slices.Sorted(maps.Keys(p.Headers)) {
		if c.err == nil && !isPropertyText([]byte(name)) {
			c.err = fmt.Errorf("properties.headers: the name %q must be UTF-8 without NUL", name)
		}
		add(packet.UserProperty, "headers."+name, name, p.Headers[name], template.Text)
	}
}
