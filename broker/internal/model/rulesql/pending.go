package rulesql

import (
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/model/template"
)

type query struct{}

// Parse parses a statement.
func Parse(string, Grammar) (*Statement, error) { return nil, &Error{1, 1, "there is no parser yet"} }

// ParseTemplate parses a template of an action.
func (s *Statement) ParseTemplate(text string, syntax template.Syntax, secrets map[string]string) (*template.Template, error) {
	return template.Parse(text, syntax, secrets)
}

// An Evaluator runs statements.
type Evaluator struct{ template template.Input }

// Run runs a statement.
func (e *Evaluator) Run(*Statement, *Input) (selected bool, err error) { return false, nil }

// Result returns the result.
func (e *Evaluator) Result() []byte { return nil }

// Template returns the input for templates.
func (e *Evaluator) Template() *template.Input { return &e.template }

// DisconnectReason returns EMQX's word for a reason.
func DisconnectReason(r events.Reason) string { return string(r) }
