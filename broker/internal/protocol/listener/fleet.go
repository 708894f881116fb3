package listener

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/ambient"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// An iot listener serves devices and their back ends: MQTT, MQTT over WebSocket, and HTTP, told apart by their first bytes. It asks for a
// client certificate and verifies no chain, because the registry knows certificates by their fingerprints.

// Fleet is what an iot listener serves beside MQTT.
type Fleet struct {
	// Certificates are nil if the listener has no TLS.
	Certificates *Certificates
	API          FleetAPI
}

// A FleetAPI serves the requests to an iot listener. The credentials have the origin of a request.
type FleetAPI interface {
	Serve(w http.ResponseWriter, r *http.Request, from auth.Credentials)
	// AdmitWebSocket returns the login that a handshake has proved, or nil if it has proved none. It has responded if it returns false.
	AdmitWebSocket(w http.ResponseWriter, r *http.Request, from auth.Credentials) (_ endpoint.LogIn, ok bool)
}

// ServeFleet is ServeClients for an iot or iots listener.
func (s *Set) ServeFleet(ctx context.Context, name string, l net.Listener, o Fleet) (stop func() error) {
	scheme, _, _ := strings.Cut(name, "://")
	p := s.newPort(scheme)
	if o.Certificates != nil {
		p.secure = s.paced(withAnyCertificate(o.Certificates.server(scheme, append(p.protocolNames(), "http/1.1", "x-amzn-http-ca")...)))
	}
	return p.serveWithRequests(ctx, name, l, p.fleetRequests(name, o.API))
}

// withAnyCertificate has a configuration from Certificates.server ask for a certificate of any authority. The handshake still proves that
// the client has its key.
func withAnyCertificate(c *tls.Config) *tls.Config {
	configure := c.GetConfigForClient
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		own, err := configure(hello)
		if err == nil {
			own.ClientAuth, own.ClientCAs = tls.RequestClientCert, nil
		}
		return own, err
	}
	return c
}

func (p *port) fleetRequests(listener string, api FleetAPI) http.Handler {
	upgrade := p.upgrader(listener, p.served(), "subprotocol must be mqtt")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sender := ambient.SenderOf(r, p.Config.WebSocket.Origins)
		from := credentialsOf(r, sender)
		from.Listener, from.HostName = listener, strings.ToLower((&url.URL{Host: r.Host}).Hostname())
		if sender.HasCertificate && r.TLS != nil {
			from.Unverified = auth.ShownCertificate(r.TLS)
		}
		if !strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
			api.Serve(w, r, from)
		} else if logIn, ok := api.AdmitWebSocket(w, r, from); ok {
			upgrade(w, r, func(c *webSocketConn) { c.hostName, c.logIn = from.HostName, logIn })
		}
	})
}
