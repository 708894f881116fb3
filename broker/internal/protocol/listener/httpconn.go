package listener

import (
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// A connection of HTTP belongs to no user, so the budget counts it as unauthenticated, with the header of its current request.

const (
	// httpBytes estimates the memory of a connection with its goroutine and buffers.
	httpBytes = 16 << 10
	// headerFactor is how many times its size a header with short fields takes when it is parsed.
	headerFactor = 12
)

// A countedListener holds HTTP connections to the limit and to their share of memory, and gives them their clients' addresses.
type countedListener struct {
	net.Listener
	set    *Set
	scheme string
}

// isPaced reports whether handshakes take turns. Probes and administrators do not wait for a crowd of clients.
func (l *countedListener) isPaced() bool {
	return l.scheme == "wss" || l.scheme == config.SecureSTOMPWebSocketScheme
}

func (l *countedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if l.set.enter(l.scheme, conn) {
			if conn = l.set.trusted.unwrap(conn, l.set.Config.Limits.ConnectTimeout()); l.isPaced() {
				conn = &pacedConn{Conn: conn}
			}
			return &countedConn{Conn: conn, listener: l}, nil
		}
		conn.Close() //nolint:errcheck // refused
	}
}

type countedConn struct {
	net.Conn
	closeHook
	listener *countedListener
	parsed   atomic.Bool // the header of the current request is complete, or the connection is a WebSocket

	mu      sync.Mutex
	account *budget.Account // guarded by mu; opened by the first Read, since the address may have to be read before
	header  int64           // guarded by mu; bytes in the account
	closed  bool            // guarded by mu
}

// Read fails if the budget has no room for the connection or its header.
func (c *countedConn) Read(p []byte) (int, error) {
	if c.parsed.Load() {
		return c.Conn.Read(p)
	}
	if err := c.admit(c.RemoteAddr()); err != nil {
		return 0, c.refuse(err)
	}
	n, err := c.Conn.Read(p)
	if refusal := c.countHeader(n); refusal != nil {
		return 0, c.refuse(refusal)
	}
	return n, err
}

// refuse closes the socket, since a buffered reader reports an error only once. It returns an error to which net/http does not respond.
func (c *countedConn) refuse(err error) error {
	c.Conn.Close() //nolint:errcheck // refused
	return &net.OpError{Op: "read", Net: "tcp", Err: err}
}

func (c *countedConn) admit(from net.Addr) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.listener.set.budget.Load()
	if c.account != nil || c.closed || b == nil {
		return nil
	}
	c.account = b.OpenArrival(from)
	err := c.account.Take(httpBytes, "a connection")
	if err == nil && (config.Secure(c.listener.scheme) || endpoint.TLSState(c.Conn) != nil) {
		c.account.Add(endpoint.WrappedBytes)
	}
	return err
}

func (c *countedConn) countHeader(read int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.account == nil || c.parsed.Load() {
		return nil
	}
	more := min(int64(read)*headerFactor, int64(c.listener.set.HeaderBytes)*headerFactor-c.header)
	err := c.account.Take(more, "a header")
	if err == nil {
		c.header += more
	}
	return err
}

// followState is http.Server.ConnState.
func followState(conn net.Conn, state http.ConnState) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	c := conn.(*countedConn)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.parsed.Store(state != http.StateNew && state != http.StateIdle)
	switch state {
	case http.StateIdle:
		c.account.Add(-c.header)
		c.header = 0
	case http.StateHijacked: // its front end counts it
		c.account.Close()
	}
}

func (c *countedConn) Close() error {
	defer c.release()
	c.runHook()
	return c.Conn.Close()
}

func (c *countedConn) release() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.closed = true
		c.account.Close()
		c.listener.set.leave()
	}
}
