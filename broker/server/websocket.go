package server

import (
	"bufio"
	"crypto/tls"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"

	"github.com/coder/websocket"
)

// webSocketProtocols are the names under which protocols run over WebSocket: MQTT 3.1.1 and 5, MQTT 3.1, and AMQP 1.0.
var webSocketProtocols = map[string]string{"mqtt": protocolMQTT, "mqttv3.1": protocolMQTT, "amqp": protocolAMQP10}

// webSocket upgrades requests and serves the subprotocol that they name.
func (s *Server) webSocket(scheme string) http.Handler {
	settings := s.options.Config.WebSocket
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if settings.Path != "" && r.URL.Path != settings.Path {
			http.NotFound(w, r)
			return
		}
		upgrade := &hijacker{ResponseWriter: w}
		ws, err := websocket.Accept(upgrade, r, &websocket.AcceptOptions{
			Subprotocols: slices.Sorted(maps.Keys(webSocketProtocols)), // [MQTT-6.0.0-4]
			// Unless origins are named, any page may connect: it then needs credentials of its own (see ambientCredentials).
			InsecureSkipVerify: len(settings.Origins) == 0,
			OriginPatterns:     settings.Origins,
			CompressionMode:    websocket.CompressionDisabled,
		})
		if err != nil {
			s.logger.Debug("WebSocket handshake failed", "scheme", scheme, "peer", r.RemoteAddr, "error", err)
			return // Accept has answered
		}
		conn := newWebSocketStream(ws, upgrade.socket)
		defer conn.Close() //nolint:errcheck // it is closed already, unless the endpoint panicked
		protocol := webSocketProtocols[ws.Subprotocol()]
		if protocol == "" { // [MQTT-6.0.0-3]
			conn.closeWith(websocket.StatusPolicyViolation, "subprotocol must be mqtt, mqttv3.1 or amqp") //nolint:errcheck // refused
			return
		}
		s.endpoints[protocol].Serve(newWebSocketConn(conn, r, settings.Origins), func() {}) // which cannot be parked: it returns with the end
	})
}

// A hijacker remembers the socket that a handler takes over.
type hijacker struct {
	http.ResponseWriter
	socket net.Conn
}

func (h *hijacker) Hijack() (_ net.Conn, buffers *bufio.ReadWriter, err error) {
	h.socket, buffers, err = http.NewResponseController(h.ResponseWriter).Hijack()
	return h.socket, buffers, err
}

// webSocketConn is a connection over WebSocket with the state of the TLS below it and the address of the client, which may be behind a proxy.
type webSocketConn struct {
	net.Conn
	secure *tls.ConnectionState
	peer   net.Addr
	// foreign is set for a page from elsewhere in a browser: a loopback address gives it no rights.
	foreign bool
}

// newWebSocketConn returns the connection of a handshake, without the credentials that a browser has added for a foreign page.
func newWebSocketConn(conn net.Conn, r *http.Request, origins []string) *webSocketConn {
	certificate, loopback := ambientCredentials(r, origins)
	c := &webSocketConn{Conn: conn, secure: r.TLS, peer: peerOf(r, conn), foreign: !loopback}
	if r.TLS != nil && !certificate {
		c.secure = new(*r.TLS)
		c.secure.PeerCertificates, c.secure.VerifiedChains = nil, nil
	}
	return c
}

// Foreign is for endpoint.Peer.
func (c *webSocketConn) Foreign() bool { return c.foreign }

// RemoteAddr implements net.Conn.
func (c *webSocketConn) RemoteAddr() net.Addr { return c.peer }

// peerOf returns the address of the client that made a request, or that of the connection if the request has none.
func peerOf(r *http.Request, conn net.Conn) net.Addr {
	a, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return conn.RemoteAddr()
	}
	return net.TCPAddrFromAddrPort(a)
}

// TLS returns the state of the encryption; nil when there is none.
func (c *webSocketConn) TLS() *tls.ConnectionState { return c.secure }
