package emqx

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"iter"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/model/rulesql"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A rule of EMQX is a rule of the catalogue that reads topics with the grammar object.GrammarMessage.
type rule = entry[object.RuleSpec]

// The annotations of a rule.
const nameNote, createdNote = "name", management.CreatedNote

func isRule(e rule) bool { return e.spec.Grammar != object.GrammarPayload && e.spec.Queue == "" }

// rules returns all rules of the catalogue, also those that keep connectors and actions.
func (r *request) rules() (iter.Seq[rule], error) {
	return loadAll[object.RuleSpec](r, object.KindRule, management.Policymaker)
}

// rule returns the rule that the path names.
func (r *request) rule() (rule, error) {
	e, err := load[object.RuleSpec](r, object.KindRule, r.args[0])
	if err == nil && !isRule(e) {
		err = missing("rule", r.args[0])
	}
	return e, err
}

func showRule(e rule) fields {
	s, shown := &e.spec, []any{}
	for _, a := range s.Actions {
		switch {
		case a.Republish != nil:
			shown = append(shown, fields{"function": "republish", "args": showRepublish(a.Republish)})
		case strings.HasPrefix(a.Name, httpPrefix):
			shown = append(shown, a.Name)
		default: // another API has made it, and this one refuses to store it
			shown = append(shown, fields{"function": a.Kind()})
		}
	}
	f := fields{"id": e.Name, "name": s.Annotations[nameNote], "sql": s.SQL, "actions": shown, "enable": !s.Disabled, "description": s.Description}
	if statement, err := rulesql.Parse(s.SQL, rulesql.Message); err == nil {
		from := slices.Clone(statement.Topics())
		for _, name := range slices.Sorted(maps.Keys(eventKinds)) {
			if slices.Contains(statement.Events(), eventKinds[name]) {
				from = append(from, "$events/"+name)
			}
		}
		f["from"] = from
	}
	if at := s.Annotations[createdNote]; at != "" {
		f["created_at"] = at
	}
	return f
}

var eventKinds = map[string]object.EventKind{
	"client_connected": object.EventConnected, "client_disconnected": object.EventDisconnected,
	"session_subscribed": object.EventSubscribed, "session_unsubscribed": object.EventUnsubscribed,
}

func listRules(r *request, all iter.Seq[rule]) (any, error) {
	return pageOf(r, management.Map(all, func(e rule) fields {
		if !isRule(e) || !r.selects("enable", strconv.FormatBool(!e.spec.Disabled)) || !strings.Contains(e.Name, r.query.Get("like_id")) {
			return nil
		}
		return showRule(e)
	}), isShown)
}

func getRule(r *request) (any, error) {
	e, err := r.rule()
	return showRule(e), err
}

// ruleSettings are the body of a request. A missing field leaves its setting as it is.
type ruleSettings struct {
	ID                     string
	Name, SQL, Description *string
	Actions                []json.RawMessage
	Enable                 *bool

	// A client sends these back with a rule that it has read. They are no settings.
	From, Metadata json.RawMessage
	Created        json.RawMessage `json:"created_at"`
	Modified       json.RawMessage `json:"last_modified_at"`
}

// store changes a rule, and returns it as it is shown. Whoever writes its statement or its actions becomes its user.
func (r *request) store(e rule, in *ruleSettings) (fields, error) {
	r.editing.Lock()
	defer r.editing.Unlock()
	s := &e.spec
	s.SQL, s.Description = *cmp.Or(in.SQL, &s.SQL), *cmp.Or(in.Description, &s.Description)
	if in.SQL != nil || in.Actions != nil {
		s.User = r.caller.User()
	}
	if in.Enable != nil {
		s.Disabled = !*in.Enable
	}
	if in.Name != nil {
		notes := map[string]string{}
		maps.Copy(notes, s.Annotations)
		notes[nameNote], s.Annotations = *in.Name, notes
	}
	if len(in.Actions) > object.MaxRuleActions {
		return nil, invalid("there are %d actions, the maximum is %d", len(in.Actions), object.MaxRuleActions)
	} else if in.Actions != nil {
		s.Actions = nil
	}
	for _, text := range in.Actions {
		a, err := r.actionOf(text, s.SQL)
		if err != nil {
			return nil, err
		}
		s.Actions = append(s.Actions, a)
	}
	return showRule(e), r.apply(e.replace())
}

// actionOf translates an element of a rule's actions: the id of an action, or a function.
func (r *request) actionOf(text json.RawMessage, sql string) (a object.RuleAction, err error) {
	if json.Unmarshal(text, &a.Name) == nil {
		a.Webhook, err = r.webhookOf(a.Name, rule{})
		return a, err
	}
	var call struct {
		Function string
		Args     json.RawMessage
	}
	if err := decode("actions", text, &call); err != nil {
		return a, err
	}
	if call.Function != "republish" {
		return a, unsupported("the function", call.Function)
	}
	a.Republish, err = republishOf(call.Args, sql)
	return a, err
}

func createRule(r *request) (any, error) {
	const idLength = 8
	in := ruleSettings{ID: strings.ToLower(rand.Text()[:idLength])}
	if err := cmp.Or(r.decode(management.Policymaker, &in), checkName("rule", in.ID)); err != nil {
		return nil, err
	}
	e, err := load[object.RuleSpec](r, object.KindRule, in.ID)
	if err == nil {
		return nil, exists("rule", in.ID)
	}
	e.spec = object.RuleSpec{User: r.caller.User(), Annotations: map[string]string{createdNote: date(time.Now())}}
	shown, err := r.store(e, &in)
	return created(shown), err
}

func updateRule(r *request) (any, error) {
	in := ruleSettings{ID: r.args[0]}
	denied := r.decode(management.Policymaker, &in)
	e, err := r.rule()
	if err = cmp.Or(denied, err); err != nil {
		return nil, err
	}
	if in.ID != e.Name {
		return nil, invalid("the id of a rule cannot change")
	}
	return r.store(e, &in)
}

func deleteRule(r *request, e rule) (any, error) {
	return nil, r.apply(deletion(e.Key))
}

func getRuleMetrics(r *request) (any, error) {
	_, unknown := r.rule()
	l, err := r.service.Rules(r.caller, management.Query{VirtualHost: r.vhost, Name: r.args[0]})
	if err = cmp.Or(unknown, err); err != nil {
		return nil, err
	}
	for status := range l.Items {
		if status.Name != r.args[0] {
			continue
		}
		var succeeded, failed uint64
		for _, a := range status.Actions[:min(len(status.Actions), len(status.Spec.Actions))] {
			succeeded, failed = succeeded+a.Succeeded, failed+a.Failed
		}
		m := fields{
			"matched": status.Matched, "matched.rate": status.Rate, "passed": status.Selected, "failed": status.Matched - min(status.Selected, status.Matched),
			"actions.total": succeeded + failed, "actions.success": succeeded, "actions.failed": failed,
		}
		return fields{"id": status.Name, "metrics": m, "node_metrics": []fields{{"node": status.Node, "metrics": m}}}, nil
	}
	return nil, missing("rule", r.args[0])
}

func testRule(r *request) (any, error) {
	var in struct {
		SQL     string
		Context struct {
			Event                                        string `json:"event_type"`
			ClientID, Username, Topic, Payload, Peerhost string
			QoS                                          uint8
		}
	}
	if err := r.decode(management.Management, &in); err != nil {
		return nil, err
	}
	c := &in.Context
	sample := client.RuleSample{Event: eventKinds[c.Event], ClientID: c.ClientID, User: c.Username, Topic: c.Topic, Payload: c.Payload, QoS: c.QoS}
	if sample.Event == "" && c.Event != "" && c.Event != "message_publish" {
		return nil, unsupported("the event_type", c.Event)
	}
	if c.Peerhost != "" {
		sample.Address = net.JoinHostPort(c.Peerhost, "0")
	}
	switch out, err := r.service.TestRule(r.Context(), r.caller, client.RuleTest{Spec: object.RuleSpec{SQL: in.SQL}, Sample: sample}); {
	case err != nil:
		return nil, err
	case out.Error != "":
		return nil, invalid("%s", out.Error)
	case !out.Selected:
		return reply{http.StatusPreconditionFailed, fields{"code": "NOT_MATCH", "message": "the statement does not select the sample"}}, nil
	default:
		return json.RawMessage(out.Result), nil
	}
}
