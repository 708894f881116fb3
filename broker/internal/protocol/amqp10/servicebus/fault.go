package servicebus

import (
	"context"
	"errors"
	"net/http"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
)

// The conditions of the dialect.
const (
	messageLockLost       frame.Condition = "com.microsoft:message-lock-lost"
	sessionLockLost       frame.Condition = "com.microsoft:session-lock-lost"
	sessionCannotBeLocked frame.Condition = "com.microsoft:session-cannot-be-locked"
	messageNotFound       frame.Condition = "com.microsoft:message-not-found"
	argumentError         frame.Condition = "com.microsoft:argument-error"
	argumentOutOfRange    frame.Condition = "com.microsoft:argument-out-of-range"
	entityDisabled        frame.Condition = "com.microsoft:entity-disabled"
	entityExists          frame.Condition = "com.microsoft:entity-already-exists"
	timeout               frame.Condition = "com.microsoft:timeout"
	serverBusy            frame.Condition = "com.microsoft:server-busy"
)

// statuses has the status of a response for each condition; others have 500.
var statuses = map[frame.Condition]int32{
	messageLockLost: http.StatusGone, sessionLockLost: http.StatusGone, sessionCannotBeLocked: http.StatusGone,
	frame.NotFound: http.StatusNotFound, messageNotFound: http.StatusNotFound,
	argumentError: http.StatusBadRequest, argumentOutOfRange: http.StatusBadRequest, entityDisabled: http.StatusBadRequest,
	frame.NotAllowed: http.StatusBadRequest, frame.DecodeError: http.StatusBadRequest, frame.InvalidField: http.StatusBadRequest,
	frame.UnauthorizedAccess: http.StatusUnauthorized, frame.NotImplemented: http.StatusNotImplemented,
	frame.ResourceLimitExceeded: http.StatusForbidden, frame.MessageSizeExceeded: http.StatusForbidden,
	timeout: http.StatusRequestTimeout, entityExists: http.StatusConflict,
	serverBusy: http.StatusServiceUnavailable, frame.ConnectionForced: http.StatusServiceUnavailable,
}

// Errors whose texts applications know from Azure.
var (
	// ErrMessageLockLost refuses a settlement or a renewal.
	ErrMessageLockLost = fault.Link(messageLockLost, "The lock supplied is invalid. Either the lock expired, or the message has already been removed from the queue.")
	// ErrSessionLockLost ends the link of a session.
	ErrSessionLockLost = fault.Link(sessionLockLost, "The session lock has expired on the MessageSession. Accept a new MessageSession.")
	// ErrNoSession refuses a link that has waited in vain for the next session.
	ErrNoSession = fault.Link(timeout, "No unlocked session with messages became available in time.")
)

// Fault is fault.From with the conditions on which the SDKs decide whether they try again.
func Fault(err error) *fault.Error {
	e, code := fault.From(err), errcode.CodeOf(err)
	switch {
	case e.Scope != frame.ScopeLink, errors.As(err, new(hub.FullError)):
		return e
	case errors.Is(err, namespace.ErrExists):
		return fault.Link(entityExists, "%s", e.Text)
	case code == errcode.Unavailable, code == errcode.TooFast:
		return fault.Link(serverBusy, "%s", e.Text)
	case code == errcode.Invalid, code == errcode.Precondition:
		return fault.Link(argumentError, "%s", e.Text)
	}
	return e
}

// SessionFault is Fault for the errors of requests about a session.
func SessionFault(err error) *fault.Error {
	switch errcode.CodeOf(err) {
	case errcode.Precondition:
		return ErrSessionLockLost
	case errcode.Locked:
		return fault.Link(sessionCannotBeLocked, "The requested session cannot be accepted. It may be locked by another receiver.")
	}
	return Fault(err)
}

// TokenFault is Fault for the refusal of a token.
func TokenFault(err error) *fault.Error {
	if errors.Is(err, auth.ErrBusy) || errors.Is(err, context.DeadlineExceeded) {
		return fault.Link(serverBusy, "%v", err)
	}
	return fault.Link(frame.UnauthorizedAccess, "%v", err)
}

func invalid(format string, args ...any) error { return fault.Link(argumentError, format, args...) }

func notAllowed(format string, args ...any) error {
	return fault.Link(frame.NotAllowed, format, args...)
}

func disabled(e *namespace.Entity) error {
	return fault.Link(entityDisabled, "Messaging entity '%s' is currently disabled.", e.Name)
}
