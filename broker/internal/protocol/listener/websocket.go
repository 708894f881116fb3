package listener

import (
	"bufio"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/coder/websocket"

	"github.com/turnstone-mq/turnstone/broker/internal/auth/ambient"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// webSocket upgrades requests and serves the subprotocol that they name.
func (s *Set) webSocket(listener string) http.Handler {
	var names []string
	for _, r := range s.routes {
		names = append(names, r.Subprotocols...)
	}
	last := len(names) - 1
	upgrade := s.upgrader(listener, s.routes, "subprotocol must be "+strings.Join(names[:last], ", ")+" or "+names[last])
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path := s.Config.WebSocket.Path; path != "" && r.URL.Path != path {
			http.NotFound(w, r)
			return
		}
		upgrade(w, r, func(*webSocketConn) {})
	})
}

// ownWebSocket serves one protocol at any path, whatever subprotocol a request names.
func (s *Set) ownWebSocket(listener string, to Route) http.Handler {
	to.Subprotocols = append(slices.Clone(to.Subprotocols), noSubprotocol)
	upgrade := s.upgrader(listener, []Route{to}, "")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { upgrade(w, r, func(*webSocketConn) {}) })
}

// noSubprotocol is the subprotocol of a WebSocket whose client has offered none that is known.
const noSubprotocol = ""

// An upgrader handles the handshake of a WebSocket. It calls complete before a front end gets the connection.
type upgrader func(w http.ResponseWriter, r *http.Request, complete func(*webSocketConn))

// upgrader passes WebSockets to the front ends of their subprotocols, and closes others with a refusal.
func (s *Set) upgrader(listener string, routes []Route, refusal string) upgrader {
	var names []string // the preferred ones first
	settings, byName := s.Config.WebSocket, make(map[string]Route)
	for _, r := range routes {
		for _, name := range r.Subprotocols {
			names, byName[name] = append(names, name), r
		}
	}
	return func(w http.ResponseWriter, r *http.Request, complete func(*webSocketConn)) {
		upgrade := &hijacker{ResponseWriter: w}
		ws, err := websocket.Accept(upgrade, r, &websocket.AcceptOptions{
			Subprotocols: names, // [MQTT-6.0.0-4]
			// Unless origins are named, any page may connect: it then needs credentials of its own (see package ambient).
			InsecureSkipVerify: len(settings.Origins) == 0,
			OriginPatterns:     settings.Origins,
			CompressionMode:    websocket.CompressionDisabled,
		})
		if err != nil {
			s.Logger.Debug("WebSocket handshake failed", "listener", listener, "peer", r.RemoteAddr, "error", err)
			return // Accept has answered
		}
		to, known := byName[ws.Subprotocol()]
		conn := newWebSocketStream(ws, upgrade.socket, to.TextFrameSize != nil)
		defer conn.Close() //nolint:errcheck // it is closed already, unless the front end panicked
		if !known {        // [MQTT-6.0.0-3]
			conn.closeWith(websocket.StatusPolicyViolation, refusal) //nolint:errcheck // refused
			return
		}
		client := newWebSocketConn(conn, r, settings.Origins)
		client.frameSize = to.TextFrameSize
		complete(client)
		to.Serve(client, listener, func() {}) // which cannot be parked: it returns with the end
	}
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
	// relayed is ambient.Sender.Relayed.
	relayed bool
	// frameSize is endpoint.Protocol.TextFrameSize.
	frameSize func([]byte) int

	// At an iot listener; see Handshake.
	hostName string
	logIn    endpoint.LogIn
}

// newWebSocketConn returns the connection of a handshake, without the credentials that a browser has added for a foreign page.
func newWebSocketConn(conn net.Conn, r *http.Request, origins []string) *webSocketConn {
	sender := ambient.SenderOf(r, origins)
	c := &webSocketConn{Conn: conn, secure: r.TLS, relayed: sender.Relayed}
	if a, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		c.peer = net.TCPAddrFromAddrPort(a)
	} else {
		c.peer = conn.RemoteAddr()
	}
	if r.TLS != nil && !sender.HasCertificate {
		c.secure = new(*r.TLS)
		c.secure.PeerCertificates, c.secure.VerifiedChains = nil, nil
	}
	return c
}

// Handshake is for endpoint.Conn.Authenticate.
func (c *webSocketConn) Handshake() (hostName string, _ endpoint.LogIn) { return c.hostName, c.logIn }

// FrameSize implements outbox.Framed.
func (c *webSocketConn) FrameSize(frames []byte) int {
	if c.frameSize == nil {
		return 0
	}
	return c.frameSize(frames)
}

// Relayed is for endpoint.Peer.
func (c *webSocketConn) Relayed() bool { return c.relayed }

// RemoteAddr implements net.Conn.
func (c *webSocketConn) RemoteAddr() net.Addr { return c.peer }

// TLS returns the state of the encryption; nil when there is none.
func (c *webSocketConn) TLS() *tls.ConnectionState { return c.secure }
