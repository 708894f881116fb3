package listener

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/crowd"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// How long a request to a port with several protocols may take to arrive, and until its response is written.
const (
	requestTimeout  = 30 * time.Second
	responseTimeout = 2 * time.Minute
)

// serveWithRequests starts a port that passes the connections of HTTP to a handler.
func (p *port) serveWithRequests(ctx context.Context, name string, l net.Listener, h http.Handler) (stop func() error) {
	type tlsStateKey struct{} // of a *tls.ConnectionState, which is nil without TLS
	p.name = name
	p.requests = &handover{counted: countedListener{l, p.Set, p.scheme}, conns: make(chan net.Conn), closed: make(chan struct{})}
	server := p.newRequestServer(p.scheme, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.WithContext(r.Context()) // a copy
		r.TLS, _ = r.Context().Value(tlsStateKey{}).(*tls.ConnectionState)
		h.ServeHTTP(w, r)
	}))
	server.ReadTimeout, server.WriteTimeout = requestTimeout, responseTimeout
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(ctx, tlsStateKey{}, endpoint.TLSState(conn.(*countedConn).Conn))
	}
	stopRequests := p.runServer(p.scheme, server, func() error { return server.Serve(p.requests) })
	p.start(ctx, pausingListener{l, p.AcceptPause, crowd.NewLine()})
	return func() error { return errors.Join(l.Close(), stopRequests()) }
}

// A handover is the listener of an HTTP server whose connections a port has accepted, counted and decrypted.
type handover struct {
	counted countedListener
	conns   chan net.Conn // without a buffer: a connection waits for the server, or for closed
	closed  chan struct{}
	once    sync.Once
}

// Serve passes a connection to the server. The connection returns its place when it is closed.
func (h *handover) Serve(conn net.Conn, _ string, _ func()) {
	counted := &countedConn{Conn: conn, listener: &h.counted}
	select {
	case h.conns <- counted:
	case <-h.closed:
		counted.Close() //nolint:errcheck // refused
	}
}

func (h *handover) Accept() (net.Conn, error) {
	select {
	case conn := <-h.conns:
		return conn, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

func (h *handover) Close() error {
	h.once.Do(func() { close(h.closed) })
	return nil
}

func (h *handover) Addr() net.Addr { return h.counted.Addr() }
