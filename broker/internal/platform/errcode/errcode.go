// Package errcode has the errors of the broker's calls: a code, which endpoints map to their protocol's, and a text
// that is fit for a client.
package errcode

import (
	"errors"
	"fmt"
)

// A Code is the kind of a failure.
type Code uint8

// The codes. Zero is that of an error without one.
const (
	NotFound     Code = iota + 1 // no such virtual host, exchange, queue, consumer
	Refused                      // access denied
	Precondition                 // exists with other properties, not empty, in use
	Locked                       // exclusive to another connection
	Invalid                      // the request itself is wrong
	Unavailable                  // cannot be stored now: full disk, stopping
	TooMany                      // a limit is reached
	TooFast                      // a rate is exceeded: the message is not accepted
	Excess                       // a rate is exceeded, and the connection must end
	BadTopic                     // an invalid topic, or one to which clients may not publish
)

// An Error is the failure of one call, which has changed nothing in the broker.
type Error struct {
	Code Code
	Text string // a clause without a final stop, fit for a client

	cause error // nil for none
}

func (e *Error) Error() string { return e.Text }
func (e *Error) Unwrap() error { return e.cause }

// Errorf returns an error with a text.
func Errorf(c Code, format string, args ...any) *Error {
	return &Error{Code: c, Text: fmt.Sprintf(format, args...)}
}

// Wrap returns an error that unwraps to its cause.
func Wrap(c Code, text string, cause error) *Error { return &Error{Code: c, Text: text, cause: cause} }

// CodeOf returns the code of an Error, or of an error with a method StatusCode; zero for others.
func CodeOf(err error) Code {
	if err == nil { // called for each message: the code below allocates
		return 0
	}
	var e *Error
	if errors.As(err, &e) {
		return e.Code
	}
	var c interface{ StatusCode() Code }
	if errors.As(err, &c) {
		return c.StatusCode()
	}
	return 0
}

// ErrClosed is the error of calls to a broker that is stopping.
var ErrClosed = errors.New("broker is stopping")

// Wrapf is Wrap with a formatted text.
func Wrapf(c Code, cause error, format string, args ...any) *Error {
	return Wrap(c, fmt.Sprintf(format, args...), cause)
}
