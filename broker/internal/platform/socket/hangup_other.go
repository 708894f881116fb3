//go:build !linux

package socket

// HasHungUp returns false, because this system shows the end of a connection only to its reader.
func HasHungUp(uintptr) bool { return false }
