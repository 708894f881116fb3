package emqx

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A connector has the address of a web service, and an action a request to it. Each is kept as a disabled rule with one webhook, which
// gives it the catalogue's checks and the hiding of secrets. A rule that names an action has a copy of both webhooks, joined into one. A
// change of either part replaces these copies in the same atomic request.
//
// The copies take secrets to another rule, so only administrators can make them.

// A part is one of the two kinds of settings.
type part string

const connectors, actions part = "connector", "action"

const (
	httpPrefix = "http:" // begins the id of a part
	// anyConnector precedes the path in the URL of an action, and connectorNote is the annotation with the name of its connector.
	anyConnector, connectorNote = "http://connector.invalid/", "connector"
)

// load returns the rule that keeps a part.
func (p part) load(r *request, id string) (rule, error) {
	if kind, _, _ := strings.Cut(id, ":"); kind != "http" {
		return rule{}, unsupported("the type", kind)
	}
	e, err := load[object.RuleSpec](r, object.KindRule, string(p)+":"+id)
	if err == nil && !p.isKeptBy(e) {
		err = missing(string(p), id)
	}
	return e, err
}

// withSecrets returns a stored rule with its secrets.
func (r *request) withSecrets(e rule) (rule, error) {
	o, err := r.service.WithSecrets(r.caller, e.Key)
	if err != nil {
		return e, err
	}
	return entryOf[object.RuleSpec](o), nil
}

func (p part) isKeptBy(e rule) bool {
	return strings.HasPrefix(e.Name, string(p)+":"+httpPrefix) && len(e.spec.Actions) == 1 && e.spec.Actions[0].Webhook != nil
}

func idOf(e rule) string {
	_, id, _ := strings.Cut(e.Name, ":")
	return id
}

// isOfLesserUser reports whether a rule may be the work of a policymaker, who can give it any name through the admin API. Such a rule
// neither gets secrets nor says where they go. The tags of a deleted user are unknown.
func (r *request) isOfLesserUser(e rule) bool {
	u, err := load[object.UserSpec](r, object.KindUser, e.spec.User)
	return err != nil || !slices.Contains(u.spec.Tags, string(management.Administrator))
}

// webhookOf joins an action with its connector. Changed replaces the stored part of its name.
func (r *request) webhookOf(id string, changed rule) (*object.RuleWebhook, error) {
	current := func(p part, id string) (rule, error) {
		if changed.Name == string(p)+":"+id {
			return changed, nil
		}
		e, err := p.load(r, id)
		if errcode.CodeOf(err) == errcode.NotFound {
			err = invalid("there is no %s %.200q", p, id)
		} else if err == nil && r.isOfLesserUser(e) {
			err = invalid("%s %q was written by %q, who is no administrator: check it, and store it again", p, id, e.spec.User)
		}
		if err != nil {
			return e, err
		}
		return r.withSecrets(e)
	}
	action, err := current(actions, id)
	if err = cmp.Or(r.caller.Require(management.Administrator), err); err != nil {
		return nil, err
	}
	connector, err := current(connectors, httpPrefix+action.spec.Annotations[connectorNote])
	if err != nil {
		return nil, err
	}
	w, own := *connector.spec.Actions[0].Webhook, action.spec.Actions[0].Webhook
	if path := strings.TrimPrefix(own.URL, anyConnector); path != "" {
		w.URL = strings.TrimSuffix(w.URL, "/") + "/" + path
	}
	headers := map[string]string{"content-type": "application/json"}
	maps.Copy(headers, headersOf(&w))
	maps.Copy(headers, headersOf(own))
	w.Method, w.Body = own.Method, own.Body
	setHeaders(&w, headers)
	return &w, nil
}

// setHeaders keeps each constant value in a secret, where it is no template.
func setHeaders(w *object.RuleWebhook, headers map[string]string) {
	w.Headers, w.Secrets = map[string]string{}, map[string]string{}
	for name, value := range headers {
		name = strings.ToLower(name)
		switch {
		case name == "connection" || name == "keep-alive": // the broker keeps connections open by itself
		case len(value) >= len("******") && strings.Trim(value, "*") == "":
			w.Headers[name] = object.HiddenSecret
		case name == "content-type" || name == "accept" || value == "" || strings.Contains(value, "${"):
			w.Headers[name] = value
		default:
			sum := fnv.New64a() // the name of a secret has fewer characters than that of a header
			sum.Write([]byte(name))
			secret := fmt.Sprintf("%x", sum.Sum64())
			w.Headers[name], w.Secrets[secret] = "${secret."+secret+"}", value
		}
	}
}

// restoreSecrets replaces a part's hidden values by the stored part's values, unless they would go to another web service.
func (r *request) restoreSecrets(s *object.RuleSpec, stored rule, exists bool) error {
	var before object.RuleSpec
	var unopened error
	if exists && stored.spec.Annotations[connectorNote] == s.Annotations[connectorNote] {
		stored, unopened = r.withSecrets(stored)
		if unopened == nil {
			before = stored.spec
			w := before.Actions[0].Webhook
			w.Headers, before.User = headersOf(w), s.User
			if now := s.Actions[0].Webhook; now.End().Location() == w.End().Location() && !object.IsHidden(now.URL) {
				w.URL = now.URL // the tools of EMQX change a path without the headers' values
			}
		}
	}
	if err := s.RestoreSecrets(before); err != nil {
		return cmp.Or(unopened, invalid("%s", strings.TrimPrefix(err.Error(), "actions[0].webhook.")))
	}
	w := s.Actions[0].Webhook
	setHeaders(w, headersOf(w))
	return nil
}

// headersOf is the reverse of setHeaders.
func headersOf(w *object.RuleWebhook) map[string]string {
	headers := map[string]string{}
	for name, value := range w.Headers {
		if secret, ok := strings.CutPrefix(value, "${secret."); ok {
			value = w.Secrets[strings.TrimSuffix(secret, "}")]
		}
		headers[name] = value
	}
	return headers
}

// retries is the only max_retries of an action. It is EMQX's default, which counts only the attempts at one connection: there
// as here, a request waits for a service that is away.
const retries = 2

// partSettings are the fields of both parts.
type partSettings struct {
	Type        string `json:"type"`
	Name        string `json:"name"`
	Description string `json:"description"`
	Enable      bool   `json:"enable"`
}

type connectorSettings struct {
	partSettings
	URL     string            `json:"url"`
	Headers map[string]string `json:"headers"`
	TLS     struct {
		Enable      bool   `json:"enable"` // the URL decides
		Verify      string `json:"verify,omitempty"`
		CA          string `json:"cacertfile,omitempty"`
		Certificate string `json:"certfile,omitempty"`
		Key         string `json:"keyfile,omitempty"`
		ServerName  string `json:"server_name_indication,omitempty"`
	} `json:"ssl"`
}

type actionSettings struct {
	partSettings
	Connector  string `json:"connector"`
	Parameters struct {
		Method  string            `json:"method"`
		Path    string            `json:"path"`
		Headers map[string]string `json:"headers"`
		Body    string            `json:"body"`
		Retries int               `json:"max_retries"`
	} `json:"parameters"`
}

func (p part) show(e rule) any {
	e.spec.HideSecrets()
	w := e.spec.Actions[0].Webhook
	common := partSettings{"http", strings.TrimPrefix(idOf(e), httpPrefix), e.spec.Description, true}
	if p == actions {
		out := actionSettings{partSettings: common, Connector: e.spec.Annotations[connectorNote]}
		with := &out.Parameters
		with.Method, with.Headers, with.Body, with.Retries = strings.ToLower(cmp.Or(w.Method, "post")), headersOf(w), w.Body, retries
		if path := strings.TrimPrefix(w.URL, anyConnector); path != "" {
			with.Path = "/" + path
		}
		return out
	}
	out := connectorSettings{partSettings: common, URL: w.URL, Headers: headersOf(w)}
	t := &out.TLS
	t.Enable, t.CA, t.Certificate, t.Key, t.ServerName = strings.HasPrefix(w.URL, "https:"), w.TLS.CA, w.TLS.Certificate, w.TLS.Key, w.TLS.ServerName
	if w.TLS.Insecure {
		t.Verify = "verify_none"
	}
	return out
}

// parse returns the spec of the rule that keeps the settings of a body.
func (p part) parse(body []byte) (s object.RuleSpec, err error) {
	w := new(object.RuleWebhook)
	s = object.RuleSpec{SQL: "SELECT *", Queue: "(none)", Disabled: true, Actions: []object.RuleAction{{Webhook: w}}} // so it gets no queue of its own
	if p == actions {
		var in actionSettings
		with := &in.Parameters
		with.Retries = retries
		if err = decode("body", body, &in); err == nil && with.Retries != retries {
			err = invalid("max_retries must be %d", retries)
		}
		w.URL, w.Method, w.Body = anyConnector+strings.TrimPrefix(with.Path, "/"), strings.ToUpper(with.Method), with.Body
		s.Annotations = map[string]string{connectorNote: in.Connector}
		setHeaders(w, with.Headers)
		return s, err
	}
	var in connectorSettings
	err = decode("body", body, &in)
	t := &in.TLS
	if w.URL = in.URL; strings.HasPrefix(in.URL, "https:") {
		w.TLS = object.LinkTLS{CA: t.CA, Certificate: t.Certificate, Key: t.Key, ServerName: t.ServerName, Insecure: t.Verify == "verify_none"}
	} else if err == nil && t.Enable {
		err = invalid("ssl needs a url that begins with https://")
	}
	if !slices.Contains([]string{"", "verify_none", "verify_peer"}, t.Verify) {
		err = unsupported("the verify", t.Verify)
	}
	setHeaders(w, in.Headers)
	return s, err
}

// put creates a part, or replaces the one that the path names.
func (p part) put(r *request) (any, error) {
	var body json.RawMessage
	if err := r.decode(management.Administrator, &body); err != nil {
		return nil, err
	}
	in, isNew := partSettings{Enable: true}, len(r.args) == 0
	json.Unmarshal(body, &in) //nolint:errcheck // parse reports it
	r.editing.Lock()
	defer r.editing.Unlock()
	e, err := p.load(r, cmp.Or(cmp.Or(r.args...), in.Type+":"+in.Name))
	stored := e
	switch {
	case !in.Enable:
		return nil, invalid("Turnstone does not support a %s whose enable is false: disable its rules", p)
	case isNew && err == nil:
		return nil, exists(string(p), idOf(e))
	case isNew && e.Name != "":
		err = checkName(string(p), in.Name)
	}
	if err == nil {
		e.spec, err = p.parse(body)
	}
	if err == nil {
		err = r.restoreSecrets(&e.spec, stored, !isNew)
	}
	if err == nil && p == actions {
		_, err = r.webhookOf(idOf(e), e)
	}
	if err != nil {
		return nil, err
	}
	e.spec.User, e.spec.Description = r.caller.User(), in.Description
	changes, err := r.renewCopies(p, e)
	if err == nil {
		err = r.apply(append([]object.Change{e.replace()}, changes...)...)
	}
	if isNew {
		return created(p.show(e)), err
	}
	return p.show(e), err
}

// dependents returns the actions of a connector, or the rules with an action.
func (p part) dependents(all []rule, id string) []rule {
	return slices.DeleteFunc(slices.Clone(all), func(e rule) bool {
		if p == connectors {
			return !actions.isKeptBy(e) || httpPrefix+e.spec.Annotations[connectorNote] != id
		}
		return !slices.ContainsFunc(e.spec.Actions, func(a object.RuleAction) bool { return a.Webhook != nil && a.Name == id })
	})
}

// renewCopies returns the changes of the rules that use a changed part.
func (r *request) renewCopies(p part, changed rule) (changes []object.Change, err error) {
	list, err := r.rules()
	if err != nil {
		return nil, err
	}
	all, renewed := slices.Collect(list), []rule{changed}
	if p == connectors {
		renewed = p.dependents(all, idOf(changed))
	}
	webhooks := make(map[string]*object.RuleWebhook)
	for _, a := range renewed {
		if webhooks[idOf(a)], err = r.webhookOf(idOf(a), changed); err != nil {
			return nil, err
		}
	}
	for _, e := range all {
		uses := false
		for i, a := range e.spec.Actions {
			if w := webhooks[a.Name]; w != nil && a.Webhook != nil {
				e.spec.Actions[i].Webhook, uses = w, true
			}
		}
		if uses && !r.isOfLesserUser(e) {
			changes = append(changes, e.replace())
		}
	}
	return changes, nil
}

func (p part) list(r *request, all iter.Seq[rule]) (any, error) {
	shown := []any{}
	for e := range all {
		if p.isKeptBy(e) {
			shown = append(shown, p.show(e))
		}
	}
	return shown, r.caller.Reserve(int64(len(shown))*itemBytes, "a list")
}

func (p part) get(r *request) (any, error) {
	e, err := p.load(r, r.args[0])
	if err != nil {
		return nil, err
	}
	return p.show(e), nil
}

func (p part) delete(r *request) (any, error) {
	r.editing.Lock()
	defer r.editing.Unlock()
	e, unknown := p.load(r, r.args[0])
	all, err := r.rules()
	if err = cmp.Or(r.caller.Require(management.Administrator), unknown, err); err != nil {
		return nil, err
	}
	if users := p.dependents(slices.Collect(all), r.args[0]); len(users) > 0 {
		return nil, invalid("cannot delete %s %q: %q uses it", p, r.args[0], users[0].Name)
	}
	return nil, r.apply(deletion(e.Key))
}
