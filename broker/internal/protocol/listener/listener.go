// Package listener accepts connections and passes them to front ends. It has everything between a socket and a protocol: the limit of
// connections, the PROXY protocol, TLS, WebSocket, the detection of a protocol by its first bytes, and the HTTP servers. It knows
// protocols only as values of endpoint.Protocol. Package server calls it.
package listener

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/crowd"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// MetricsScheme is the scheme of the listeners that serve metrics and health checks without a login.
const MetricsScheme = "metrics"

// Administrative reports whether the listeners of a scheme serve the admin API.
func Administrative(scheme string) bool { return scheme == "http" || scheme == "https" }

// Options configure a Set.
type Options struct {
	Config config.Config // at the start
	Logger *slog.Logger
	// MaxFiles returns how many of the process's files connections may take.
	MaxFiles func() int64
	// AcceptPause, if set, returns how long a listener for clients waits before it accepts the next connection.
	AcceptPause func() time.Duration
	// HeaderTimeout and HeaderBytes limit the header of an HTTP request.
	HeaderTimeout time.Duration
	HeaderBytes   int
}

// A Route leads the connections of a protocol to its front end.
type Route struct {
	endpoint.Protocol
	endpoint.FrontEnd
}

// A Set has what the listeners of a broker share. Each Serve method starts a listener, and returns the function that stops it.
type Set struct {
	Options
	Certificates *Certificates // the caller loads them before it starts a secure listener

	// Totals since the start.
	Accepted          atomic.Uint64
	Refused           atomic.Uint64 // over the limit
	HandshakeFailures atomic.Uint64

	// Set by Attach, before the first listener of clients.
	hub    *hub.Hub
	routes []Route
	budget atomic.Pointer[budget.Budget] // listeners of HTTP run before there is one

	limit   atomic.Int64              // see SetLimit
	open    atomic.Int64              // connections of all listeners
	logged  atomic.Pointer[time.Time] // when the log last had a line that the limit is reached; nil for never
	left    func()                    // leave, bound once
	trusted trusted                   // load balancers
	silent  sync.Map                  // its keys are the connections whose first bytes are awaited
	closing atomic.Bool               // CloseSilent was called
	running crash.Group
}

// New returns a set without listeners.
func New(o Options) *Set {
	s := &Set{Options: o, Certificates: NewCertificates(o.Config.TLS, o.Logger), trusted: newTrusted(o.Config.ProxyProtocol.TrustedNetworks)}
	s.left = s.leave
	s.SetLimit(o.Config.Limits.Connections)
	return s
}

// Attach gives the set the broker that its clients reach. Routes that share a listener are tried in their order.
func (s *Set) Attach(h *hub.Hub, routes []Route) {
	s.hub, s.routes = h, slices.DeleteFunc(slices.Clone(routes), func(r Route) bool { return !r.IsEnabled(&s.Config) })
	s.budget.Store(h.Budget())
}

// Wait returns when the goroutines of the set have ended. All listeners and front ends must have been stopped.
func (s *Set) Wait() { s.running.Wait() }

// Listen opens a socket of network "tcp" or "unix".
func Listen(ctx context.Context, network, address string) (net.Listener, error) {
	if network == "unix" {
		removeStale(ctx, address)
	}
	return new(net.ListenConfig).Listen(ctx, network, address)
}

// removeStale removes a socket that an earlier process left behind, on which no process listens.
func removeStale(ctx context.Context, path string) {
	if info, err := os.Lstat(path); err != nil || info.Mode()&os.ModeSocket == 0 {
		return
	}
	conn, err := new(net.Dialer).DialContext(ctx, "unix", path)
	if err == nil {
		conn.Close() //nolint:errcheck // another process listens: Listen returns the error
		return
	}
	os.Remove(path) //nolint:errcheck // Listen returns the error
}

// ServeClients accepts connections for the front ends. Name is the listener's entry in the configuration. Ctx ends the connections that
// are in their TLS handshake.
func (s *Set) ServeClients(ctx context.Context, name string, l net.Listener) (stop func() error) {
	scheme, _, _ := strings.Cut(name, "://")
	l = pausingListener{l, s.AcceptPause, crowd.NewLine()}
	if scheme == "ws" || scheme == "wss" {
		return s.ServeRequests(scheme, l, s.webSocket(name), "http/1.1")
	}
	if i := slices.IndexFunc(s.routes, func(r Route) bool { return slices.Contains(r.WebSocketSchemes, scheme) }); i >= 0 {
		return s.ServeRequests(scheme, l, s.ownWebSocket(name, s.routes[i]), "http/1.1")
	}
	p := s.newPort(scheme)
	p.name = name
	p.start(ctx, l)
	return l.Close
}

// A pausingListener leaves connections in the kernel's backlog, where they cost no processor time: during a pause, and while the open
// connections have their turn.
type pausingListener struct {
	net.Listener
	pause func() time.Duration // may be nil
	line  *crowd.Line
}

func (l pausingListener) Accept() (net.Conn, error) {
	if l.pause != nil {
		time.Sleep(l.pause())
	}
	l.line.Wait()
	return l.Listener.Accept()
}

// A port is a listener for clients without WebSocket.
type port struct {
	*Set
	name   string // in the configuration
	scheme string
	own    []Route     // of the protocols that have the scheme; none for tcp, tls, unix, sb and sbs, which serve all
	secure *tls.Config // nil without TLS
	// requests takes the connections of HTTP. It is nil except for sb, sbs, iot and iots.
	requests *handover
}

// A receiver takes connections over, as an endpoint.FrontEnd does.
type receiver interface {
	Serve(conn net.Conn, listener string, ended func())
}

func (s *Set) newPort(scheme string) *port {
	p := &port{Set: s, scheme: scheme}
	for _, r := range s.routes {
		if slices.Contains(r.Schemes, scheme) {
			p.own = append(p.own, r)
		}
	}
	if config.Secure(scheme) {
		p.secure = s.paced(s.Certificates.server(scheme, p.protocolNames()...))
	}
	return p
}

// protocolNames returns the names for ALPN. Clients that name no protocol are served, too.
func (p *port) protocolNames() (names []string) {
	for _, r := range p.served() {
		names = append(names, r.ALPN...)
	}
	return slices.Compact(names)
}

func (p *port) start(ctx context.Context, l net.Listener) {
	p.running.Go(func() { // ends when the listener is closed
		for p.accept(ctx, l) {
		}
	})
}

// served returns the routes that connections of the port may take.
func (p *port) served() []Route {
	if p.own != nil {
		return p.own
	}
	return p.routes
}

// accept takes one connection; it returns false if the listener is closed. [MQTT-7.1.1-1]
func (p *port) accept(ctx context.Context, l net.Listener) bool {
	conn, err := l.Accept()
	switch {
	case errors.Is(err, net.ErrClosed):
		return false
	case err != nil: // such as too many open files: a pause lets connections end
		p.Logger.Warn("cannot accept connection", "scheme", p.scheme, "error", err)
		const pause = 100 * time.Millisecond
		<-time.After(pause)
		return true
	case !p.enter(p.scheme, conn):
		conn.Close() //nolint:errcheck // refused
		return true
	}
	p.running.Go(func() { p.welcome(ctx, conn) }) // ends with the connection or before it; the front end's Shutdown ends it
	return true
}

// welcome prepares a connection and passes it to its front end. The end of the connection returns its place.
func (p *port) welcome(ctx context.Context, socket net.Conn) {
	endpoint.GrowStack()
	defer crash.Contain(&arrival{p, socket})
	if conn, to := p.prepare(ctx, socket); to != nil {
		to.Serve(conn, p.name, p.left)
		return
	}
	p.leave()
}

// prepare reads the header of the PROXY protocol, the TLS handshake and the first bytes, as far as the port needs them, and counts the
// memory of the connection meanwhile. It returns no front end, and closes the connection, if a step fails.
func (p *port) prepare(ctx context.Context, conn net.Conn) (_ net.Conn, to receiver) {
	account := p.hub.Budget().OpenArrival(conn.RemoteAddr())
	defer func() {
		if account.Close(); to == nil {
			conn.Close() //nolint:errcheck // refused
		}
	}()
	if account.Take(endpoint.ReaderBytes, "a connection") != nil { // the budget counts the refusal
		return nil, nil
	}
	timeout := p.hub.Limits().ConnectTimeout()
	conn = p.trusted.unwrap(conn, timeout)
	secure := p.secure != nil
	if config.MayBeSecure(p.scheme) {
		sniffed, isTLS, err := p.sniffTLS(conn, timeout)
		if err != nil {
			p.logUndetected(conn, err)
			return nil, nil
		}
		conn, secure = sniffed, isTLS
	}
	if secure {
		account.Add(endpoint.WrappedBytes)
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		socket := &pacedConn{Conn: conn}
		conn = socket
		secured := tls.Server(socket, p.secure)
		err := secured.HandshakeContext(ctx)
		socket.endTurn() // the login may have come with the handshake's last bytes
		if err != nil {
			p.HandshakeFailures.Add(1)
			p.Logger.Log(context.Background(), turnedAway(err), "TLS handshake failed", "peer", conn.RemoteAddr(), "error", err)
			return nil, nil
		}
		conn = secured
	}
	if len(p.own) == 1 && p.requests == nil {
		return conn, p.own[0].FrontEnd
	}
	sniffed, to, err := p.sniff(conn, timeout)
	if err != nil {
		p.logUndetected(conn, err)
	}
	return sniffed, to
}

func (p *port) logUndetected(conn net.Conn, err error) {
	p.Logger.Log(context.Background(), turnedAway(err), "cannot detect protocol of connection", "scheme", p.scheme, "peer", conn.RemoteAddr(), "error", err)
}

// turnedAway returns the level at which the log reports a connection that was not served: a client with the wrong port or
// authority is worth a line, a health check, which connects and sends nothing, is not.
func turnedAway(err error) slog.Level {
	for _, quiet := range []error{io.EOF, net.ErrClosed, syscall.ECONNRESET, syscall.EPIPE, os.ErrDeadlineExceeded, context.DeadlineExceeded, context.Canceled} {
		if errors.Is(err, quiet) {
			return slog.LevelDebug
		}
	}
	return slog.LevelInfo
}

// An arrival is a connection on its way to a front end, as the owner of a panic.
type arrival struct {
	port *port
	conn net.Conn
}

// Stop closes the connection and gives its place back.
func (a *arrival) Stop(cause error) {
	crash.Log(a.port.Logger, "connection closed after an internal error; please report it", cause, "client", a.conn.RemoteAddr(), "scheme", a.port.scheme)
	a.conn.Close() //nolint:errcheck // nothing depends on it
	a.port.leave()
}
