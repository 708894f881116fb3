package s3

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/socket"
)

// A transfer may be as slow as it likes, but not stand still.
const (
	// stallTimeout is how long a connection may carry no byte in either direction.
	stallTimeout = time.Minute
	// maxStalls is how many requests in a row may stall. The client would repeat a request ten times.
	maxStalls = 2
)

var errStalled = errors.New("the store has not sent or taken a byte for a minute: check the store and the network")

// A watchedTransport ends requests that stall.
type watchedTransport struct {
	*http.Transport
	stalls atomic.Int32 // connections that have stalled since the last response
}

func watch(t *http.Transport) *watchedTransport {
	dial, watched := t.DialContext, &watchedTransport{Transport: t}
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		socket.LimitUnsent(conn, maxUnsent)
		return &watchedConn{Conn: conn, onStall: sync.OnceFunc(func() { watched.stalls.Add(1) })}, nil
	}
	t.ResponseHeaderTimeout, t.IdleConnTimeout = 0, stallTimeout/2
	return watched
}

// RoundTrip implements http.RoundTripper.
func (t *watchedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.stalls.Load() >= maxStalls {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, errStalled
	}
	response, err := t.Transport.RoundTrip(r)
	if err == nil {
		t.stalls.Store(0)
	} else if t.stalls.Load() >= maxStalls { // the error may come from a write to the connection that a stalled read has closed
		err = errStalled
	}
	return response, err
}

// A watchedConn fails when neither a read nor a write has begun for stallTimeout. A read waits for the response while a request is
// written, so each write prolongs it.
type watchedConn struct {
	net.Conn
	onStall func()
}

func (c *watchedConn) Read(b []byte) (int, error)  { return c.within(c.Conn.Read, b) }
func (c *watchedConn) Write(b []byte) (int, error) { return c.within(c.Conn.Write, b) }

func (c *watchedConn) within(transfer func([]byte) (int, error), b []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(stallTimeout)); err != nil {
		return 0, err
	}
	n, err := transfer(b)
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		c.onStall()
		err = errStalled
	}
	return n, err
}

// maxUnsent keeps the kernel from taking megabytes that a slow link sends only minutes later, when no write shows the progress.
const maxUnsent = 128 << 10
