// Package idle waits for many connections at a time, so that an idle one needs no goroutine.
//
// Go's own poller wakes a goroutine that waits, with its stack of several kilobytes. A Poller has a poller of its own,
// which calls a method of the connection instead; the connection starts a goroutine when there is something to do for it.
// The socket stays with Go's poller as well: connections with a goroutine read and write as usual.
package idle

// Waker is a parked connection.
type Waker interface {
	// Wake is called when there is something to read, an end or an error included. It must not block. It may come without a
	// reason: descriptors are reused, and an event of a closed socket may come late.
	Wake()
}
