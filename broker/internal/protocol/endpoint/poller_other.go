//go:build !linux

package endpoint

import "errors"

// A poller watches nothing here: connections keep their goroutine.
type poller struct{}

var errUnsupported = errors.New("sockets are watched on Linux alone")

// newPoller returns an error: it is not supported.
func newPoller() (*poller, error) { return nil, errUnsupported }

// Add returns an error: it is not supported.
func (w *poller) Add(uintptr, waker) error { return errUnsupported }

// Remove has nothing to remove.
func (w *poller) Remove(uintptr) {}

// Run returns at once.
func (w *poller) Run() {}

// Close has nothing to close.
func (w *poller) Close() error { return nil }
