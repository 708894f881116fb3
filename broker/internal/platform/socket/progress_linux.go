package socket

import "golang.org/x/sys/unix"

// Acknowledged returns how many bytes the peer of a TCP socket has acknowledged. It returns false for other sockets.
func Acknowledged(fd uintptr) (bytes uint64, ok bool) {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0, false
	}
	return info.Bytes_acked, true
}
