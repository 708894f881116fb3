package queue

import (
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// ErrNoRoom returns the error for a publisher to a full queue, or to one that is sealed.
func ErrNoRoom(name string, sealed bool) error {
	if sealed {
		return FullError{errcode.Wrapf(errcode.Unavailable, ErrSealed, "queue '%s' is being deleted", name)}
	}
	return FullError{errcode.Errorf(errcode.Unavailable, "queue '%s' is full", name)}
}

// ErrSpares returns the error of a queue that refuses a moved or returned message, for which it would have to drop another.
func (o *Options) ErrSpares(name string) error {
	if o.LastValue {
		return FullError{errcode.Errorf(errcode.Unavailable, "queue '%s' is full, or a message would replace one of its last values: consume them first", name)}
	}
	return ErrNoRoom(name, false)
}

// ErrSealed is the cause of the refusals by a queue that is being deleted.
var ErrSealed = errors.New("the queue is being deleted")

// FullError is the error of a queue that has no room.
type FullError struct{ err *errcode.Error }

func (e FullError) Error() string { return e.err.Text }
func (e FullError) Unwrap() error { return e.err }
