package servicebus

import (
	"bytes"
	"cmp"
	"net/http"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
)

// A Request is a message to $cbs or to a management node. It owns its bytes.
type Request struct {
	ReplyTo    string
	id         frame.Value
	properties fields
	body       frame.Value
}

// ParseRequest reads a message that was scanned before.
func ParseRequest(payload []byte) *Request {
	var m frame.Message
	m.Scan(bytes.Clone(payload), unlimited) //nolint:errcheck // the caller has checked it
	r := &Request{ReplyTo: string(m.Properties.ReplyTo), id: m.Properties.MessageID, properties: fields(m.Sections.ApplicationProperties.Map())}
	if m.BodyType == frame.CodeValue {
		r.body = m.Sections.Body.Value()
	}
	return r
}

func (r *Request) operation() string {
	name, _ := r.properties.text("operation")
	return name
}

// Token returns the token and the audience of a request to $cbs.
func (r *Request) Token() (token, audience string, err error) {
	text, isText := r.body.Bytes()
	if audience, _ = r.properties.text("name"); r.operation() != "put-token" || !isText {
		return "", "", invalid("A request to %s must have the operation put-token, and the token as its body.", TokenAddress)
	}
	return string(text), audience, nil
}

// A Response answers a request.
type Response struct {
	status int32     // zero is 200
	body   frame.Map // nil for none
	err    *fault.Error
}

// Accepted is the response to a token.
var Accepted = Response{status: http.StatusAccepted}

var noContent = Response{status: http.StatusNoContent}

// Failure returns the response with an error.
func Failure(err error) Response {
	e := Fault(err)
	return Response{status: cmp.Or(statuses[e.Condition], http.StatusInternalServerError), err: e}
}

// Err returns the error of a failure; nil for another response.
func (r Response) Err() error {
	if r.err == nil {
		return nil
	}
	return r.err
}

// Answer returns the encoded message with the response to a request. Each property has both its spellings, since the SDKs differ.
func (r *Request) Answer(with Response) []byte {
	status := cmp.Or(with.status, http.StatusOK)
	description := http.StatusText(int(status))
	var properties frame.Map
	if with.err != nil {
		description = with.err.Wire().Description
		for _, name := range [...]string{"errorCondition", "error-condition"} {
			properties = frame.AppendSymbol(key(properties, name), string(with.err.Condition))
		}
	}
	for _, names := range [...][2]string{{"statusCode", "statusDescription"}, {"status-code", "status-description"}} {
		properties = frame.AppendString(key(frame.AppendInt(key(properties, names[0]), status), names[1]), description)
	}
	encoded := (&frame.Properties{CorrelationID: r.id}).Append(make([]byte, 0, len(with.body)+len(properties)+128))
	encoded = frame.AppendDescriptor(frame.AppendMapSection(encoded, frame.CodeApplicationProperties, properties), frame.CodeValue)
	if with.body == nil {
		return frame.AppendNull(encoded)
	}
	return frame.AppendMap(encoded, with.body)
}
