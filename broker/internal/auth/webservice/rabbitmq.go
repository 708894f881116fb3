package webservice

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

// A rabbitMQ asks the questions of rabbitmq_auth_backend_http. The memo of a login has the user's tags, as the service has listed them.
// TestRequestsToALoginService in test/conformance/rabbitmq compares the requests with RabbitMQ's.
type rabbitMQ struct {
	*service
	config config.RabbitMQService
}

// Question implements auth.Directory. Services take a missing password for a verified certificate, so an empty one is not sent.
func (r *rabbitMQ) Question(c auth.Credentials) []string {
	if c.User == "" || c.Password == "" || c.Token {
		return nil
	}
	fields := url.Values{"username": {c.User}, "password": {c.Password}}
	if c.ClientID != "" {
		fields.Set("vhost", c.VirtualHost)
		fields.Set("client_id", c.ClientID)
	} else if c.PathHost != "" {
		fields.Set("vhost", c.PathHost)
	}
	return formQuestion(r.config.Method, r.config.UserURL, fields)
}

// Authenticate implements auth.Authenticator. The dialect has one word for a wrong password and for an unknown user, and RabbitMQ asks its
// next back end after it.
func (r *rabbitMQ) Authenticate(ctx context.Context, c auth.Credentials) (auth.Claims, error) {
	allowed, tags, err := r.decide(ctx, r.Question(c))
	switch {
	case err != nil:
		return auth.Claims{}, err
	case !allowed:
		return auth.Claims{}, auth.UnknownUser("the service answers deny")
	}
	return auth.Claims{
		User: c.User, Tags: tags, Attribute: func(string) []string { return tags },
		Delegated: r.config.ResourceURL != "", Memo: strings.Join(tags, " "),
	}, nil
}

var errNoDecision = errors.New("the service answers neither allow nor deny")

// decide returns whether the service allows something, and the words behind "allow".
func (r *rabbitMQ) decide(ctx context.Context, question []string) (allowed bool, words []string, err error) {
	answer, err := r.ask(ctx, question)
	if err != nil {
		return false, nil, err
	}
	switch words = strings.Fields(strings.ToLower(string(answer.body))); {
	case answer.status != http.StatusOK && answer.status != http.StatusCreated:
		return false, nil, answer.wrongStatus()
	case len(words) == 0 || words[0] != "allow" && words[0] != "deny":
		return false, nil, errNoDecision
	}
	return words[0] == "allow", words[1:], nil
}

// Questions implements auth.Authorizer.
func (r *rabbitMQ) Questions(c auth.Check) (questions [][]string, ok bool) {
	if r.config.ResourceURL == "" { // the configuration has changed since the login
		return nil, false
	}
	switch c.Action {
	case auth.ActionSee, auth.ActionForward: // RabbitMQ has no such rights
		return nil, true
	case auth.ActionConnect:
		return [][]string{r.about(c, r.config.VirtualHostURL, "client_id", url.Values{"ip": {addressText(c.Client.Address)}})}, true
	case auth.ActionPublish:
		return [][]string{r.aboutTopic(c, auth.ActionWrite)}, true
	case auth.ActionSubscribe:
		return append(r.aboutSessionQueue(c), r.aboutTopic(c, auth.ActionRead)), true
	}
	return [][]string{r.aboutResource(c, c.Resource, c.Name, c.Action)}, true
}

// aboutSessionQueue returns the questions about the queue that RabbitMQ would declare for an MQTT client's subscription. Services rely on
// them to tie client ids to users.
func (r *rabbitMQ) aboutSessionQueue(c auth.Check) (questions [][]string) {
	if c.Client.ID == "" {
		return nil
	}
	qos := 0
	if c.Modes == auth.ModeOf(1, false) || c.Modes == auth.ModeOf(2, false) {
		qos = 1
	}
	name := fmt.Sprintf("mqtt-subscription-%sqos%d", c.Client.ID, qos)
	for _, permission := range []auth.Action{auth.ActionConfigure, auth.ActionWrite, auth.ActionRead} {
		questions = append(questions, r.aboutResource(c, auth.OnQueue, name, permission))
	}
	return questions
}

func (r *rabbitMQ) aboutResource(c auth.Check, kind auth.Resource, name string, permission auth.Action) []string {
	return r.about(c, r.config.ResourceURL, "client_id", url.Values{"resource": {string(kind)}, "name": {name}, "permission": {string(permission)}})
}

func (r *rabbitMQ) aboutTopic(c auth.Check, permission auth.Action) []string {
	return r.about(c, r.config.TopicURL, "variable_map.client_id", url.Values{
		"resource": {"topic"}, "name": {c.Name}, "permission": {string(permission)}, "routing_key": {c.Key},
		"variable_map.username": {c.Client.User}, "variable_map.vhost": {c.VirtualHost},
	})
}

// about adds the fields that every question about a right has.
func (r *rabbitMQ) about(c auth.Check, location, clientIDField string, fields url.Values) []string {
	fields.Set("username", c.Client.User)
	fields.Set("vhost", c.VirtualHost)
	fields.Set("tags", c.Client.Memo)
	if c.Client.ID != "" {
		fields.Set(clientIDField, c.Client.ID)
	}
	return formQuestion(r.config.Method, location, fields)
}

// Authorize implements auth.Authorizer.
func (r *rabbitMQ) Authorize(ctx context.Context, question []string) error {
	switch allowed, words, err := r.decide(ctx, question); {
	case err != nil:
		return r.warn(ctx, err)
	case !allowed:
		return auth.Refusal("the service answers deny")
	case len(words) > 0:
		return r.warn(ctx, errNoDecision)
	}
	return nil
}
