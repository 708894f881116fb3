package listener

import (
	"context"
	"crypto/tls"
	"net"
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
	turn      atomic.Pointer[auth.Processors] // nil outside a turn
	handshake *handshake                      // owned by the reader; nil before the hello, and when no further turn is needed
}

// A handshake is what the turns after the first one need.
type handshake struct {
	ctx        context.Context
	deadline   time.Time // net/http sets none on its context
	processors *auth.Processors
	turns      int
}

// maxReturns is how many turns of a handshake go before new handshakes. A client that sends its bytes one by one waits like those.
const maxReturns = 8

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
		if err := socket.beginTurn(); err != nil {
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

func (c *pacedConn) beginTurn() error {
	h := c.handshake
	ctx, cancel := context.WithDeadline(h.ctx, h.deadline)
	defer cancel()
	enter := h.processors.Enter
	if h.turns > 0 && h.turns <= maxReturns {
		enter = h.processors.Return
	}
	h.turns++
	crowd.Join()
	defer crowd.Leave()
	if err := enter(ctx, endpoint.Peer(c.Conn)); err != nil {
		return err
	}
	c.turn.Store(h.processors)
	return nil
}

func (c *pacedConn) endTurn() {
	if p := c.turn.Load(); p != nil && c.turn.CompareAndSwap(p, nil) {
		p.Leave(endpoint.Peer(c.Conn))
	}
}

func (c *pacedConn) Read(p []byte) (int, error) {
	c.endTurn()
	n, err := c.Conn.Read(p)
	if err == nil && c.handshake != nil {
		if err := c.beginTurn(); err != nil {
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
	c.endTurn()
	return c.Conn.Close()
}

// NetConn returns the socket, as tls.Conn does.
func (c *pacedConn) NetConn() net.Conn { return c.Conn }
