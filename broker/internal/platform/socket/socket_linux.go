//go:build !386

package socket

import (
	"syscall"
	"unsafe"
)

// Read reads the available bytes, as recv(2) does. Zero bytes without an error are the end of the stream; syscall.EAGAIN
// means that there are none now.
func Read(fd uintptr, b []byte) (n int, err error) { return call(syscall.SYS_RECVFROM, fd, b, 0) }

// Write writes as much as there is room for, as send(2) does; syscall.EAGAIN means that there is none now.
func Write(fd uintptr, b []byte) (n int, err error) {
	return call(syscall.SYS_SENDTO, fd, b, syscall.MSG_NOSIGNAL)
}

// call makes a socket system call. Unlike read(2) and write(2), such calls skip the kernel's checks and notifications for files.
func call(number, fd uintptr, b []byte, flags uintptr) (int, error) {
	for {
		n, _, e := syscall.RawSyscall6(number, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), flags, 0, 0)
		switch e {
		case 0:
			return int(n), nil
		case syscall.EINTR:
		default:
			return 0, e
		}
	}
}
