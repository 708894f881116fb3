// Package closedport gives tests addresses that refuse connections, and that the kernel gives to no other socket.
package closedport

import (
	"fmt"
	"runtime"
	"sync"
	"syscall"
)

// Address returns a loopback address and port. This process holds the port until it ends, and nothing listens there.
var Address = sync.OnceValue(func() string {
	_, address := bind(exclusive)
	return address
})

// Reserve returns a loopback address on which a program can listen later, and again after a restart. Until the test ends, Linux
// chooses its port for no other socket. Other systems let nothing listen beside the reservation, so there the port is only free now.
func Reserve(t interface{ Cleanup(func()) }) string {
	socket, address := bind(shared)
	release := func() { syscall.Close(socket) } //nolint:errcheck // it has carried no data
	if runtime.GOOS == "linux" {
		t.Cleanup(release)
	} else {
		release()
	}
	return address
}

// Values of SO_REUSEADDR, which Go's listeners set.
const (
	exclusive = 0
	shared    = 1
)

// bind returns a socket that holds a port of loopback, and its address.
func bind(reuse int) (socket int, address string) {
	syscall.ForkLock.RLock() // so that no child inherits the socket
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(socket)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		panic(fmt.Sprintf("open a socket: %v", err))
	}
	if err := syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, reuse); err != nil {
		panic(fmt.Sprintf("set SO_REUSEADDR: %v", err))
	}
	if err := syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		panic(fmt.Sprintf("bind a port of loopback: %v", err))
	}
	name, err := syscall.Getsockname(socket)
	if err != nil {
		panic(fmt.Sprintf("name of the socket: %v", err))
	}
	return socket, fmt.Sprintf("127.0.0.1:%d", name.(*syscall.SockaddrInet4).Port)
}
