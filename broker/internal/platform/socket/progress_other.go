//go:build !linux

package socket

// Acknowledged returns false, because only Linux is asked how many bytes a peer has acknowledged.
func Acknowledged(uintptr) (bytes uint64, ok bool) { return 0, false }
