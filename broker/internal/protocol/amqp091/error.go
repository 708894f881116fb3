package amqp091

import (
	"cmp"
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
	if e, ok := errors.AsType[*Error](err); ok {
		return &Error{Code: e.Code, Text: e.Text, Method: cmp.Or(e.Method, id), rate: e.rate}
	}
	if e, ok := errors.AsType[*frame.Error](err); ok {
		return &Error{Code: e.Code, Text: e.Text, Method: id}
	}
	if e, ok := errors.AsType[*auth.Denied](err); ok {
		return &Error{Code: frame.AccessRefused, Text: deniedText(e), Method: id}
	}
	if e, ok := errors.AsType[*errcode.Error](err); ok {
		return &Error{Code: replyCode(e.Code), Text: e.Text, Method: id, rate: e.Code == errcode.Excess}
	}
	if errors.Is(err, errcode.ErrClosed) {
		return &Error{Code: frame.ConnectionForced, Text: "broker is stopping", Method: id}
	}
	return &Error{Code: frame.InternalError, Text: err.Error(), Method: id}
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
