package ruleplan

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/model/rulesql"
	"github.com/turnstone-mq/turnstone/broker/internal/model/template"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

const (
	// maxOutputBytes bounds what the actions of one message make together.
	maxOutputBytes = 16 << 20
	// maxLineBytes bounds a topic, a name, a URL, a header and a property.
	maxLineBytes = 8 << 10
)

var errTooMuchOutput = fmt.Errorf("the actions make more than %d bytes of this message", maxOutputBytes)

// An Output is what an action makes of one message. Its bytes are valid until Runner.Reset.
type Output struct {
	// Target is the topic, the queue, the series or the device, and Document the name of the device's document.
	Target, Document string
	// Lines are the URL of a request, and then the values of its headers.
	Lines      []string
	Payload    []byte
	Properties packet.Properties
	// ExpirySeconds is zero for none.
	ExpirySeconds uint32
}

// A Runner runs plans on messages, and keeps the outputs of many messages in one piece of memory. The zero value is ready for use. It
// belongs to one goroutine.
type Runner struct {
	evaluator rulesql.Evaluator
	plan      *Plan
	in        *rulesql.Input
	values    *template.Input // for the templates of the present action, which share its budget
	content   []byte          // the payload of actions without a template; nil until one needs it
	line      []byte          // scratch
	target    string          // the last one; most outputs have the same

	arena []byte
	free  []byte // empty; the rest of the arena, or of the last output that has outgrown it
	size  int    // of all outputs
	begin int    // the size before the present message
}

// Run runs a plan's statement on a message, which must not change until the last Fill for it.
func (r *Runner) Run(p *Plan, in *rulesql.Input) (selected bool, err error) {
	r.plan, r.in, r.begin, r.content = p, in, r.size, nil
	return r.evaluator.Run(p.Statement, in)
}

// Result returns the result of a Run that has selected its message.
func (r *Runner) Result() []byte {
	if r.content == nil {
		r.content = r.keep(append(r.free, r.evaluator.Result()...))
	}
	return r.content
}

// keep makes what was appended to free a part of an output.
func (r *Runner) keep(part []byte) []byte {
	r.free, r.size = part[len(part):], r.size+len(part)
	return slices.Clip(part)
}

// Size returns the bytes of all outputs.
func (r *Runner) Size() int { return r.size }

// Trim frees what the last message has needed beside its outputs, and returns the memory that remains. No Fill may follow before the next Run.
func (r *Runner) Trim() (bytes int) {
	r.evaluator.Trim()
	return max(r.size, cap(r.arena))
}

// Reset ends all outputs. The runner keeps up to some bytes of memory for the next ones.
func (r *Runner) Reset(keptBytes int) {
	if wanted := min(2*r.size, keptBytes); cap(r.arena) < min(r.size, keptBytes) || cap(r.arena) > keptBytes {
		r.arena = make([]byte, 0, wanted)
	}
	r.plan, r.in, r.content, r.free, r.size = nil, nil, nil, r.arena, 0
}

// Fill sets the output of an action for the message of the last Run.
func (r *Runner) Fill(a *Action, out *Output) (err error) {
	*out, r.values = Output{}, r.evaluator.Template()
	if a.payload == nil {
		out.Payload = r.Result()
	} else if payload, err := a.payload.Append(r.free, r.values, r.room()); err == nil {
		out.Payload = r.keep(payload)
	} else {
		return fmt.Errorf("cannot fill the payload: %w", err)
	}
	if a.Request != nil {
		err = r.fillRequest(a.Request, out)
	} else if err = r.fillTarget(a, out); err == nil && (a.keepsProperties || a.properties != nil) {
		err = r.fillProperties(a, out)
	}
	if err == nil && r.room() < 0 {
		err = errTooMuchOutput
	}
	return err
}

// room returns how many more bytes the actions may make of the present message.
func (r *Runner) room() int { return maxOutputBytes - (r.size - r.begin) }

// keepLine returns line as a text of an output.
func (r *Runner) keepLine() string {
	r.size += len(r.line)
	return string(r.line)
}

// fillLine sets line.
func (r *Runner) fillLine(what string, t *template.Template) (err error) {
	if r.line, err = t.Append(r.line[:0], r.values, maxLineBytes); err != nil {
		return fmt.Errorf("cannot fill the %s: %w", what, err)
	}
	return nil
}

func (r *Runner) fillTarget(a *Action, out *Output) error {
	if a.Queue != nil {
		out.Target = a.Queue.Name
		return nil
	}
	what := "topic"
	if a.Document != nil {
		what = "device"
	} else if a.History != nil {
		what = "key"
	}
	if err := r.fillLine(what, a.target); err != nil {
		return err
	}
	if r.target != string(r.line) {
		r.target = r.keepLine()
	}
	if out.Target = r.target; a.document == nil {
		return nil
	}
	err := r.fillLine("name of the document", a.document)
	out.Document = r.keepLine()
	return err
}

func (r *Runner) fillRequest(w *template.Webhook, out *Output) error {
	if err := r.fillLine("URL", w.URLs[0]); err != nil {
		return err
	}
	out.Lines = append(make([]string, 0, 1+len(w.Headers)), r.keepLine())
	for _, h := range w.Headers {
		if err := r.fillLine("headers", h.Value); err != nil {
			return err
		}
		out.Lines = append(out.Lines, r.keepLine())
	}
	return nil
}

// fillProperties leaves out a property whose value is empty or missing. As in EMQX, a user property keeps the text for a missing value.
func (r *Runner) fillProperties(a *Action, out *Output) error {
	all := packet.Properties(r.free)
	if a.keepsProperties && r.in.Properties != nil {
		original := r.in.Properties()
		all, out.ExpirySeconds = append(all, original.Keep(a.keeps)...), original.Number(packet.MessageExpiry, 0)
	}
	for _, p := range a.properties {
		switch err := r.fillLine("properties", p.value); {
		case err != nil:
			return err
		case len(r.line) == 0, p.id != packet.UserProperty && string(r.line) == rulesql.Undefined:
		case p.id == packet.MessageExpiry:
			seconds, err := strconv.ParseUint(string(r.line), 10, 32)
			if err != nil {
				return fmt.Errorf("expiry gives %.40q, which is no whole number of seconds up to %d", r.line, uint32(math.MaxUint32))
			}
			out.ExpirySeconds = uint32(seconds)
		case p.id == packet.PayloadFormat:
			if text := string(r.line); (text == "1" || text == "UTF8_DATA") && utf8.Valid(out.Payload) {
				all = all.AppendNumber(p.id, 1)
			}
		case p.id == packet.CorrelationData && a.decodesCorrelation:
			data, err := base64.StdEncoding.AppendDecode(nil, r.line)
			if err != nil {
				return fmt.Errorf("correlationBase64 gives %.40q, which is not Base64", r.line)
			}
			all = all.AppendText(p.id, string(data))
		case p.id != packet.CorrelationData && !isPropertyText(r.line):
			return errors.New("a property must be UTF-8 without NUL")
		case p.id == packet.UserProperty:
			all = all.AppendUser(p.name, string(r.line))
		default:
			all = all.AppendText(p.id, string(r.line))
		}
	}
	out.Properties = r.keep(all)
	return nil
}

// keeps reports whether a property of the original message stays. Its payload's format does not hold for the new payload, and its expiry
// has a field of its own in the output.
func (a *Action) keeps(id packet.PropertyID, v packet.Value) bool {
	return id != packet.PayloadFormat && id != packet.MessageExpiry &&
		!slices.ContainsFunc(a.properties, func(p property) bool { return p.id == id && p.name == string(v.Name) })
}

// isPropertyText reports whether a text is a string of MQTT.
func isPropertyText(text []byte) bool { return utf8.Valid(text) && bytes.IndexByte(text, 0) < 0 }

// A Failure is a part of the report for the error action.
type Failure struct {
	// Action is the label of an action, or StatementLabel.
	Action   string `json:"failedAction"`
	Resource string `json:"failedResource"`
	Error    string `json:"errorMessage"`
}

// StatementLabel stands for the statement in a Failure.
const StatementLabel = "sql"

// Resource returns the target of an output. The path of a URL may have a token, and is left out.
func (a *Action) Resource(out *Output) string {
	if a.Webhook != nil {
		return a.Webhook.End().Location()
	}
	return out.Target
}

// Failure returns the failure of an action.
func (a *Action) Failure(out *Output, err error) Failure {
	return Failure{Action: a.Label(), Resource: a.Resource(out), Error: err.Error()}
}

// FillReport is Fill for the error action, whose payload is a report of the failures unless it has a template.
func (r *Runner) FillReport(failures []Failure, out *Output) error {
	report, err := json.Marshal(struct {
		Rule     string    `json:"ruleName"`
		Topic    string    `json:"topic"`
		ClientID string    `json:"clientId"`
		Payload  []byte    `json:"base64OriginalPayload"`
		Failures []Failure `json:"failures"`
	}{r.plan.Name, r.in.Topic, r.in.ClientID, append([]byte{}, r.in.Payload...), failures})
	if err != nil {
		return err
	}
	r.content = r.keep(append(r.free, report...))
	r.begin = r.size
	return r.Fill(r.plan.ErrorAction, out)
}
