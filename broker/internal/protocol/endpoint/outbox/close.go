package outbox

import (
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/socket"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Close refuses further frames, waits up to linger for those appended to be written, and closes the connection. The peer then
// has some time to read them: see awaitPeer. Without linger the connection is closed at once. Close is idempotent, and returns
// when the writer has ended.
func (b *Outbox) Close(linger time.Duration) {
	b.mu.Lock()
	if b.idle == nil {
		b.idle = sync.NewCond(&b.mu)
	}
	if b.err == nil && linger > 0 && b.writing {
		cut := crash.AfterFunc(linger, func() { b.fail(ErrClosed) })
		for b.writing && b.err == nil {
			b.idle.Wait()
		}
		cut.Stop()
	}
	written := b.err == nil && linger > 0
	if b.err == nil {
		b.err = ErrClosed
	}
	b.mu.Unlock()
	if written {
		awaitPeer(b.conn)
	}
	b.conn.Close() //nolint:errcheck // the peer is gone or has its last frame; nothing depends on it
	b.mu.Lock()
	for b.writing {
		b.idle.Wait()
	}
	b.mu.Unlock()
}

func (b *Outbox) fail(err error) {
	b.mu.Lock()
	if b.err == nil {
		b.err = err
	}
	b.mu.Unlock()
	b.conn.Close() //nolint:errcheck // wakes the writer
}

const (
	// peerTimeout is how long a peer may take to close its side after the broker has closed its own.
	peerTimeout = 2 * time.Second
	// silenceTimeout is how long it may send nothing meanwhile: it has had time to read the last frames.
	silenceTimeout = 200 * time.Millisecond
)

// awaitPeer ends the stream to the peer, and discards further input until the peer closes its side or falls silent. A
// socket that is closed with unread data, or that receives data afterwards, resets the connection, and the reset discards
// frames that the peer has not read yet: the last one has the reason why the connection ends. (RFC 1122 §4.2.2.13)
//
// A transport without half-closed connections, such as a WebSocket, has a closing handshake of its own.
func awaitPeer(conn net.Conn) {
	base := closeWrite(conn)
	if base == nil {
		return
	}
	read := discarding(base)
	end := time.Now().Add(peerTimeout)
	for now := time.Now(); now.Before(end); now = time.Now() {
		if base.SetReadDeadline(now.Add(min(silenceTimeout, end.Sub(now)))) != nil {
			return
		}
		if n, err := read(); n == 0 || err != nil {
			return
		}
	}
}

// closeWrite closes the writing side of a connection and of those it is made of, and returns the innermost; nil when none can be closed
// by halves.
func closeWrite(conn net.Conn) (base net.Conn) {
	for conn != nil {
		if c, ok := conn.(interface{ CloseWrite() error }); ok {
			if c.CloseWrite() != nil {
				return nil // the peer is gone
			}
			base = conn
		}
		switch c := conn.(type) {
		case interface{ NetConn() net.Conn }: // as tls.Conn
			conn = c.NetConn()
		case interface{ Raw() net.Conn }: // as the connections of the PROXY protocol
			conn = c.Raw()
		default:
			conn = nil
		}
	}
	return base
}

// discarding returns a function that reads from a connection once, and discards the bytes. It holds no buffer while it
// waits, if the connection has a socket.
func discarding(conn net.Conn) (read func() (n int, err error)) {
	if s, ok := conn.(syscall.Conn); ok {
		if raw, err := s.SyscallConn(); err == nil {
			return func() (n int, err error) {
				err = raw.Read(func(fd uintptr) bool {
					var scrap [4 << 10]byte
					var failed error
					n, failed = socket.Read(fd, scrap[:])
					return failed != syscall.EAGAIN // else wait for more
				})
				return n, err
			}
		}
	}
	scrap := make([]byte, 4<<10)
	return func() (int, error) { return conn.Read(scrap) }
}
