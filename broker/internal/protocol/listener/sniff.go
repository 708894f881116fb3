package listener

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// awaitFirst is peek within a time, or until CloseSilent.
func (p *port) awaitFirst(conn net.Conn, timeout time.Duration, enough func(first []byte) bool) (first []byte, _ net.Conn, err error) {
	p.silent.Store(conn, nil)
	defer p.silent.Delete(conn)
	if p.closing.Load() {
		return nil, nil, net.ErrClosed
	}
	if err := conn.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return nil, nil, err
	}
	if first, conn, err = peek(conn, enough); err != nil {
		return nil, nil, err
	}
	return first, conn, conn.SetReadDeadline(time.Time{})
}

// sniffTLS reports whether a connection begins with a TLS handshake. It returns the connection to continue with.
func (p *port) sniffTLS(conn net.Conn, timeout time.Duration) (_ net.Conn, isTLS bool, err error) {
	const handshakeRecord = 22 // RFC 8446 §5.1
	first, conn, err := p.awaitFirst(conn, timeout, func([]byte) bool { return true })
	if err != nil {
		return nil, false, err
	}
	if isTLS = first[0] == handshakeRecord; isTLS && p.secure == nil {
		return nil, false, errors.New("the client begins with TLS, which needs tls.certFile and tls.keyFile")
	}
	return conn, isTLS, nil
}

// sniff waits for the first bytes of a connection, which stay to be read. It returns the connection to continue with, and its receiver.
func (p *port) sniff(conn net.Conn, timeout time.Duration) (net.Conn, receiver, error) {
	var to endpoint.FrontEnd
	first, conn, err := p.awaitFirst(conn, timeout, func(first []byte) (enough bool) {
		to, enough = detect(p.served(), first)
		return enough
	})
	switch {
	case err != nil:
		return nil, nil, err
	case to != nil:
		return conn, to, nil
	case p.requests != nil && 'A' <= first[0] && first[0] <= 'Z': // a method
		return conn, p.requests, nil
	case p.own != nil: // the last protocol of the scheme tells the client what it expects
		return conn, p.own[len(p.own)-1].FrontEnd, nil
	}
	var names []string
	for _, r := range p.routes {
		names = append(names, strings.ToUpper(r.Schemes[0])+"'s")
	}
	return nil, nil, fmt.Errorf("first byte %#x is neither %s", first[0], strings.Join(slices.Compact(names), " nor "))
}

// detect returns the front end of the first route that recognizes some bytes, nil for none, and whether the bytes were enough to tell.
func detect(routes []Route, first []byte) (_ endpoint.FrontEnd, enough bool) {
	for _, r := range routes {
		switch r.Detect(first) {
		case endpoint.Yes:
			return r.FrontEnd, true
		case endpoint.NeedMore:
			return nil, false
		}
	}
	return nil, true
}

// peek reads the first bytes, until they are enough; the connection that it returns begins with them.
func peek(conn net.Conn, enough func(first []byte) bool) (first []byte, _ net.Conn, err error) {
	var b [endpoint.DetectBytes]byte
	n := 0
	s, ok := conn.(syscall.Conn)
	if !ok {
		for n == 0 || !enough(b[:n]) {
			more, err := conn.Read(b[n:])
			if n += more; more == 0 && err != nil {
				return nil, conn, err
			}
		}
		return b[:n], &begun{Conn: conn, first: b[:n]}, nil
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return nil, conn, err
	}
	var failed error
	err = raw.Read(func(fd uintptr) bool { // false waits for more to come
		n, _, failed = unix.Recvfrom(int(fd), b[:], unix.MSG_PEEK)
		if failed != nil {
			return failed != unix.EAGAIN && failed != unix.EINTR
		}
		return n == 0 || enough(b[:n])
	})
	switch {
	case err != nil:
		return nil, conn, err
	case failed != nil:
		return nil, conn, failed
	case n == 0:
		return nil, conn, io.EOF
	}
	return b[:n], conn, nil
}

// A begun is a connection whose first bytes were read already.
type begun struct {
	net.Conn
	first []byte
}

func (c *begun) Read(b []byte) (int, error) {
	if len(c.first) > 0 {
		n := copy(b, c.first)
		c.first = c.first[n:]
		return n, nil
	}
	return c.Conn.Read(b)
}

// NetConn returns the underlying connection.
func (c *begun) NetConn() net.Conn { return c.Conn }

// TLS returns the state of the encryption; nil when there is none.
func (c *begun) TLS() *tls.ConnectionState { return endpoint.TLSState(c.Conn) }

// CloseSilent closes the connections that have not yet shown their protocol, now and from now on. They end with the server, as the
// connections of front ends do.
func (s *Set) CloseSilent() error {
	s.closing.Store(true)
	for conn := range s.silent.Range {
		conn.(net.Conn).Close() //nolint:errcheck // nothing was received
	}
	return nil
}
