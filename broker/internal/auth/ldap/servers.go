package ldap

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	goldap "github.com/go-ldap/ldap/v3"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

// servers are the replicas of a directory, with the idle connections to them. A login begins with the server that has answered last.
type servers struct {
	urls      []*url.URL
	startsTLS func(*url.URL) bool
	secure    *tls.Config
	preferred atomic.Int32 // an index of urls

	mu     sync.Mutex
	idle   []*connection // guarded by mu; the most recently used last
	closed bool          // guarded by mu
}

// maxIdleTime is how long a connection is used again. A firewall may drop an older one without notice, which costs a login its timeout.
const maxIdleTime = time.Minute

func newServers(c config.LDAPSource, secure *tls.Config) (*servers, error) {
	s := &servers{startsTLS: c.StartsTLS, secure: secure}
	for _, raw := range c.Servers {
		u, err := url.Parse(raw)
		if err != nil {
			return nil, err
		}
		s.urls = append(s.urls, u)
	}
	return s, nil
}

// with calls work with a connection, and again with the next server's until one gives an answer. The servers share the time of ctx.
func (s *servers) with(ctx context.Context, work func(*goldap.Conn) error) error {
	first, silent := int(s.preferred.Load()), true
	var failures error
	for i := range s.urls {
		server := (first + i) % len(s.urls)
		err := s.withServer(ctx, server, len(s.urls)-i, work)
		if isAnswer(err) {
			s.preferred.Store(int32(server))
			return err
		}
		silent = silent && isSilence(err)
		if err = fmt.Errorf("%s: %w", s.urls[server], err); failures != nil {
			err = fmt.Errorf("%w; %w", failures, err)
		}
		failures = err
	}
	if silent {
		return fmt.Errorf("%w: %w", auth.ErrNoAnswer, failures)
	}
	return failures
}

// isAnswer reports whether an error, which may be nil, is a decision about the user.
func isAnswer(err error) bool {
	return err == nil || errors.Is(err, auth.ErrNextSource) || errors.Is(err, auth.ErrCredentials)
}

// isSilence reports whether an error is anything but a result code that the server has sent.
func isSilence(err error) bool {
	result, ok := errors.AsType[*goldap.Error](err)
	return !isAnswer(err) && (!ok || result.ResultCode >= goldap.ErrorNetwork && result.ResultCode <= goldap.ErrorEmptyPassword)
}

// withServer calls work with a connection to one server, for an equal share of the time among the servers that are left.
func (s *servers) withServer(ctx context.Context, server, left int, work func(*goldap.Conn) error) error {
	if end, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(end)/time.Duration(left))
		defer cancel()
	}
	if c := s.takeIdle(server); c != nil {
		if err := s.use(ctx, c, work); !isSilence(err) || err == errTooSlow { // otherwise the server has closed it meanwhile
			return err
		}
	}
	c, err := s.dial(ctx, server)
	if err != nil {
		return err
	}
	return s.use(ctx, c, work)
}

// use calls work, and keeps the connection if that has ended with an answer.
func (s *servers) use(ctx context.Context, c *connection, work func(*goldap.Conn) error) error {
	keep := false
	defer func() { s.release(c, keep) }()
	err := c.do(ctx, work)
	keep = isAnswer(err)
	return err
}

func (s *servers) dial(ctx context.Context, server int) (*connection, error) {
	u, port := s.urls[server], goldap.DefaultLdapPort
	if u.Scheme == "ldaps" {
		port = goldap.DefaultLdapsPort
	}
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)))
	if err != nil {
		return nil, err
	}
	c, secure := &connection{server: server, socket: &boundedSocket{Conn: socket}}, s.secure.Clone()
	secure.ServerName = cmp.Or(secure.ServerName, u.Hostname())
	if u.Scheme == "ldaps" {
		encrypted := tls.Client(c.socket, secure)
		if err := encrypted.HandshakeContext(ctx); err != nil {
			return nil, errors.Join(err, socket.Close())
		}
		c.Conn = goldap.NewConn(encrypted, true)
	} else {
		c.Conn = goldap.NewConn(c.socket, false)
	}
	c.Start() // its goroutines end with close
	if s.startsTLS(u) {
		if err := c.do(ctx, func(conn *goldap.Conn) error { return conn.StartTLS(secure) }); err != nil {
			c.close()
			return nil, fmt.Errorf("StartTLS, without which passwords would be sent as plain text (see ldap.tls and ldap.startTLS): %w", err)
		}
	}
	return c, nil
}

// takeIdle returns an idle connection to a server; nil if there is none. It closes the connections that it passes over.
func (s *servers) takeIdle(server int) *connection {
	for {
		c := s.pop()
		if c == nil || c.server == server && time.Since(c.lastUse) < maxIdleTime && !c.IsClosing() {
			return c
		}
		c.close()
	}
}

func (s *servers) pop() *connection {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.idle) == 0 {
		return nil
	}
	last := len(s.idle) - 1
	c := s.idle[last]
	s.idle[last], s.idle = nil, s.idle[:last]
	return c
}

func (s *servers) release(c *connection, keep bool) {
	s.mu.Lock()
	if keep = keep && !s.closed && len(s.idle) < auth.MaxLookups; keep {
		c.lastUse, s.idle = time.Now(), append(s.idle, c)
	}
	s.mu.Unlock()
	if !keep {
		c.close()
	}
}

func (s *servers) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	for c := s.pop(); c != nil; c = s.pop() {
		c.close()
	}
}

// A connection serves one login at a time.
type connection struct {
	*goldap.Conn
	socket  *boundedSocket
	server  int
	lastUse time.Time
}

var errTooSlow = errors.New("the server is too slow")

// do calls work with the deadline of ctx on the socket: the library's calls take no context.
func (c *connection) do(ctx context.Context, work func(*goldap.Conn) error) (err error) {
	c.socket.received.Store(0)
	end, _ := ctx.Deadline()
	if err := c.socket.SetDeadline(end); err != nil {
		return err
	}
	defer func() {
		if cause := recover(); cause != nil { // the library trusts the structure of responses
			err = fmt.Errorf("the response is malformed: %v", cause)
		}
	}()
	switch err = work(c.Conn); {
	case isAnswer(err):
		c.socket.SetDeadline(time.Time{}) //nolint:errcheck // the next use notices a closed socket
	case !end.IsZero() && !time.Now().Before(end):
		return errTooSlow
	}
	return err
}

func (c *connection) close() {
	c.socket.Close() //nolint:errcheck // it may be closed already
	c.Close()        //nolint:errcheck // it reports that the socket is closed
}

// maxResponseBytes bounds what a server may send for one login.
const maxResponseBytes = 2 << 20

// A boundedSocket fails when it has received too much.
type boundedSocket struct {
	net.Conn
	received atomic.Int64
}

func (s *boundedSocket) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	if s.received.Add(int64(n)) > maxResponseBytes {
		return 0, fmt.Errorf("the response has more than %d bytes", maxResponseBytes)
	}
	return n, err
}
