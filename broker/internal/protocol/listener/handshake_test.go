package listener

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/internal/testkit/sockets"
)

// serveTLS starts a listener of a secure scheme, and returns its address.
func (s *site) serveTLS(t *testing.T, scheme string) string {
	s.Certificates.current.Store(&tls.Config{Certificates: []tls.Certificate{certs.SelfSigned("broker")}})
	l := sockets.Listen(t)
	s.serve(t.Context(), scheme, l)
	t.Cleanup(func() {
		if err := s.stop(); err != nil {
			t.Error(err)
		}
	})
	return l.Addr().String()
}

// A mute is a client that says nothing after its hello, and leaves its socket open.
type mute struct {
	net.Conn
	greeted bool
}

func (m *mute) Write(p []byte) (int, error) {
	if m.greeted {
		return len(p), nil
	}
	m.greeted = true
	return m.Conn.Write(p)
}

func TestHandshakesTakeTurns(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // which gives one turn
	for _, scheme := range []string{"mqtts", "wss"} {
		s, _ := withHub(t, 10)
		address := s.serveTLS(t, scheme)
		shake := func(timeout time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			return tls.Client(&mute{Conn: sockets.Dial(t, address, testTimeout)}, &tls.Config{InsecureSkipVerify: true}).HandshakeContext(ctx)
		}
		turn, err := s.hub.Authority().Processors().Enter(t.Context(), netip.Addr{})
		if err != nil {
			t.Fatal(err)
		}
		if err := shake(100 * time.Millisecond); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: without a turn, a handshake ends with %v", scheme, err)
		}
		turn.Leave()
		for range 3 {
			if err := shake(s.hub.Limits().ConnectTimeout() / 2); err != nil {
				t.Errorf("%s: a client that is gone or silent keeps its turn: %v", scheme, err)
			}
		}
	}
}

// A stuck is a front end that uses no socket until it is closed, as one does that waits for a login source.
type stuck struct {
	endpoint.FrontEnd
	served chan struct{}
	closed <-chan struct{}
}

func (s stuck) Serve(conn net.Conn, _ string, ended func()) {
	defer ended()
	s.served <- struct{}{}
	<-s.closed
	conn.Close() //nolint:errcheck // the test is over
}

func TestClientCertificateIsVerifiedInATurn(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // which gives one turn
	s, _ := withHub(t, 10)
	login := stuck{served: make(chan struct{}), closed: t.Context().Done()}
	s.routes[0].FrontEnd = login
	address := s.serveTLS(t, "mqtts")
	isFree := func() bool {
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		turn, err := s.hub.Authority().Processors().Enter(ended, netip.MustParseAddrPort(address).Addr())
		if err == nil {
			turn.Leave()
		}
		return err == nil
	}
	settings := s.Certificates.current.Load().Clone()
	settings.ClientAuth, settings.SessionTicketsDisabled = tls.RequireAnyClientCert, true // a ticket's write would end the turn
	settings.VerifyPeerCertificate = func([][]byte, [][]*x509.Certificate) error {
		if isFree() {
			t.Error("the turn is free while a certificate is verified")
		}
		return nil
	}
	s.Certificates.current.Store(settings)

	if err := tls.Client(sockets.Dial(t, address, testTimeout), &tls.Config{InsecureSkipVerify: true, Certificates: settings.Certificates}).Handshake(); err != nil {
		t.Fatal(err)
	}
	if <-login.served; !isFree() {
		t.Error("the turn lasts into the login")
	}
}

func TestClosedSocketGivesItsTurnBack(t *testing.T) {
	near, _ := net.Pipe()
	processors := new(auth.Processors)
	socket := &pacedConn{Conn: near, handshake: &handshake{ctx: t.Context(), deadline: time.Now().Add(testTimeout)}}
	err := socket.beginTurn(func(ctx context.Context, peer netip.Addr) (*auth.Turn, error) {
		socket.Close() //nolint:errcheck // a pipe
		return processors.Enter(ctx, peer)
	})
	if err == nil || socket.turn.Load() != nil {
		t.Errorf("a socket that was closed while it waited keeps its turn; the error is %v", err)
	}
}
