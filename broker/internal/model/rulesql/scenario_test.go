package rulesql

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/model/template"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// Scenarios are text: commands, a line "----", their output, a blank line. Files whose names begin with "payload" use that grammar, and
// the others the Message grammar. The input lasts until a command changes it.
//
//	payload TEXT, bytes "QUOTED", topic NAME   change the message
//	event JSON                                 an event in its place
//	anonymous                                  removes the publisher and the properties
//	SELECT ..., FOREACH ...                    runs a statement; ¶ is a line break
//	sources STATEMENT                          its filters and events
//	text|json|topics|url TEMPLATE              fills a template after the last statement
//	= EXPRESSION                               repeats the expression with its value
//
// Random UUIDs appear as UUID.
func TestScenarios(t *testing.T) {
	golden.Scenarios(t, func(t *testing.T) func(string) string {
		s := &scenario{in: sampleInput()}
		if strings.Contains(t.Name(), "/payload") {
			s.grammar = Payload
		}
		return func(commands string) string {
			var out strings.Builder
			for _, line := range golden.Lines(commands) {
				if answer := s.do(line); answer != "" {
					out.WriteString(uuid.ReplaceAllString(answer, `"UUID"`) + "\n")
				}
			}
			return out.String()
		}
	})
}

var uuid = regexp.MustCompile(`(?i)"[0-9a-f]{8}-?[0-9a-f]{4}-?4[0-9a-f]{3}-?[89ab][0-9a-f]{3}-?[0-9a-f]{12}"`)

func sampleInput() Input {
	return Input{
		Topic: "plant/pump7/state", Payload: []byte("{}"), QoS: 1, ClientID: "pump7", User: "ada", Address: "[2001:db8::7]:50123",
		Credential: "c0ffee", Received: 1790000000120, Now: 1790000000125, Node: "n1", Rule: "r1", Account: "000000000042",
		Properties: func() packet.Properties {
			return packet.Properties{}.AppendNumber(packet.PayloadFormat, 1).AppendText(packet.ContentType, "text/csv").
				AppendText(packet.ResponseTopic, "re/1").AppendText(packet.CorrelationData, "k9").
				AppendUser("site", "north").AppendUser("line", "2").AppendUser("site", "south")
		},
	}
}

type scenario struct {
	grammar   Grammar
	in        Input
	statement *Statement
	evaluator Evaluator
}

var syntaxes = map[string]template.Syntax{"text": template.Text, "json": template.JSON, "topics": template.Topic, "url": template.URL}

func (s *scenario) do(line string) string {
	var err error
	switch command, argument, _ := strings.Cut(line, " "); command {
	case "payload":
		s.in.Payload = []byte(argument)
	case "bytes":
		argument, err = strconv.Unquote(argument)
		s.in.Payload = []byte(argument)
	case "topic":
		s.in.Topic = argument
	case "event":
		s.in.Event, s.in.Payload = new(events.Event), nil
		err = json.Unmarshal([]byte(argument), s.in.Event)
	case "anonymous":
		s.in.ClientID, s.in.User, s.in.Address, s.in.Credential, s.in.Properties = "", "", "", "", nil
	case "sources":
		if s.statement, err = Parse(argument, s.grammar); err == nil {
			return fmt.Sprint(s.statement.Topics(), s.statement.Events())
		}
	case "text", "json", "topics", "url":
		return s.fill(argument, syntaxes[command])
	case "=":
		return argument + " → " + s.run("SELECT VALUE "+argument)
	default:
		return s.run(strings.ReplaceAll(line, "¶", "\n"))
	}
	if err != nil {
		return "refused: " + err.Error()
	}
	return ""
}

func (s *scenario) run(text string) string {
	var err error
	if s.statement, err = Parse(text, s.grammar); err != nil {
		return "refused: " + err.Error()
	}
	switch selected, err := s.evaluator.Run(s.statement, &s.in); {
	case err != nil:
		return "failed: " + err.Error()
	case !selected:
		return "not selected"
	case len(s.evaluator.Result()) == 0:
		return "Undefined"
	case !json.Valid(s.evaluator.Result()):
		return fmt.Sprintf("bytes %q", s.evaluator.Result())
	}
	return string(s.evaluator.Result())
}

func (s *scenario) fill(text string, syntax template.Syntax) string {
	t, err := s.statement.NewTemplateParser().Parse(text, syntax, map[string]string{"key": "s3cret"})
	if err != nil {
		return "refused: " + err.Error()
	}
	out, err := t.Append(nil, s.evaluator.Template(), 1<<10)
	if err != nil {
		return "failed: " + err.Error()
	}
	return string(out)
}

func TestEveryFunctionHasAScenarioAndIsInTheManual(t *testing.T) {
	manual := testfile.Read(t, "../../../../docs/reference/rule-sql.md")
	for g, prefix := range map[Grammar]string{Message: "message", Payload: "payload"} {
		scenarios := testfile.Read(t, filepath.Join("testdata", prefix+"-functions.txt"))
		for name := range functions[g] {
			if !regexp.MustCompile(`(?i)\b` + name + `\(`).Match(scenarios) {
				t.Errorf("%s of the %s grammar has no scenario", name, prefix)
			}
			if !regexp.MustCompile("(?i)`" + name + "[(`]").Match(manual) {
				t.Errorf("%s is not in the manual", name)
			}
		}
	}
}
