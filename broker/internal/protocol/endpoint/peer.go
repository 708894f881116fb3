package endpoint

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

// TLSState returns the state of a connection's encryption; nil when it has none. Besides *tls.Conn it knows anything with a
// method TLS() *tls.ConnectionState, such as a WebSocket.
func TLSState(conn net.Conn) *tls.ConnectionState {
	switch c := conn.(type) {
	case *tls.Conn:
		s := c.ConnectionState()
		return &s
	case interface{ TLS() *tls.ConnectionState }:
		return c.TLS()
	}
	return nil
}

// Peer returns the client's address. A client on a Unix socket is on this machine; the zero address stands for a transport
// which has none, and for a proxy or a foreign web page on this machine.
func Peer(conn net.Conn) netip.Addr {
	a := ipOf(conn.RemoteAddr())
	if a.IsLoopback() && isRelayed(conn) {
		return netip.Addr{}
	}
	return a
}

// isRelayed reports whether a WebSocket may have begun elsewhere than at its address; see package ambient.
func isRelayed(conn net.Conn) bool {
	webSocket, ok := conn.(interface{ Relayed() bool })
	return ok && webSocket.Relayed()
}

func ipOf(a net.Addr) netip.Addr {
	if a == nil {
		return netip.Addr{}
	}
	if tcp, ok := a.(*net.TCPAddr); ok { // without the allocations of its text
		return tcp.AddrPort().Addr().Unmap()
	}
	if a.Network() == "unix" {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	p, err := netip.ParseAddrPort(a.String())
	if err != nil {
		return netip.Addr{}
	}
	return p.Addr().Unmap()
}

func addressOf(a net.Addr) string {
	if a == nil {
		return ""
	}
	return a.String()
}

// The first bytes of protocols that clients speak to the port of another one.
var foreign = []struct {
	name   string
	begins []string
}{
	{"TLS", []string{"\x16\x03"}}, // a record with a handshake, of any version
	{"AMQP", []string{"AMQP"}},
	{"STOMP", []string{"CONNECT\n", "CONNECT\r", "STOMP\n", "STOMP\r"}},
	{"HTTP", []string{"GET ", "HEAD ", "POST ", "PUT ", "DELETE ", "OPTIONS ", "PRI "}},
	{"the PROXY protocol", []string{"PROXY ", "\r\n\r\n\x00\r\nQUIT\n"}},
}

// Foreign names the protocol that a connection's first bytes belong to, so that the log distinguishes a client with the
// wrong port from a faulty one. It is empty when they identify none, as those of MQTT, which are few.
func Foreign(first []byte) string {
	if len(first) > 4 && bytes.HasPrefix(first[4:], []byte("\x01Act")) { // behind its size, the type of WireFormatInfo and "ActiveMQ"
		return "OpenWire"
	}
	for _, f := range foreign {
		for _, b := range f.begins {
			if bytes.HasPrefix(first, []byte(b)) {
				return f.name
			}
		}
	}
	return ""
}

// Certificate returns the verified certificate that the client has shown; nil for none.
func (c *Conn) Certificate() *x509.Certificate {
	if s := TLSState(c.In.conn); s != nil {
		return auth.PeerCertificate(*s)
	}
	return nil
}

// Peer returns the client's address as far as it gives the client rights; see the function Peer.
func (c *Conn) Peer() netip.Addr { return Peer(c.In.conn) }

// A LogIn has the meaning of auth.Authority.Authenticate.
type LogIn func(context.Context, auth.Credentials) (*auth.Access, error)

// fleetLogIn completes the credentials of a peer at an iot listener, and returns who judges them.
func (c *Conn) fleetLogIn(sent *auth.Credentials) (logIn LogIn) {
	if s := TLSState(c.In.conn); s != nil {
		sent.Unverified, sent.HostName = auth.ShownCertificate(s), strings.ToLower(s.ServerName)
	}
	if webSocket, ok := c.In.conn.(interface{ Handshake() (string, LogIn) }); ok {
		sent.HostName, logIn = webSocket.Handshake()
	}
	if logIn == nil {
		return c.endpoint.LogInAtFleet
	}
	return logIn
}
