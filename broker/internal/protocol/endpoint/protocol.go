package endpoint

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
)

// A Protocol describes a front end to the server and its listeners. A new protocol needs a row in server/protocols.go.
type Protocol struct {
	// Name is the value of the label "protocol" in metrics.
	Name string
	// Schemes are the URL schemes of the protocol's own listeners, the plain scheme first. Several protocols may share a scheme.
	Schemes []string
	// ALPN has the names by which clients may ask for the protocol in a TLS handshake. RFC 7301
	ALPN []string
	// Subprotocols has the names by which clients ask for the protocol over WebSocket.
	Subprotocols []string
	// WebSocketSchemes are the URL schemes of the protocol's own listeners for WebSocket, where clients need not name a subprotocol.
	WebSocketSchemes []string
	// TextFrameSize is for a protocol whose frames are text messages of WebSocket, one each. It returns the size of the first of some whole
	// frames. Nil is for a protocol that is a stream of bytes in binary messages.
	TextFrameSize func(frames []byte) int
	// Optional means that listeners for several protocols serve this one only if the configuration asks for it; see IsEnabled.
	Optional bool
	// Detect judges the first bytes of a connection, of which there is one at least. It must decide with DetectBytes of them.
	Detect func(first []byte) Match
	// New starts the front end.
	New func(Options) FrontEnd
}

// IsEnabled reports whether listeners may serve the protocol.
func (p *Protocol) IsEnabled(c *config.Config) bool {
	return !p.Optional || c.Dialect == config.DialectActiveMQ || c.HasListener(p.Schemes...) || c.HasListener(p.WebSocketSchemes...)
}

// DetectBytes is the most that Protocol.Detect gets.
const DetectBytes = 8

// A Match says whether a connection speaks a protocol.
type Match uint8

// The results of Protocol.Detect.
const (
	No Match = iota
	Yes
	NeedMore
)

// Options are what the server gives to every front end.
type Options struct {
	Hub     *hub.Hub
	Logger  *slog.Logger
	Version string     // of the broker, for clients
	Audit   *audit.Log // may be nil
	// OnLeave is called when a client with a client id has ended its connection. It may be nil, and must not block.
	OnLeave func(clientID, user string, peer netip.Addr)
	// OnSecurityRequest runs the commands of dynamic security, and returns when they have ended. It is needed for mqtt.dynamicSecurity.
	OnSecurityRequest func(Request)
	// LogInAtFleet judges the peers of iot and iots listeners, and is needed for those.
	LogInAtFleet LogIn
	// Shedder may be nil.
	Shedder *Shedder
}

// A FrontEnd is a protocol while the broker runs. It implements Serve and Counters, and embeds an *Endpoint for the other methods.
type FrontEnd interface {
	// Serve speaks the protocol on a connection; see Endpoint.Run.
	Serve(conn net.Conn, listener string, ended func())
	// Counters returns the protocol's metrics. docs/reference/metrics.md lists them.
	Counters() []Counter

	Shutdown(ctx context.Context) error
	Pause()
	Resume()
	SetOutage(lasted time.Duration, why error)
	Connections() []client.ConnectionState
	AppendLive(dst []Inspectable) []Inspectable
	Count() int
}

// A Counter is a metric that only grows.
type Counter struct {
	Name, Help string
	Value      *atomic.Uint64
}

// Wire has what an Endpoint must know about the frames of its protocol.
type Wire struct {
	// Name names the protocol in the log.
	Name string
	// FrameSize returns the size of the frame that src begins with, as far as src tells it.
	FrameSize func(src []byte) int
	// Pong is the answer to a ping, in a protocol whose clients leave without one. A blocked client gets it although its pings are not read.
	Pong []byte
	// Heartbeat is the frame that is sent to a peer which expects one.
	Heartbeat []byte
	// ErrSilent is the cause with which the connection of a silent peer is stopped.
	ErrSilent error
	// OnTick is called once a second, before Handler.Tick and by the same goroutine; nil is allowed.
	OnTick func()
	// OnWrite is called with the number of bytes that a socket has taken; nil is allowed.
	OnWrite func(n int)
}

// FirstByte returns the Protocol.Detect of a protocol whose clients begin with a byte.
func FirstByte(b byte) func([]byte) Match {
	return func(first []byte) Match {
		if first[0] == b {
			return Yes
		}
		return No
	}
}
