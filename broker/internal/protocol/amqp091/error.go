package amqp091

import (
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Error closes a channel or a connection, depending on its code (frame.ReplyCode.Hard): a hard code always closes the
// connection, others close it too where there is no channel to close.
type Error struct {
	Code frame.ReplyCode
	Text string
	// Method is the one that caused it; zero if that was not a method.
	Method frame.ID
	rate   bool // the client sent more than it may
}

func (e *Error) Error() string { return e.Code.String() + " - " + e.Text }

func errorf(c frame.ReplyCode, format string, args ...any) *Error {
	return &Error{Code: c, Text: fmt.Sprintf(format, args...)}
}

// replyText returns the text of the close method.
func (e *Error) replyText() string { return frame.Shorten(e.Error()) }

// toError converts any error that a frame caused to one for the peer. Errors of this package and of the codec are so
// already; the hub's have a code.
func toError(err error, id frame.ID) *Error {
	var e *Error
	var f *frame.Error
	var d *auth.Denied
	var h *errcode.Error
	switch {
	case errors.As(err, &e):
		e = &Error{Code: e.Code, Text: e.Text, Method: e.Method, rate: e.rate}
	case errors.As(err, &f):
		e = &Error{Code: f.Code, Text: f.Text}
	case errors.As(err, &d):
		e = &Error{Code: frame.AccessRefused, Text: deniedText(d)}
	case errors.As(err, &h):
		e = &Error{Code: replyCode(h.Code), Text: h.Text, rate: h.Code == errcode.Excess}
	case errors.Is(err, errcode.ErrClosed):
		e = &Error{Code: frame.ConnectionForced, Text: "broker is stopping"}
	default:
		e = &Error{Code: frame.InternalError, Text: err.Error()}
	}
	if e.Method == 0 {
		e.Method = id
	}
	return e
}

func replyCode(c errcode.Code) frame.ReplyCode {
	switch c {
	case errcode.NotFound:
		return frame.NotFound
	case errcode.Refused:
		return frame.AccessRefused
	case errcode.Locked:
		return frame.ResourceLocked
	case errcode.Precondition, errcode.Invalid, errcode.BadTopic, errcode.TooMany:
		return frame.PreconditionFailed
	case errcode.Unavailable:
		return frame.ResourceError
	case errcode.TooFast, errcode.Excess:
		return frame.ConnectionForced
	}
	return frame.InternalError
}

// deniedText is RabbitMQ's sentence for a missing permission where there is one.
func deniedText(d *auth.Denied) string {
	verbs := map[string]string{"configure": "configure", "write to": "write", "read from": "read"}
	verb, ok := verbs[d.Verb]
	if !ok || d.Why != "" {
		return d.Error()
	}
	return fmt.Sprintf("%s access to '%s' in vhost '%s' refused for user '%s'", verb, d.Resource, d.VirtualHost, d.User)
}

// notImplemented returns the error for a feature of the specification that this broker does not have.
func notImplemented(format string, args ...any) *Error {
	return errorf(frame.NotImplemented, format, args...)
}
