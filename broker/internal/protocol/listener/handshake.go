package listener

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// A pacedConn is a socket under TLS whose handshake takes a turn at the auth.Processors. The turn lasts from the client's hello until the
// socket is used again, so it covers the key exchange and the signature, and a slow client cannot keep it.
type pacedConn struct {
	net.Conn
	turn atomic.Pointer[auth.Processors] // nil outside the turn
}

// paced has the handshakes of a configuration from Certificates.server wait for their turns. Its sockets must have a pacedConn.
func (s *Set) paced(c *tls.Config) *tls.Config {
	configure := c.GetConfigForClient
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		socket := hello.Conn
		if counted, ok := socket.(*countedConn); ok {
			socket = counted.Conn
		}
		ctx, cancel := context.WithTimeout(hello.Context(), s.hub.Limits().ConnectTimeout()) // net/http sets no deadline on its context
		defer cancel()
		if err := socket.(*pacedConn).beginTurn(ctx, s.hub.Authority().Processors()); err != nil {
			return nil, err
		}
		return configure(hello)
	}
	return c
}

func (c *pacedConn) beginTurn(ctx context.Context, p *auth.Processors) error {
	err := p.Enter(ctx, endpoint.Peer(c.Conn))
	if err == nil {
		c.turn.Store(p)
	}
	return err
}

func (c *pacedConn) endTurn() {
	if p := c.turn.Load(); p != nil && c.turn.CompareAndSwap(p, nil) {
		p.Leave(endpoint.Peer(c.Conn))
	}
}

func (c *pacedConn) Read(p []byte) (int, error) {
	c.endTurn()
	return c.Conn.Read(p)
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
