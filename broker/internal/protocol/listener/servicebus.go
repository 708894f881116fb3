package listener

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/ambient"
)

// A connection string of Service Bus has one port for AMQP and HTTP, and the clients differ in which of the two they encrypt. So an sb
// listener looks at the first bytes twice: for a TLS handshake, and then for the protocol. An sbs listener insists on the handshake.

const (
	serviceBusWebSocketPath = "/$servicebus/websocket"
	serviceBusHealthPath    = "/health"
)

// ServiceBus is what an sb listener serves beside the front ends.
type ServiceBus struct {
	// Certificates are nil if the listener has no TLS.
	Certificates *Certificates
	// Problems returns why the broker does not serve now, for the health check.
	Problems func() []string
	// API gets the other requests; see Credentials.
	API http.Handler
}

// ServeServiceBus is ServeClients for an sb or sbs listener.
func (s *Set) ServeServiceBus(ctx context.Context, name string, l net.Listener, o ServiceBus) (stop func() error) {
	scheme, _, _ := strings.Cut(name, "://")
	p := s.newPort(scheme)
	if o.Certificates != nil {
		p.secure = s.paced(o.Certificates.server(p.scheme, append(p.protocolNames(), "http/1.1")...))
	}
	return p.serveWithRequests(ctx, name, l, s.serviceBusRequests(name, o))
}

// credentialsKey is in the context of a request to an sb listener.
type credentialsKey struct{}

// Credentials returns the Peer, Listener and Certificate of a request to ServiceBus.API. The peer is zero if its loopback address does not count.
func Credentials(r *http.Request) auth.Credentials {
	c, _ := r.Context().Value(credentialsKey{}).(auth.Credentials)
	return c
}

// serviceBusRequests returns the handler of an sb listener.
func (s *Set) serviceBusRequests(listener string, o ServiceBus) http.Handler {
	var routes []Route
	for _, r := range s.routes {
		if slices.Contains(r.Subprotocols, "amqp") {
			r.Subprotocols = []string{"AMQPWSB10", "amqp"}
			routes = append(routes, r)
		}
	}
	upgrade := s.upgrader(listener, routes, "subprotocol must be AMQPWSB10 or amqp")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.TrimSuffix(r.URL.Path, "/") == serviceBusWebSocketPath:
			upgrade(w, r, func(*webSocketConn) {})
		case isHealthCheck(r):
			answerHealth(w, o.Problems())
		default:
			c := credentialsOf(r, ambient.SenderOf(r, s.Config.WebSocket.Origins))
			c.Listener = listener
			o.API.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), credentialsKey{}, c)))
		}
	})
}

// credentialsOf returns the address and the certificate of a request, as far as they count.
func credentialsOf(r *http.Request, sender ambient.Sender) auth.Credentials {
	c := auth.Credentials{Peer: sender.Peer, Relayed: sender.Relayed}
	if r.TLS != nil && sender.HasCertificate {
		c.Certificate = auth.PeerCertificate(*r.TLS)
	}
	return c
}

// isHealthCheck tells the emulator's health check from a request about a queue named health.
func isHealthCheck(r *http.Request) bool {
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	return reads && r.URL.Path == serviceBusHealthPath && r.Header["Authorization"] == nil && !r.URL.Query().Has("api-version")
}

func answerHealth(w http.ResponseWriter, problems []string) {
	answer := struct {
		Status  string `json:"status"`
		Message string `json:"message"`
	}{"healthy", "broker is ready"}
	w.Header().Set("Content-Type", "application/json")
	if len(problems) > 0 {
		answer.Status, answer.Message = "unhealthy", strings.Join(problems, "; ")
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	json.NewEncoder(w).Encode(answer) //nolint:errcheck // the peer is gone
}
