package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// bound is one listener with its real address.
type bound struct{ scheme, address string }

// addresses returns the attributes of the log line "ready": per scheme, where it listens.
func (s *Server) addresses() []any {
	by := make(map[string][]string)
	for _, b := range s.bound {
		by[b.scheme] = append(by[b.scheme], b.address)
	}
	var out []any
	for _, scheme := range config.Schemes {
		if list := by[scheme]; list != nil {
			out = append(out, slog.String(scheme, strings.Join(list, ",")))
		}
	}
	return out
}

func administrative(scheme string) bool { return scheme == "http" || scheme == "https" }

// answersHealth reports whether the listeners of a scheme serve health checks.
func answersHealth(scheme string) bool { return administrative(scheme) || scheme == metricsScheme }

// listenAdmin opens the listeners of the admin API and of metrics, so that health is answered while the broker recovers.
func (s *Server) listenAdmin(ctx context.Context) error {
	s.api.Set(httpapi.Starting(s.options.Version))
	s.metricsOnly.Set(httpapi.Starting(s.options.Version))
	return s.listen(ctx, answersHealth)
}

// listenClients opens the other listeners.
func (s *Server) listenClients(ctx context.Context) error {
	s.traffic.budget.Store(s.hub.Budget())
	return s.listen(ctx, func(scheme string) bool { return !answersHealth(scheme) && scheme != config.PeerScheme })
}

func (s *Server) listen(ctx context.Context, which func(scheme string) bool) error {
	for _, raw := range s.options.Config.Listeners {
		u, err := config.ParseListener(raw)
		if err != nil {
			return err
		}
		if !which(u.Scheme) {
			continue
		}
		network, address := "tcp", u.Host
		if u.Scheme == "unix" {
			network, address = "unix", u.Path
			removeStale(ctx, address)
		}
		l, err := new(net.ListenConfig).Listen(ctx, network, address)
		if err != nil {
			return fmt.Errorf("listen on %s: %w", raw, err)
		}
		s.bound = append(s.bound, bound{u.Scheme, l.Addr().String()})
		s.serve(ctx, u.Scheme, l)
	}
	return nil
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

// serve begins to accept. Each way of serving ends through onStop; ctx ends connections that are not yet served.
func (s *Server) serve(ctx context.Context, scheme string, l net.Listener) {
	switch {
	case administrative(scheme):
		s.serveHTTP(scheme, l, &s.api, "h2", "http/1.1")
	case scheme == metricsScheme:
		s.serveHTTP(scheme, l, &s.metricsOnly)
	case scheme == "ws" || scheme == "wss":
		s.serveHTTP(scheme, l, s.webSocket(scheme), "http/1.1")
	default:
		s.serveClients(ctx, scheme, l)
	}
}

// serveHTTP runs an HTTP server until stop, which lets requests end.
func (s *Server) serveHTTP(scheme string, l net.Listener, h http.Handler, protocols ...string) {
	server := &http.Server{
		Handler: containRequests(s.logger, s.trusted.forwarded(h)), ReadHeaderTimeout: httpapi.HeaderTimeout, MaxHeaderBytes: httpapi.HeaderBytes, IdleTimeout: 2 * time.Minute,
		ErrorLog: log.New(quiet{s.logger, scheme}, "", 0), ConnState: followState,
	}
	counted := &countedListener{&proxyListener{l, s.trusted, s.options.Config.Limits.ConnectTimeout()}, &s.traffic, scheme}
	serve := func() error { return server.Serve(counted) }
	if config.Secure(scheme) {
		server.TLSConfig = s.certificates.server(scheme, protocols...)
		serve = func() error { return server.ServeTLS(counted, "", "") }
	}
	s.running.Go(func() { // ends when the server is shut down
		if err := serve(); !errors.Is(err, http.ErrServerClosed) {
			s.logger.Error("listener ended", "scheme", scheme, "error", err)
		}
	})
	s.onStop(func() error {
		const timeout = time.Second
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		if server.Shutdown(ctx) == nil {
			return nil
		}
		return server.Close()
	})
}

// quiet logs the errors of net/http about broken connections, which are worth no more than debug.
type quiet struct {
	logger *slog.Logger
	scheme string
}

func (q quiet) Write(b []byte) (int, error) {
	q.logger.Debug("HTTP connection failed", "scheme", q.scheme, "error", strings.TrimSpace(string(b)))
	return len(b), nil
}

// serveClients accepts connections for an endpoint until stop.
func (s *Server) serveClients(ctx context.Context, scheme string, l net.Listener) {
	var secure *tls.Config
	if config.Secure(scheme) {
		secure = s.certificates.server(scheme, applicationProtocols[scheme]...)
	}
	s.running.Go(func() { // ends when the listener is closed
		for s.accept(ctx, scheme, l, secure) {
		}
	})
	s.onStop(l.Close)
}

// applicationProtocols are the protocols that clients may name in the handshake (ALPN, RFC 7301); those that name none are
// served, too. The longer names are those that AWS IoT wants on port 443.
var applicationProtocols = map[string][]string{
	"mqtts": {"mqtt", "x-amzn-mqtt-ca"},
	"amqps": {"amqp"},
	"tls":   {"mqtt", "amqp", "x-amzn-mqtt-ca"},
}

// accept takes one connection; it returns false if the listener is closed. [MQTT-7.1.1-1]
func (s *Server) accept(ctx context.Context, scheme string, l net.Listener, secure *tls.Config) bool {
	conn, err := l.Accept()
	switch {
	case errors.Is(err, net.ErrClosed):
		return false
	case err != nil: // such as too many open files: a pause lets connections end
		s.logger.Warn("cannot accept connection", "scheme", scheme, "error", err)
		const pause = 100 * time.Millisecond
		<-time.After(pause)
		return true
	case !s.traffic.enter(scheme):
		conn.Close() //nolint:errcheck // refused
		return true
	}
	s.running.Go(func() { s.welcome(ctx, scheme, conn, secure) }) // ends with the connection or before it; the endpoint's Shutdown ends it
	return true
}

// welcome prepares a connection and passes it to its endpoint.
func (s *Server) welcome(ctx context.Context, scheme string, conn net.Conn, secure *tls.Config) {
	defer crash.Contain(&arrival{s, scheme, conn})
	timeout := s.hub.Config().Limits.ConnectTimeout()
	account, ok := s.admitArrival(conn, secure != nil)
	if !ok {
		return
	}
	defer account.Close()
	conn = s.trusted.unwrap(conn, timeout)
	if secure != nil {
		conn = s.handshake(ctx, conn, secure)
	}
	if account.Close(); conn == nil {
		s.traffic.leave()
		return
	}
	s.serveConn(scheme, conn, timeout)
}

// serveConn serves a connection by its listener's protocol, or by its first bytes. Its end returns its place.
func (s *Server) serveConn(scheme string, conn net.Conn, timeout time.Duration) {
	own := strings.TrimSuffix(scheme, "s")
	if own == protocolMQTT {
		s.endpoints[protocolMQTT].Serve(conn, s.left)
		return
	}
	if own != protocolAMQP {
		own = ""
	}
	account, ok := s.admitArrival(conn, strings.HasSuffix(scheme, "s"))
	if !ok {
		return
	}
	defer account.Close()
	release := s.sniffing.hold(conn)
	conn, protocol, err := sniff(conn, timeout, own)
	release()
	account.Close()
	if err != nil {
		s.logger.Log(context.Background(), turnedAway(err), "cannot detect protocol of connection", "scheme", scheme, "peer", conn.RemoteAddr(), "error", err)
		conn.Close() //nolint:errcheck // refused
		s.traffic.leave()
		return
	}
	s.endpoints[protocol].Serve(conn, s.left)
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

// handshake makes a connection secure; it returns nil if the peer did not complete the handshake in time, or before the
// broker stops.
func (s *Server) handshake(ctx context.Context, conn net.Conn, c *tls.Config) net.Conn {
	ctx, cancel := context.WithTimeout(ctx, s.hub.Config().Limits.ConnectTimeout())
	defer cancel()
	t := tls.Server(conn, c)
	if err := t.HandshakeContext(ctx); err != nil {
		s.traffic.handshakeFailures.Add(1)
		s.logger.Log(context.Background(), turnedAway(err), "TLS handshake failed", "peer", conn.RemoteAddr(), "error", err)
		conn.Close() //nolint:errcheck // it failed already
		return nil
	}
	return t
}

// switchHandler serves by a handler that can be replaced.
type switchHandler struct{ now atomic.Pointer[http.Handler] }

// Set puts another handler in place.
func (h *switchHandler) Set(next http.Handler) { h.now.Store(&next) }

func (h *switchHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	(*h.now.Load()).ServeHTTP(w, r)
}
