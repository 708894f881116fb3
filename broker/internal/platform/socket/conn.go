package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
)

// A conn reads and writes a connection by the functions of this package. It waits in the runtime's poller, and keeps to the deadlines.
type conn struct {
	raw     syscall.RawConn
	reading transfer
	writing transfer
}

// A transfer is one call of Read or Write. It has its callback, so that a call allocates nothing.
type transfer struct {
	attempt func(fd uintptr) (done bool)
	buffer  []byte
	n       int
	err     error
}

// Wrap returns a connection's Read and Write without the runtime's work around system calls, if it has a descriptor. Each may be
// called by one goroutine at a time.
func Wrap(c net.Conn) io.ReadWriter {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	w := &conn{raw: raw}
	w.reading.attempt, w.writing.attempt = w.reading.read, w.writing.write
	return w
}

func (c *conn) Read(b []byte) (int, error) {
	if len(b) == 0 { // recv(2) would wait for bytes all the same
		return 0, nil
	}
	n, err := c.reading.run("read", c.raw.Read, b)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

func (c *conn) Write(b []byte) (int, error) { return c.writing.run("write", c.raw.Write, b) }

func (t *transfer) run(name string, poll func(func(uintptr) bool) error, b []byte) (int, error) {
	t.buffer, t.n, t.err = b, 0, nil
	err := poll(t.attempt)
	if t.buffer = nil; err == nil {
		err = os.NewSyscallError(name, t.err)
	}
	return t.n, err
}

func (t *transfer) read(fd uintptr) (done bool) {
	t.n, t.err = Read(fd, t.buffer)
	return !errors.Is(t.err, syscall.EAGAIN)
}

func (t *transfer) write(fd uintptr) (done bool) {
	for t.err = nil; t.n < len(t.buffer) && t.err == nil; {
		var n int
		n, t.err = Write(fd, t.buffer[t.n:])
		t.n += n
	}
	return !errors.Is(t.err, syscall.EAGAIN)
}
