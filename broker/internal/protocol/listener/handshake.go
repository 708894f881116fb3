package listener

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/crowd"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// A pacedConn is a socket under TLS whose handshake takes turns at the auth.Processors: one for the client's hello, and one for whatever
// it reads afterwards until the client's certificate is verified. A turn lasts until the socket is used again, so it covers the
// cryptography, and a slow client cannot keep it.
type pacedConn struct {
	net.Conn
	closeHook
	turn      atomic.Pointer[auth.Turn] // nil outside a turn
	closed    atomic.Bool
	handshake *handshake // owned by the reader; nil before the hello, and when no further turn is needed
}

// A handshake is what the turns of a pacedConn need.
type handshake struct {
	ctx        context.Context
	deadline   time.Time // net/http sets none on its context
	processors *auth.Processors
}

// paced has the handshakes of a configuration from Certificates.server wait for their turns. Its sockets must have a pacedConn.
func (s *Set) paced(c *tls.Config) *tls.Config {
	configure := c.GetConfigForClient
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		conn := hello.Conn
		if counted, ok := conn.(*countedConn); ok {
			conn = counted.Conn
		}
		socket := conn.(*pacedConn)
		socket.handshake = &handshake{
			ctx: hello.Context(), deadline: time.Now().Add(s.hub.Limits().ConnectTimeout()), processors: s.hub.Authority().Processors(),
		}
		if err := socket.beginTurn(socket.handshake.processors.Enter); err != nil {
			return nil, err
		}
		own, err := configure(hello)
		if err == nil {
			own.VerifyConnection = socket.lastStep(own.VerifyConnection)
		}
		return own, err
	}
	return c
}

// lastStep returns a tls.Config.VerifyConnection after which reads take no turn. Every handshake that succeeds calls it. Verify may be nil.
func (c *pacedConn) lastStep(verify func(tls.ConnectionState) error) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		if c.handshake = nil; verify == nil {
			return nil
		}
		return verify(state)
	}
}

func (c *pacedConn) beginTurn(enter func(context.Context, netip.Addr) (*auth.Turn, error)) error {
	ctx, cancel := context.WithDeadline(c.handshake.ctx, c.handshake.deadline)
	defer cancel()
	crowd.Join()
	defer crowd.Leave()
	turn, err := enter(ctx, endpoint.Peer(c.Conn))
	if err != nil {
		return err
	}
	if c.turn.Store(turn); c.closed.Load() { // a tls.Conn closes its socket only once
		c.endTurn()
		return net.ErrClosed
	}
	return nil
}

func (c *pacedConn) endTurn() {
	if turn := c.turn.Load(); turn != nil && c.turn.CompareAndSwap(turn, nil) {
		turn.Leave()
	}
}

func (c *pacedConn) Read(p []byte) (int, error) {
	c.endTurn()
	n, err := c.Conn.Read(p)
	if err == nil && c.handshake != nil {
		if err := c.beginTurn(c.handshake.processors.Return); err != nil {
			return 0, err
		}
	}
	return n, err
}

func (c *pacedConn) Write(p []byte) (int, error) {
	c.endTurn()
	return c.Conn.Write(p)
}

func (c *pacedConn) Close() error {
	c.closed.Store(true)
	c.runHook()
	c.endTurn()
	return c.Conn.Close()
}

// NetConn returns the socket, as tls.Conn does.
func (c *pacedConn) NetConn() net.Conn { return c.Conn }
