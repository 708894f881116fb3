package webservice

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/token"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An emqx asks the questions of EMQX's HTTP authentication and authorization. Its service knows only the topics of MQTT.
type emqx struct {
	*service
	config config.EMQXService
	naming string   // the placeholder with the user's name
	hosts  []string // in which the service's answers apply
	byMode bool     // the questions about topics have the mode
}

// superuser is the memo of a login that may use every topic.
const superuser = "superuser"

func newEMQX(s *service, c config.LoginSource) *emqx {
	e := &emqx{service: s, config: *c.HTTP.EMQX, naming: c.HTTP.EMQX.UserPlaceholder(), hosts: c.VirtualHosts, byMode: c.HTTP.AsksAboutQoSOrRetain()}
	if len(e.hosts) == 0 {
		e.hosts = []string{object.DefaultVirtualHost}
	}
	return e
}

// placeholdersOf returns the values of the placeholders that every request has.
func placeholdersOf(c *auth.Client) map[string]string {
	return map[string]string{"username": c.User, "clientid": c.ID, "peerhost": addressText(c.Address), "cert_subject": c.Subject, "cert_common_name": c.CommonName}
}

// Question implements auth.Directory.
func (e *emqx) Question(c auth.Credentials) []string {
	values := placeholdersOf(auth.ClientOf(c))
	if values["password"] = c.Password; c.Token || values[e.naming] == "" {
		return nil
	}
	return render(&e.config.Authentication, values)
}

// render returns the question for a request; nil if the request cannot carry some value unchanged.
func render(r *config.EMQXRequest, values map[string]string) []string {
	fill := func(template string, escape func(string) string) string {
		return config.EMQXPlaceholder.ReplaceAllStringFunc(template, func(found string) string { return escape(values[strings.Trim(found, "${}")]) })
	}
	path, query, hasQuery := strings.Cut(r.URL, "?")
	if leavesPath(path, values) {
		return nil
	}
	location := fill(path, url.PathEscape)
	if hasQuery {
		location += "?" + fill(query, url.QueryEscape)
	}
	body, fields := make(map[string]string, len(r.Body)), make(url.Values, len(r.Body))
	for name, template := range r.Body {
		body[name] = fill(template, func(value string) string { return value })
		fields.Set(name, body[name])
	}
	if r.Form || r.Method == "get" {
		return formQuestion(r.Method, location, fields)
	}
	text, err := json.Marshal(body)
	if err != nil || slices.ContainsFunc(slices.Collect(maps.Values(body)), func(value string) bool { return !utf8.ValidString(value) }) {
		return nil
	}
	return postQuestion(location, jsonType, string(text))
}

// leavesPath reports whether a value in a path could lead to another resource of the server, which may decode it and then resolve its dots.
func leavesPath(path string, values map[string]string) bool {
	return slices.ContainsFunc(config.EMQXPlaceholder.FindAllStringSubmatch(path, -1), func(found []string) bool {
		value := "/" + values[found[1]] + "/"
		return value == "//" || strings.Contains(value, "/./") || strings.Contains(value, "/../")
	})
}

// Authenticate implements auth.Authenticator.
func (e *emqx) Authenticate(ctx context.Context, c auth.Credentials) (auth.Claims, error) {
	fields, err := e.decide(ctx, e.Question(c))
	if err != nil {
		return auth.Claims{}, err
	}
	claims := auth.Claims{User: placeholdersOf(auth.ClientOf(c))[e.naming], Attribute: token.Attributes(fields), Delegated: e.config.Authorization != nil}
	if claims.Expires, err = expiryOf(fields["expire_at"]); err != nil {
		return auth.Claims{}, err
	}
	switch fields["is_superuser"] {
	case true, "true", "1", json.Number("1"):
		claims.Delegated, claims.Memo = true, superuser
		return claims, nil
	}
	if claims.Topics, err = token.ReadACL(fields["acl"]); err != nil {
		return auth.Claims{}, auth.Refusal("the acl in the service's answer: %v", err)
	}
	return claims, nil
}

// maxExpiry is the last second of the year 9999. A time in milliseconds is beyond it.
const maxExpiry = 253_402_300_799

func expiryOf(value any) (time.Time, error) {
	if value == nil {
		return time.Time{}, nil
	}
	number, _ := value.(json.Number)
	seconds, err := number.Float64()
	if err != nil || seconds < 0 || seconds > maxExpiry {
		return time.Time{}, auth.Refusal("expire_at in the service's answer is no number of seconds since 1970")
	}
	return time.Unix(int64(seconds), 0), nil
}

// misdirected are statuses that are likely to be about the broker's own key or URL. A refused topic ends stored subscriptions, so these
// are failures there.
var misdirected = []int{http.StatusUnauthorized, http.StatusNotFound, http.StatusMethodNotAllowed}

// decide returns the fields of an answer that allows something. "Ignore" is auth.UnknownUser, and so is a status from 400 on that is not
// among the failures.
func (e *emqx) decide(ctx context.Context, question []string, failures ...int) (map[string]any, error) {
	answer, err := e.ask(ctx, question)
	switch {
	case err != nil:
		return nil, err
	case answer.status == http.StatusNoContent:
		return map[string]any{}, nil
	case answer.status >= http.StatusBadRequest && !slices.Contains(failures, answer.status):
		return nil, auth.UnknownUser("%v", answer.wrongStatus())
	case answer.status != http.StatusOK:
		return nil, answer.wrongStatus()
	}
	switch fields := answer.fields(); fields["result"] {
	case "allow":
		return fields, nil
	case "deny":
		return nil, auth.Refusal("the service answers deny")
	case "ignore":
		return nil, auth.UnknownUser("the service answers ignore")
	}
	return nil, errors.New("the service's answer is no JSON object whose result is allow, deny or ignore")
}

// fields decodes a form or a JSON object. It returns nil for anything else.
func (r response) fields() (fields map[string]any) {
	if !strings.HasPrefix(r.contentType, formType) {
		d := json.NewDecoder(bytes.NewReader(r.body))
		if d.UseNumber(); d.Decode(&fields) != nil || d.More() {
			return nil
		}
		return fields
	}
	form, err := url.ParseQuery(strings.TrimSpace(string(r.body)))
	if err != nil {
		return nil
	}
	fields = make(map[string]any, len(form))
	for name := range form {
		fields[name] = form.Get(name)
	}
	return fields
}

// legacyAccess has the values of ${access}.
var legacyAccess = map[auth.Action]string{auth.ActionSubscribe: "1", auth.ActionPublish: "2"}

// Questions implements auth.Authorizer.
func (e *emqx) Questions(c auth.Check) (questions [][]string, ok bool) {
	access, onTopic := legacyAccess[c.Action]
	switch {
	case !slices.Contains(e.hosts, c.VirtualHost):
		return nil, false
	case !onTopic:
		return nil, c.Action == auth.ActionConnect || c.OfMQTT && (c.Action == auth.ActionWrite || c.Action == auth.ActionRead || c.Action == auth.ActionSee)
	case !c.OfMQTT:
		return nil, false
	case c.Client.Memo == superuser:
		return nil, true
	case e.config.Authorization == nil: // the configuration has changed since the login
		return nil, false
	}
	values := placeholdersOf(c.Client)
	values["topic"], values["action"], values["access"] = c.Topic, string(c.Action), access
	for qos, retain := range c.Modes.All() {
		values["qos"], values["retain"] = strconv.Itoa(int(qos)), strconv.FormatBool(retain && c.Action == auth.ActionPublish)
		question := render(e.config.Authorization, values)
		if question == nil {
			return nil, false
		}
		if !slices.ContainsFunc(questions, func(q []string) bool { return slices.Equal(q, question) }) {
			questions = append(questions, question)
		}
		if !e.byMode {
			break
		}
	}
	return questions, true
}

// Authorize implements auth.Authorizer. No source follows, so "ignore" refuses.
func (e *emqx) Authorize(ctx context.Context, question []string) error {
	_, err := e.decide(ctx, question, misdirected...)
	if err != nil && !errors.Is(err, auth.ErrCredentials) && !errors.Is(err, auth.ErrNextSource) {
		return e.warn(ctx, err)
	}
	return err
}
