package listener

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"math/big"
	"net"
	"net/netip"
	"runtime"
	"testing"
	"time"
)

// servingTLS returns a site with a listener of a secure scheme, and that listener's address.
func servingTLS(t *testing.T, scheme string) (*site, string) {
	s, _ := withHub(t, 10)
	leaf, key := newAuthority(t).issue(&x509.Certificate{SerialNumber: big.NewInt(2)})
	s.Certificates.current.Store(&tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{leaf.Raw}, PrivateKey: key}}})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.serve(t.Context(), scheme, l)
	t.Cleanup(func() {
		if err := s.stop(); err != nil {
			t.Error(err)
		}
	})
	return s, l.Addr().String()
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
		s, address := servingTLS(t, scheme)
		shake := func(timeout time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			return tls.Client(&mute{Conn: dial(t, address)}, &tls.Config{InsecureSkipVerify: true}).HandshakeContext(ctx)
		}
		processors := s.hub.Authority().Processors()
		if err := processors.Enter(t.Context(), netip.Addr{}); err != nil {
			t.Fatal(err)
		}
		if err := shake(100 * time.Millisecond); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: without a turn, a handshake ends with %v", scheme, err)
		}
		processors.Leave(netip.Addr{})
		for range 3 {
			if err := shake(s.hub.Limits().ConnectTimeout() / 2); err != nil {
				t.Errorf("%s: a client that is gone or silent keeps its turn: %v", scheme, err)
			}
		}
	}
}
