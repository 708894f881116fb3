package rabbitapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

// A request is an HTTP request with its caller and its response.
type request struct {
	*http.Request
	w      http.ResponseWriter
	caller *management.Caller
	path   map[string]string // the values of the names in the route's path
	query  url.Values
}

// flag reports whether a parameter is "true".
func (r *request) flag(name string) bool { return r.query.Get(name) == "true" }

// scope returns the query for the objects that the path names.
func (r *request) scope() management.Query {
	return management.Query{
		VirtualHost: r.path["vhost"], User: r.path["user"], Queue: r.path["queue"], Source: r.path["source"], Exchange: r.path["exchange"],
	}
}

// administrator returns an error unless the caller has that tag.
func (r *request) administrator() error { return r.caller.Require(management.Administrator) }

// may returns an error unless the caller has a right for a name in the path's virtual host.
func (a *API) may(r *request, right auth.Action, on auth.Resource, name string) error {
	return a.service.May(r.caller, r.path["vhost"], right, on, name)
}

// decode is decodeUpTo for the body of one object.
func (r *request) decode(denied error, into any) error {
	return r.decodeUpTo(httpapi.ObjectBody, denied, into)
}

// decodeUpTo reads a body as RabbitMQ does: the media type and unknown fields are ignored, and no body is an empty object.
// Denied is the result of checking the caller's permission: if it is an error, the body stays unread.
func (r *request) decodeUpTo(limit httpapi.BodyLimit, denied error, into any) error {
	if denied != nil {
		return denied
	}
	body, err := limit.ReadJSON(r.Request)
	if err != nil {
		return err
	}
	if len(body) > 0 {
		err = json.Unmarshal(body, into)
	}
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && mismatch.Field != "" {
		return badRequest("%s cannot be a JSON %s", mismatch.Field, mismatch.Value)
	}
	if err != nil && !(json.Valid(body) && bytes.HasPrefix(bytes.TrimSpace(body), []byte("{"))) {
		return refusal("not_json", "the body must be a JSON object: %v", err)
	}
	if err != nil {
		return badRequest("body: %v", err)
	}
	return nil
}

// reply responds with a value, or with the columns of it that the request names.
func (r *request) reply(value any) error {
	return writeJSON(r.w, http.StatusOK, columnsOf(r.query.Get("columns")).project(value))
}

// done responds with 204, unless the change failed.
func (r *request) done(err error) error { return r.stored(false, err) }

// stored responds with 201 for a new object and with 204 for one that existed, unless the change failed.
func (r *request) stored(created bool, err error) error {
	switch {
	case err != nil:
		return err
	case created:
		r.w.WriteHeader(http.StatusCreated)
	default:
		r.w.WriteHeader(http.StatusNoContent)
	}
	return nil
}

func writeJSON(w http.ResponseWriter, code int, value any) error {
	body, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("encode response: %w", err)
	}
	httpapi.SetJSON(w)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(code)
	w.Write(body) //nolint:errcheck // the peer is gone: no one can get the error
	return nil
}

// A boolean is a bool that may be in quotes, as rabbitmqadmin sends it.
type boolean bool

func (b *boolean) UnmarshalJSON(data []byte) error {
	switch strings.Trim(string(data), `"`) {
	case "true":
		*b = true
	case "false", "null":
		*b = false
	default:
		return fmt.Errorf("%.40s is neither true nor false", data)
	}
	return nil
}

// An integer is a whole number that may be in quotes, as rabbitmqadmin sends it.
type integer int

func (n *integer) UnmarshalJSON(data []byte) error {
	if string(data) == "null" {
		return nil
	}
	value, err := strconv.Atoi(strings.Trim(string(data), `"`))
	if err != nil {
		return fmt.Errorf("%.40s is not a whole number", data)
	}
	*n = integer(value)
	return nil
}

// fields are a JSON object in a response.
type fields map[string]any

// fieldsOf returns arguments as an object that is never null.
func fieldsOf(arguments map[string]any) fields {
	if arguments == nil {
		return fields{}
	}
	return arguments
}

// null is the value of an optional field that is not omitted.
var null any = (*string)(nil)

// orNil returns a text as the value of a field, which has none for an empty one.
func orNil(text string) any {
	if text == "" {
		return nil
	}
	return text
}

// noRates are the rates between two objects. RabbitMQ has none either in its rates_mode "basic".
var noRates = []fields{}

// details accompany a figure, as its field with the suffix "_details".
type details struct {
	Rate float64 `json:"rate"` // growth in a second
}
