// Package sasl selects and runs the mechanism by which an AMQP 1.0 client logs in: EXTERNAL, ANONYMOUS, or one of package
// auth. The endpoint reads and writes the frames.
package sasl

import (
	"context"
	"net"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// A Server logs in the client of one connection.
type Server struct {
	Authority *auth.Authority
	Conn      net.Conn
	Timeout   time.Duration // of each step

	exchange *auth.Exchange // after Init with a mechanism that has one
}

// The mechanisms that are no exchange.
const (
	externalMechanism  = "EXTERNAL"
	anonymousMechanism = "ANONYMOUS"
)

// Mechanisms returns those that can succeed on this connection, the best first.
func (s *Server) Mechanisms() (all []string) {
	if s.credentials().Certificate != nil {
		all = append(all, externalMechanism)
	}
	all = append(all, auth.Mechanisms...)
	if s.Authority.AllowsAnonymous(endpoint.Peer(s.Conn)) {
		all = append(all, anonymousMechanism)
	}
	return all
}

// credentials returns the credentials that the connection itself has: the peer's address and certificate.
func (s *Server) credentials() auth.Credentials {
	cr := auth.Credentials{Peer: endpoint.Peer(s.Conn)}
	if state := endpoint.TLSState(s.Conn); state != nil {
		cr.Certificate = auth.PeerCertificate(*state)
	}
	return cr
}

// Implicit logs in a client that uses no SASL: by its certificate, or anonymously where that is allowed. 5 §5.3.2
func (s *Server) Implicit() (*auth.Access, error) {
	cr := s.credentials()
	if cr.Certificate == nil && !s.Authority.AllowsAnonymous(cr.Peer) {
		return nil, auth.ErrCredentials
	}
	cr.Anonymous = true
	return s.authenticate(cr)
}

func (s *Server) authenticate(cr auth.Credentials) (*auth.Access, error) {
	ctx, cancel := context.WithTimeout(context.Background(), s.Timeout)
	defer cancel()
	return s.Authority.Authenticate(ctx, cr)
}

// Init begins a mechanism with the client's initial response. Its results are those of Step.
func (s *Server) Init(mechanism string, response []byte) (out []byte, access *auth.Access, err error) {
	switch mechanism {
	case externalMechanism:
		cr := s.credentials()
		cr.User = string(response)
		if cr.Certificate == nil {
			return nil, nil, auth.ErrCredentials
		}
		access, err = s.authenticate(cr)
		return nil, access, err
	case anonymousMechanism:
		access, err = s.authenticate(auth.Credentials{Peer: endpoint.Peer(s.Conn), Anonymous: true})
		return nil, access, err
	}
	s.exchange, err = s.Authority.Begin(mechanism, func(name string) (auth.Credentials, error) {
		return auth.Credentials{User: name, Peer: endpoint.Peer(s.Conn)}, nil
	})
	if err != nil {
		return nil, nil, err
	}
	return s.Step(response)
}

// Step takes the client's response to a challenge. With access the client is logged in, and out is the additional data of
// the outcome; without access and error, out is the next challenge.
func (s *Server) Step(response []byte) (out []byte, access *auth.Access, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), s.Timeout)
	defer cancel()
	return s.exchange.Step(ctx, response)
}
