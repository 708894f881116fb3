package rulesql

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/template"
)

// A TemplateParser parses the templates of a statement's actions. Their regular expressions and the statement's share one budget.
type TemplateParser struct {
	grammar     Grammar
	patternWork int
}

// NewTemplateParser returns a parser for all templates of one rule.
func (s *Statement) NewTemplateParser() *TemplateParser {
	return &TemplateParser{s.grammar, s.patternWork}
}

// PatternBytes estimates the memory of the regular expressions in the statement and in the templates so far.
func (t *TemplateParser) PatternBytes() int { return t.patternWork / workPerPatternByte }

// Parse parses a template, whose input comes from Evaluator.Template. Its placeholders are paths into the result in the Message grammar,
// and expressions over the message in the Payload grammar.
func (t *TemplateParser) Parse(text string, syntax template.Syntax, secrets map[string]string) (*template.Template, error) {
	p := &parser{lexer: lexer{grammar: t.grammar}, patternWork: t.patternWork}
	defer func() { t.patternWork = p.patternWork }()
	parse := p.expressionPlaceholder
	if t.grammar == Message {
		parse = p.resultPlaceholder
	}
	return template.ParseWith(text, syntax, secrets, func(placeholder string) (template.Field, error) {
		eval, err := parse(placeholder)
		return func(in *template.Input) (template.Value, error) { return in.Source.(*Evaluator).placeholder(eval) }, err
	})
}

func (p *parser) expressionPlaceholder(text string) (func(*Evaluator) value, error) {
	p.start(text)
	n := p.expression()
	if p.token.kind != endToken {
		p.unexpected("the end of the expression")
	}
	if p.err != nil {
		return nil, fmt.Errorf("is not valid: %w", p.err)
	}
	return n.eval, nil
}

// pathStep is a name behind a dot, with or without quotes, or an index. Unlike in a statement, a name may have hyphens.
var pathStep = regexp.MustCompile(`^(?:\.(?:'([^']*)'|"([^"]*)"|([^\s.'"()\[\]{}]+))|\[(-?\d{1,9})\])`)

func (p *parser) resultPlaceholder(text string) (func(*Evaluator) value, error) {
	if text = strings.TrimSpace(text); text == "." {
		return (*Evaluator).wholeResult, nil
	}
	var first []byte
	var steps []step
	for rest := "." + strings.TrimPrefix(text, "."); rest != ""; {
		match := pathStep.FindStringSubmatch(rest)
		if p.nodes++; match == nil {
			return nil, errors.New("is no path into the result, such as payload.values[1]; calculate values in SELECT")
		} else if p.nodes > MaxNodes {
			return nil, fmt.Errorf("brings the template to more than %d names and indexes", MaxNodes)
		}
		name := []byte(match[1] + match[2] + match[3])
		if i, err := strconv.ParseInt(match[4], 10, 64); err == nil {
			steps = append(steps, func(e *Evaluator, v value) value { return e.subscript(v, integerOf(i)) })
		} else if first == nil {
			first = name
		} else {
			steps = append(steps, memberStep(name))
		}
		rest = rest[len(match[0]):]
	}
	ofMessage := p.root(string(first))
	return func(e *Evaluator) value {
		if e.failed {
			return e.follow(ofMessage(e), steps)
		}
		if c := e.find(0, len(e.columns), first); c != nil {
			return e.follow(c.value, steps)
		}
		return e.follow(e.member(e.selected, first), steps) // of SELECT VALUE
	}, nil
}

func (e *Evaluator) wholeResult() value {
	if !e.failed {
		return e.selected
	}
	return e.takeObject(e.fill([]item{{}}))
}

// placeholder returns the value of a placeholder.
func (e *Evaluator) placeholder(eval func(*Evaluator) value) (template.Value, error) {
	e.err, e.scope = nil, scope{}
	v := e.forTemplate(eval(e))
	if e.err != nil && e.failed {
		return e.forTemplate(value{}), nil
	}
	return v, e.err
}

func (e *Evaluator) forTemplate(v value) template.Value {
	switch {
	case v.kind == undefined && e.grammar == Message:
		return template.Value{Text: undefinedText}
	case v.kind == undefined:
		return template.Value{}
	case v.kind != text:
		return template.Value{Text: e.output(e.json(v)), Kind: template.Encoded}
	case v.origin == ownTopic:
		return template.Value{Text: v.bytes(), Kind: template.OwnTopic}
	case v.origin == encoded, v.origin == ownPayload && e.payloadIsJSON():
		return template.Value{Text: v.bytes(), Kind: template.Encoded}
	}
	return template.Value{Text: v.bytes(), Kind: template.Plain}
}

// payloadIsJSON cannot fail: a payload that is too large or too deep to read is still a string.
func (e *Evaluator) payloadIsJSON() bool {
	err := e.err
	isJSON := e.tryDocument().kind != undefined
	e.err = err
	return isJSON
}
