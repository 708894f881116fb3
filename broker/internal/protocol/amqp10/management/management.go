// Package management is the AMQP 1.0 node /management, which takes requests about queues, exchanges and bindings like that
// of RabbitMQ 4, whose client libraries declare through it. Requests and answers are messages:
//
//	request   message-id, to: a path, subject: a verb of HTTP, reply-to: $me; the body is a value
//	answer    correlation-id: the request's message-id, subject: a status of HTTP; the body is a value
package management

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/section"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// replyToMe is the reply-to of requests: the other link of the pair.
const replyToMe = "$me"

// A Node performs the requests of one connection, with the permissions of its user.
type Node struct {
	Hub    *hub.Hub
	Host   *hub.VirtualHost
	Access *auth.Access
	Origin uint64 // the connection
	Broker string // the name by which clients know this broker
	// RenewToken is endpoint.Conn.RenewToken.
	RenewToken func(token string) error
	// OnError gets the error of a request that is answered with one. It may be nil.
	OnError func(error)
}

// Answer performs a request and returns the answer, also for one that failed. An error means that it cannot be answered.
func (mn Node) Answer(m *frame.Message) (*message.Message, error) {
	switch {
	case string(m.Properties.ReplyTo) != replyToMe:
		return nil, fault.Link(frame.InvalidField, "reply-to of a request is %q, not %s", m.Properties.ReplyTo, replyToMe)
	case m.Properties.MessageID.IsNull():
		return nil, fault.Link(frame.InvalidField, "request has no message-id")
	}
	r := mn.perform(string(m.Properties.Subject), string(m.Properties.To), m.Sections.Body.Value())
	if r.err != nil && mn.OnError != nil {
		mn.OnError(r.err)
	}
	return r.message(m.Properties.MessageID), nil
}

// reply is an answer: a status, and a value that is still encoded.
type reply struct {
	status int
	body   []byte
	err    error // of a refusal
}

func (r reply) message(request frame.Value) *message.Message {
	p := frame.Properties{CorrelationID: request, Subject: strconv.AppendInt(nil, int64(r.status), 10)}
	version := frame.AppendString(frame.AppendString(nil, "http:response"), "1.1")
	properties := frame.AppendMapSection(p.Append(nil), frame.CodeApplicationProperties, version)
	if r.body == nil {
		r.body = frame.AppendNull(nil)
	}
	body := append(frame.AppendDescriptor(nil, frame.CodeValue), r.body...)
	return &message.Message{Encoding: message.AMQP10, Priority: frame.DefaultPriority, Properties: properties, Payload: body, Owned: true}
}

// refusal returns the answer for an error, with its text.
func refusal(err error) reply {
	e := fault.From(err)
	status := http.StatusInternalServerError
	switch e.Condition {
	case frame.NotFound:
		status = http.StatusNotFound
	case frame.UnauthorizedAccess:
		status = http.StatusForbidden
	case frame.PreconditionFailed:
		status = http.StatusConflict
	case frame.InvalidField, frame.NotAllowed, frame.ResourceLocked, frame.NotImplemented:
		status = http.StatusBadRequest
	}
	return reply{status: status, body: frame.AppendString(nil, mapping.Text(e.Text)), err: err}
}

// done returns the answer to a request that has no result.
func done(err error) reply {
	if err != nil {
		return refusal(err)
	}
	return reply{status: http.StatusNoContent}
}

func badRequest(format string, args ...any) reply {
	return reply{status: http.StatusBadRequest, body: frame.AppendString(nil, mapping.Text(fmt.Sprintf(format, args...)))}
}

// perform does one request.
func (mn Node) perform(verb, target string, body frame.Value) reply {
	path, query, _ := strings.Cut(target, "?")
	if !strings.HasPrefix(path, "/") {
		return badRequest("path %q does not begin with a slash", path)
	}
	parts := strings.Split(path[1:], "/")
	for i, p := range parts {
		decoded, err := url.PathUnescape(p)
		if err != nil {
			return badRequest("path %q: %v", path, err)
		}
		parts[i] = decoded
	}
	fields, isMap := body.Map()
	switch parts[0] {
	case "queues":
		return mn.performQueue(verb, parts[1:], fields)
	case "exchanges":
		if len(parts) != 2 || parts[1] == "" {
			return badRequest("path %q names no exchange", path)
		}
		return mn.performExchange(verb, parts[1], fields)
	case "auth":
		if verb == "PUT" && len(parts) == 2 && parts[1] == "tokens" {
			token, _ := body.Bytes()
			return mn.renewToken(string(token))
		}
	case "bindings":
		switch {
		case verb == "POST" && len(parts) == 1 && isMap:
			return mn.bind(fields)
		case verb == "GET" && len(parts) == 1:
			return mn.bindings(query)
		case verb == "DELETE" && len(parts) == 2:
			return mn.unbind(path[len("/bindings/"):])
		}
	}
	return badRequest("%s %s is not supported", verb, path)
}

func (mn Node) renewToken(token string) reply {
	err := mn.RenewToken(token)
	if errors.Is(err, auth.ErrCredentials) {
		return reply{status: http.StatusForbidden, body: frame.AppendString(nil, mapping.Text(err.Error()))}
	}
	return done(err)
}

// flag is a boolean of a request; otherwise is its value when the request lacks it.
func flag(fields frame.Map, name string, otherwise bool) bool {
	v, _ := fields.Lookup(name)
	if b, ok := v.Bool(); ok {
		return b
	}
	return otherwise
}

func text(fields frame.Map, name string) string {
	v, _ := fields.Lookup(name)
	b, _ := v.Bytes()
	return string(b)
}

// arguments returns those of a request, as declarations of every protocol have them.
func arguments(fields frame.Map) object.Arguments {
	v, _ := fields.Lookup("arguments")
	m, _ := v.Map()
	return section.Arguments(m)
}

func appendArguments(m frame.Map, a object.Arguments) frame.Map {
	return frame.AppendMap(frame.AppendString(m, "arguments"), mapping.MapOf(a))
}
