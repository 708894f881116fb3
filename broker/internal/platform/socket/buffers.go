package socket

import "net"

// The kernel lets the buffers of a busy socket grow to megabytes, and they stay full when either side stops reading. In a container, that
// memory counts towards the limit. So the n-th open socket gets a share that is n times smaller than the first socket's share. A few
// connections keep their speed, the sum grows only with the logarithm of n until it reaches minShare, and no socket is changed twice.

const (
	// firstFraction is the part of the memory that the first socket gets.
	firstFraction = 64
	// minShare has room for a segment of 64 KiB with its overhead. A smaller buffer halves the throughput.
	minShare = 96 << 10
	// maxShare is the size to which Linux lets a receive buffer grow by default.
	maxShare = 32 << 20
	// unsentFraction is the part of its share that a socket may have in unsent data. Data in flight is not limited.
	unsentFraction = 4
)

// LimitBuffers bounds the kernel's memory for a new TCP connection, which is one of so many open connections. Memory is the limit of the
// process; zero leaves the buffers to the kernel.
func LimitBuffers(c net.Conn, open, memory int64) {
	tcp, ok := c.(*net.TCPConn)
	if !ok || memory == 0 {
		return
	}
	share := int(min(max(memory/firstFraction/max(open, 1), minShare), maxShare))
	limitUnread(tcp, share)
	LimitUnsent(tcp, share/unsentFraction)
}

// Discard has Close drop the unsent data of a connection, which the kernel would keep for minutes. The connection may be wrapped.
func Discard(c net.Conn) {
	if tcp, ok := Unwrap(c).(*net.TCPConn); ok {
		tcp.SetLinger(0) //nolint:errcheck // only a closed connection fails
	}
}

// Unwrap returns the connection below TLS, WebSocket and the PROXY protocol.
func Unwrap(c net.Conn) net.Conn {
	switch c := c.(type) {
	case interface{ NetConn() net.Conn }:
		return Unwrap(c.NetConn())
	case interface{ Raw() net.Conn }:
		return Unwrap(c.Raw())
	}
	return c
}
