//go:build !linux

package idle

import "errors"

// Poller watches nothing here: connections keep their goroutine.
type Poller struct{}

var errUnsupported = errors.New("sockets are watched on Linux alone")

// NewPoller returns an error: it is not supported.
func NewPoller() (*Poller, error) { return nil, errUnsupported }

// Add returns an error: it is not supported.
func (w *Poller) Add(uintptr, Waker) error { return errUnsupported }

// Remove has nothing to remove.
func (w *Poller) Remove(uintptr) {}

// Run returns at once.
func (w *Poller) Run() {}

// Close has nothing to close.
func (w *Poller) Close() error { return nil }
