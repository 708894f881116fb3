// Package panics makes tests fail for the panics that brokers recover from. It also has a connection that panics on demand, to test how far
// such a panic reaches.
package panics

import (
	"net"
	"sync/atomic"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/sockets"
)

// Conn is a connection without a socket of its own, like one over TLS.
type Conn struct {
	net.Conn
	PanicInRead, PanicInWrite atomic.Bool // the next Read that returns, or the next Write, panics
}

// Read panics behind the read.
func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.PanicInRead.Swap(false) {
		panic("in Read")
	}
	return n, err
}

// Write panics before the write.
func (c *Conn) Write(b []byte) (int, error) {
	if c.PanicInWrite.Swap(false) {
		panic("in Write")
	}
	return c.Conn.Write(b)
}

// Pair returns both ends of a connection on loopback.
func Pair(t testing.TB) (client net.Conn, server *Conn) {
	t.Helper()
	client, accepted := sockets.Pair(t)
	return client, &Conn{Conn: accepted}
}
