// Package sockets opens TCP listeners and connections on the loopback interface, and closes them when the test ends.
package sockets

import (
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"
)

// Listen returns a listener on a free port.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	closeAtEnd(t, l)
	return l
}

// Dial returns a connection whose reads and writes fail after a timeout. A timeout of zero sets no deadline.
func Dial(t testing.TB, address string, timeout time.Duration) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err == nil && timeout > 0 {
		err = conn.SetDeadline(time.Now().Add(timeout))
	}
	if err != nil {
		t.Fatal(err)
	}
	closeAtEnd(t, conn)
	return conn
}

// Pair returns both ends of a connection.
func Pair(t testing.TB) (client, server *net.TCPConn) {
	t.Helper()
	l := Listen(t)
	dialed := Dial(t, l.Addr().String(), 0)
	accepted, err := l.Accept()
	if err := errors.Join(err, l.Close()); err != nil {
		t.Fatal(err)
	}
	closeAtEnd(t, accepted)
	return dialed.(*net.TCPConn), accepted.(*net.TCPConn)
}

// Serve calls handle on a new goroutine for each connection, until the listener is closed. The returned function waits for the
// listener's end and for all calls.
func Serve(l net.Listener, handle func(net.Conn)) (wait func()) {
	var running sync.WaitGroup
	running.Go(func() { // ends when the listener is closed
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			running.Go(func() { handle(conn) })
		}
	})
	return running.Wait
}

func closeAtEnd(t testing.TB, c io.Closer) {
	t.Cleanup(func() { c.Close() }) // the test may have closed it
}
