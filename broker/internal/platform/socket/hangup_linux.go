package socket

import "golang.org/x/sys/unix"

// HasHungUp reports whether the peer has ended its side of the connection, also behind bytes that wait to be read.
func HasHungUp(fd uintptr) bool {
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
	return err == nil && n > 0
}
