// Package syncs adds to package sync a mutex for each name, a condition variable that can be part of a select, a timeout
// that many waits share, a turn that ends by itself, and the common forms of select.
package syncs

import "time"

// Offer sends a value, unless that would block.
func Offer[T any](c chan<- T, v T) {
	select {
	case c <- v:
	default:
	}
}

// Closed reports whether a channel that carries no values is closed.
func Closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Sleep waits for a duration or until stop is closed. It returns false if stop is closed.
func Sleep(d time.Duration, stop <-chan struct{}) bool {
	select {
	case <-time.After(d):
	case <-stop:
	}
	return !Closed(stop)
}
