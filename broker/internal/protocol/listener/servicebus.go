package listener

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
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
	machine, _ := os.Hostname() // empty if it is unknown
	upgrade := s.upgrader(listener, routes, "subprotocol must be AMQPWSB10 or amqp")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.TrimSuffix(r.URL.Path, "/") == serviceBusWebSocketPath:
			upgrade(w, r, func(c *webSocketConn) { c.foreign = c.foreign || isRelayed(r, machine) })
		case isHealthCheck(r):
			answerHealth(w, o.Problems())
		default:
			c := credentialsOf(r, s.Config.WebSocket.Origins, isRelayed(r, machine))
			c.Listener = listener
			o.API.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), credentialsKey{}, c)))
		}
	})
}

// credentialsOf returns the address and the certificate of a request, as far as they count; see ambientCredentials.
func credentialsOf(r *http.Request, origins []string, relayed bool) (c auth.Credentials) {
	certificate, loopback := ambientCredentials(r, origins)
	address, _ := netip.ParseAddrPort(r.RemoteAddr) // zero for none
	if peer := address.Addr().Unmap(); !peer.IsLoopback() || loopback && !relayed {
		c.Peer = peer
	}
	if r.TLS != nil && certificate {
		c.Certificate = auth.PeerCertificate(*r.TLS)
	}
	return c
}

// isRelayed reports whether a request from a loopback address may have begun elsewhere: behind a proxy, or in a page whose owner has pointed
// its name at this machine. A browser sends no Origin with such a page's GET.
func isRelayed(r *http.Request, machine string) bool {
	host := strings.ToLower((&url.URL{Host: r.Host}).Hostname())
	isLocal := isLoopbackName(host) || strings.EqualFold(host, machine)
	return !isLocal || r.Header.Get("X-Forwarded-For") != "" || r.Header.Get("Forwarded") != ""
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
