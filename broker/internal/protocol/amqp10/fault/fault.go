// Package fault has the errors that the AMQP 1.0 endpoint sends to its peers: a condition, a text, and the scope that the
// error ends. It converts the errors of the codec, the hub and the permissions to them.
package fault

import (
	"errors"
	"fmt"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
)

// Error ends a link, a session or the connection, and is sent to the peer. The function that handles a frame of a link
// knows the link.
type Error struct {
	Scope     frame.Scope
	Condition frame.Condition
	Text      string // fit for a peer
	OverRate  bool   // the client sent more than it may
}

func (e *Error) Error() string { return string(e.Condition) + ": " + e.Text }

// maxDescription is how many bytes of a description fit into the smallest frame, beside a performative and a condition.
const maxDescription = frame.MinMax - 160

// Wire returns the error as a performative carries it, with as much of its text as fits into the smallest frame. It has an empty
// info, since Microsoft's SDK for Python fails on an error without one.
func (e *Error) Wire() *frame.Error {
	text := mapping.Text(e.Text)
	return &frame.Error{Condition: e.Condition, Description: strings.ToValidUTF8(text[:min(len(text), maxDescription)], ""), Info: frame.Map{}}
}

func errorf(s frame.Scope, c frame.Condition, format string, args ...any) *Error {
	return &Error{Scope: s, Condition: c, Text: fmt.Sprintf(format, args...)}
}

// Connection returns an error that ends a connection.
func Connection(c frame.Condition, format string, args ...any) *Error {
	return errorf(frame.ScopeConnection, c, format, args...)
}

// Session returns an error that ends a session.
func Session(c frame.Condition, format string, args ...any) *Error {
	return errorf(frame.ScopeSession, c, format, args...)
}

// Link returns an error that ends a link.
func Link(c frame.Condition, format string, args ...any) *Error {
	return errorf(frame.ScopeLink, c, format, args...)
}

// From converts any error to one for the peer. Errors of this package and of the codec know their scope; others end the
// link, except those that end the connection.
func From(err error) *Error {
	var e *Error
	var f *frame.Fault
	var d *auth.Denied
	var h *errcode.Error
	switch {
	case errors.As(err, &e):
		return e
	case errors.As(err, &f):
		return &Error{Scope: f.Scope, Condition: f.Condition, Text: f.Text}
	case errors.As(err, &d):
		return Link(frame.UnauthorizedAccess, "%v", d)
	case errors.Is(err, hub.ErrClaimLost):
		return Connection(frame.ConnectionForced, "%v", err)
	case errors.As(err, &h) && h.Code == errcode.Excess:
		return &Error{Scope: frame.ScopeConnection, Condition: frame.ConnectionForced, Text: h.Text, OverRate: true}
	case errors.As(err, &h):
		return Link(condition(h.Code), "%s", h.Text)
	case errors.Is(err, errcode.ErrClosed):
		return Connection(frame.ConnectionForced, "broker is stopping")
	}
	return Link(frame.InternalError, "%v", err)
}

func condition(c errcode.Code) frame.Condition {
	switch c {
	case errcode.NotFound:
		return frame.NotFound
	case errcode.Refused:
		return frame.UnauthorizedAccess
	case errcode.Locked:
		return frame.ResourceLocked
	case errcode.Precondition:
		return frame.PreconditionFailed
	case errcode.Invalid, errcode.BadTopic:
		return frame.NotAllowed
	case errcode.TooMany, errcode.TooFast, errcode.Unavailable:
		return frame.ResourceLimitExceeded
	}
	return frame.InternalError
}
