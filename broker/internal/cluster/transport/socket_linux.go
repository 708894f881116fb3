package transport

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

const maxUnsent = 128 << 10

// limitUnsent keeps data in the queue, where control messages can overtake it, and out of the kernel's buffer. The connection also works without.
func limitUnsent(c net.Conn) {
	conn, ok := c.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent) })
	}
}
