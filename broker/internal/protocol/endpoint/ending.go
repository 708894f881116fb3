package endpoint

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// Causes for which the broker ends connections of any protocol.
var (
	ErrShutdown = errors.New("broker is stopping")
	ErrRevoked  = errors.New("user may no longer connect")
	// ErrExpired is also ErrRevoked.
	ErrExpired = fmt.Errorf("%w: its credential has expired", ErrRevoked)
	// ErrBanned is also ErrRevoked.
	ErrBanned = fmt.Errorf("%w: client is banned", ErrRevoked)
)

// Ending is the requested end of a connection. It begins once, and keeps the first reason. Its methods are safe for
// concurrent use; the zero value is a connection that continues.
type Ending struct {
	mu    sync.Mutex
	begun atomic.Bool   // changed with mu held
	cause error         // written before begun is
	done  chan struct{} // guarded by mu; nil until Done is called
}

// Begin begins the end for a reason; it returns false if it had begun before.
func (e *Ending) Begin(cause error) (first bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.begun.Load() {
		return false
	}
	e.cause = cause
	e.begun.Store(true)
	if e.done != nil {
		close(e.done)
	}
	return true
}

// Begun reports whether it has begun.
func (e *Ending) Begun() bool { return e.begun.Load() }

// Cause is the reason; nil before it has begun.
func (e *Ending) Cause() error {
	if !e.begun.Load() {
		return nil
	}
	return e.cause
}

// Done returns a channel that is closed when the end has begun. It is created at the first call.
func (e *Ending) Done() <-chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.done == nil {
		e.done = make(chan struct{})
		if e.begun.Load() {
			close(e.done)
		}
	}
	return e.done
}

// interrupt wakes the reader of a connection from a read; writes continue.
func interrupt(conn net.Conn) {
	if err := conn.SetReadDeadline(time.Unix(1, 0)); err != nil {
		conn.Close() //nolint:errcheck // it is closed already, or cannot be woken otherwise
	}
}

// interrupted reports whether a read ended because of interrupt, or of another deadline.
func interrupted(err error) bool { return errors.Is(err, os.ErrDeadlineExceeded) }

// Dismissed reports whether a cause is the broker's decision to end a connection, and no fault of the connection.
func Dismissed(cause error) bool {
	return errors.Is(cause, ErrShutdown) || errors.Is(cause, ErrRevoked) || errors.Is(cause, ErrForced)
}
