package deviceapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Marshal returns the JSON of plain data, without the escapes for HTML that small parsers do not know.
func Marshal(v any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic(fmt.Sprintf("%T is not plain data: %v", v, err))
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}

// DecodeStrictly decodes JSON, and refuses a field that the value lacks: it would silently do nothing.
func DecodeStrictly(text []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	err := d.Decode(into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("%s cannot be of the type %s", cmp.Or(wrong.Field, "the text"), wrong.Value)
	}
	if err == nil {
		return nil
	}
	if field, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok {
		return fmt.Errorf("the field %.200s is not supported", field)
	}
	return err
}

// Decode reads the body of a request with DecodeStrictly.
func (r *Request) Decode(into any) error {
	if err := DecodeStrictly(r.Content, into); err != nil {
		return errcode.Errorf(errcode.Invalid, "cannot use the request: %v", err)
	}
	return nil
}

// WithBody returns an operation that decodes the body of a call for a function.
func WithBody[C interface{ Decode(into any) error }, T any](serve func(C, T) (any, error)) func(C) (any, error) {
	return func(c C) (any, error) {
		var in T
		if err := c.Decode(&in); err != nil {
			return nil, err
		}
		return serve(c, in)
	}
}

// IsUndecided reports whether an error says nothing about a request, which may even have taken effect. A request over MQTT then gets neither a
// response nor an acknowledgement, so that its client sends it again.
func IsUndecided(err error) bool {
	return err != nil && StatusOf(err) >= http.StatusInternalServerError
}
