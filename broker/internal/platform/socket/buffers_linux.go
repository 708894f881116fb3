package socket

import (
	"cmp"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// LimitUnsent has the kernel take no further data for a TCP connection while so many bytes are unsent. Other connections stay as they are.
func LimitUnsent(c net.Conn, bytes int) { setOption(c, unix.TCP_NOTSENT_LOWAT, bytes) }

// limitUnread bounds the receive buffer of a connection. A fixed size turns autotuning off. So a buffer that may be larger than
// net.core.rmem_max is left to the kernel, which would cut it down to that size; see socket(7).
func limitUnread(c *net.TCPConn, bytes int) {
	size := bytes / 2 // Linux doubles it
	if size <= maxReadBuffer() {
		c.SetReadBuffer(size)                     //nolint:errcheck // only a closed connection fails
		setOption(c, unix.TCP_WINDOW_CLAMP, size) // the handshake has set it for the default buffer
	}
}

var maxReadBuffer = sync.OnceValue(func() int {
	const usual = 212992
	text, _ := os.ReadFile("/proc/sys/net/core/rmem_max") // older kernels hide it in a network namespace
	n, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return cmp.Or(n, usual)
})

func setOption(c net.Conn, option, value int) {
	conn, ok := c.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := conn.SyscallConn(); err == nil { // the connection also works without the option
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, option, value) })
	}
}
