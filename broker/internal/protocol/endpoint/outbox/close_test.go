package outbox

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/sockets"
)

// connected returns both ends of a connection over loopback.
func connected(t *testing.T) (near, far net.Conn) {
	far, near = sockets.Pair(t)
	return near, far
}

// encrypted returns both ends of a connection with TLS.
func encrypted(t *testing.T) (near, far net.Conn) {
	t.Helper()
	s := httptest.NewTLSServer(nil) // for its certificate
	defer s.Close()
	roots := x509.NewCertPool()
	roots.AddCert(s.Certificate())
	near, far = connected(t)
	return tls.Server(near, &tls.Config{Certificates: s.TLS.Certificates}), tls.Client(far, &tls.Config{RootCAs: roots, ServerName: "example.com"})
}

// wrapped is a connection as the listeners pass it on.
type wrapped struct{ net.Conn }

func (w wrapped) NetConn() net.Conn { return w.Conn }

// TestLastFrameArrives: the peer reads the last frame and a regular end, although the broker has not read all that it sent.
func TestLastFrameArrives(t *testing.T) {
	for name, connect := range map[string]func(*testing.T) (near, far net.Conn){
		"TCP": connected,
		"TLS": encrypted,
		"wrapped": func(t *testing.T) (near, far net.Conn) {
			near, far = connected(t)
			return wrapped{near}, far
		},
	} {
		t.Run(name, func(t *testing.T) {
			near, far := connect(t)
			box := New(near, Options{Limit: 1 << 20})
			sent := make(chan error)
			go func() { // ends with the write, which fits into the buffers of any socket
				_, err := far.Write(make([]byte, 16<<10))
				sent <- err
			}()
			if _, err := near.Read(make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
			if err := <-sent; err != nil {
				t.Fatal(err)
			}
			box.Write([]byte("reason"))
			closed := make(chan struct{})
			go func() { // ends when far is closed
				box.Close(time.Minute)
				close(closed)
			}()
			if got, err := io.ReadAll(far); err != nil || string(got) != "reason" {
				t.Errorf("got %q, %v", got, err)
			}
			far.Close() //nolint:errcheck // it has read everything
			<-closed
		})
	}
}

// halfClosed is a pipe whose writing side can be closed.
type halfClosed struct{ net.Conn }

func (halfClosed) CloseWrite() error { return nil }

// TestPeerThatStays: a peer that does not close its side is waited for while it sends something, but no longer than peerTimeout.
func TestPeerThatStays(t *testing.T) {
	for name, x := range map[string]struct{ every, want time.Duration }{
		"silent": {time.Hour, silenceTimeout}, "sending": {silenceTimeout / 2, peerTimeout}, "falling silent": {silenceTimeout * 2, silenceTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				here, there := net.Pipe()
				defer there.Close() //nolint:errcheck // a pipe
				stop := make(chan struct{})
				defer close(stop)
				go func() { // ends with stop, or when the pipe was closed
					for {
						select {
						case <-time.After(x.every):
						case <-stop:
							return
						}
						if _, err := there.Write([]byte("more")); err != nil {
							return
						}
					}
				}()
				box := New(halfClosed{here}, Options{Limit: 10})
				start := time.Now()
				box.Close(time.Minute)
				if took := time.Since(start); took != x.want {
					t.Errorf("closing took %v, want %v", took, x.want)
				}
			})
		})
	}
}
