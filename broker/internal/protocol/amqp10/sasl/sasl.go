// Package sasl negotiates the security layer of an AMQP 1.0 connection: the protocol headers, and the mechanism by which the client
// logs in, which is EXTERNAL, ANONYMOUS, or a mechanism of package auth. Package amqp10 calls it until the client may send open.
package sasl

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/sas"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// A Server logs in the client of one connection.
type Server struct {
	Authority *auth.Authority
	Conn      *endpoint.Conn
	Refusals  *atomic.Uint64 // counts refused logins
	Keys      *sas.Verifier  // for the listeners of Service Bus
	Stage     Stage
	Grant     *sas.Grant // of a client that has logged in with a shared access key

	deferred bool // the client has no login yet, and may send a token after its open

	exchange *auth.Exchange // after begin with a mechanism that has one
}

// The mechanisms that are no exchange.
const (
	externalMechanism  = "EXTERNAL"
	anonymousMechanism = "ANONYMOUS"
	tokenMechanism     = "MSSBCBS" // of the SDK of Service Bus for .NET
)

// mechanisms returns the mechanisms that can succeed on this connection, the best first.
func (s *Server) mechanisms() (all []string) {
	if s.credentials().Certificate != nil {
		all = append(all, externalMechanism)
	}
	all = append(all, s.Authority.Mechanisms(s.Conn.Listener())...)
	if s.takesTokens() {
		all = append(all, tokenMechanism, anonymousMechanism)
	} else if s.Authority.AllowsAnonymous(s.Conn.Peer(), s.Conn.Listener()) {
		all = append(all, anonymousMechanism)
	}
	return all
}

// takesTokens reports whether the connection has come by a listener of Service Bus.
func (s *Server) takesTokens() bool { return config.IsServiceBus(s.Conn.Listener()) }

// isLoggedIn reports whether the client may send its open.
func (s *Server) isLoggedIn() bool { return s.Conn.Access != nil || s.deferred }

// logInWithKey sets the grant if a response of PLAIN has the name of a shared access key and that key. Another secret may be the user's
// password, so the only error is auth.ErrBusy.
func (s *Server) logInWithKey(response []byte) (err error) {
	parts := strings.Split(string(response), "\x00") // RFC 4616 §2
	if len(parts) != 3 || !s.Keys.HasKey(parts[1]) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), s.Conn.Config.Limits.ConnectTimeout())
	defer cancel()
	if s.Grant, err = s.Keys.VerifyKey(ctx, s.Conn.Credentials(), parts[1], parts[2]); errors.Is(err, auth.ErrBusy) {
		return err
	}
	return nil
}

// credentials returns the credentials that the connection itself has: the peer's address and certificate.
func (s *Server) credentials() auth.Credentials {
	cr := s.Conn.Credentials()
	cr.Certificate = s.Conn.Certificate()
	return cr
}

// logInImplicitly logs in a client that uses no SASL: by its certificate, or anonymously where that is allowed. 5 §5.3.2
func (s *Server) logInImplicitly() (err error) {
	if s.deferred = s.takesTokens(); s.deferred {
		return nil
	}
	cr := s.credentials()
	if cr.Certificate == nil && !s.Authority.AllowsAnonymous(cr.Peer, cr.Listener) {
		s.Conn.AuditRefusedLogin(cr, auth.ErrAnonymous)
		return auth.ErrAnonymous
	}
	cr.Anonymous = true
	s.Conn.Access, err = s.authenticate(cr)
	return err
}

func (s *Server) authenticate(cr auth.Credentials) (*auth.Access, error) {
	ctx, cancel := context.WithTimeout(context.Background(), s.Conn.Config.Limits.ConnectTimeout())
	defer cancel()
	return s.Conn.Authenticate(ctx, cr)
}

// begin starts a mechanism with the client's initial response. It has the same results as step.
func (s *Server) begin(mechanism string, response []byte) (out []byte, access *auth.Access, err error) {
	switch {
	case !s.takesTokens():
	case mechanism == anonymousMechanism || mechanism == tokenMechanism:
		s.deferred = true
		return nil, nil, nil
	case mechanism == auth.MechanismPlain:
		if err := s.logInWithKey(response); err != nil {
			return nil, nil, err
		}
		if s.Grant != nil {
			return nil, s.Grant.Access, nil
		}
	}
	switch mechanism {
	case externalMechanism:
		cr := s.credentials()
		cr.User = string(response)
		if cr.Certificate == nil {
			s.Conn.AuditRefusedLogin(cr, auth.ErrCredentials)
			return nil, nil, auth.ErrCredentials
		}
		access, err = s.authenticate(cr)
		return nil, access, err
	case anonymousMechanism:
		cr := s.Conn.Credentials()
		cr.Anonymous = true
		access, err = s.authenticate(cr)
		return nil, access, err
	}
	s.exchange, err = s.Authority.Begin(mechanism, func(name string) (auth.Credentials, error) {
		cr := s.Conn.Credentials()
		cr.User = name
		return cr, nil
	})
	if err != nil {
		s.Conn.AuditRefusedLogin(s.credentials(), err)
		return nil, nil, err
	}
	return s.step(response)
}

// step takes the client's response to a challenge. With access the client is logged in, and out is the additional data of
// the outcome; without access and error, out is the next challenge.
func (s *Server) step(response []byte) (out []byte, access *auth.Access, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), s.Conn.Config.Limits.ConnectTimeout())
	defer cancel()
	return s.Conn.Step(ctx, s.exchange, response)
}
