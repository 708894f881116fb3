package listener

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp091"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mqtt"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
	"github.com/turnstone-mq/turnstone/internal/testkit/sockets"
)

const testTimeout = 20 * time.Second

// echo is a front end that writes its input back.
type echo struct {
	endpoint.FrontEnd
	served  chan net.Conn
	serving sync.WaitGroup
}

func newEcho() *echo { return &echo{served: make(chan net.Conn, 10)} }

func (e *echo) Serve(conn net.Conn, _ string, ended func()) {
	e.serving.Add(1)
	defer e.serving.Done()
	defer ended()
	e.served <- conn
	io.Copy(conn, conn) //nolint:errcheck // until the peer is gone
	conn.Close()        //nolint:errcheck // the peer is gone
}

// A site is a set with the broker's protocols, whose front ends all echo.
type site struct {
	*Set
	stops []func() error
}

// withHub returns a site that serves nothing yet, and its front end.
func withHub(t *testing.T, limit int) (*site, *echo) {
	t.Helper()
	panics.Watch(t)
	c, logger := config.Default(), slog.New(slog.DiscardHandler)
	c.Limits.Connections = limit
	h := hubtest.Open(t, hub.Options{Config: c, Logger: logger})
	s, e := New(Options{Config: c, Logger: logger, MaxFiles: func() int64 { return 100 }, HeaderBytes: 64 << 10}), newEcho()
	s.Attach(h, []Route{{mqtt.Protocol, e}, {amqp10.Protocol, e}, {amqp091.Protocol, e}})
	return &site{Set: s, stops: []func() error{s.CloseSilent}}, e
}

func (s *site) serve(ctx context.Context, scheme string, l net.Listener) {
	s.stops = append(s.stops, s.ServeClients(ctx, scheme, l))
}

func (s *site) stop() (err error) {
	for _, stop := range slices.Backward(s.stops) {
		err = errors.Join(err, stop())
	}
	s.Wait()
	return err
}

func pings(conn io.ReadWriter) error {
	if _, err := conn.Write([]byte("ping")); err != nil {
		return err
	}
	_, err := io.ReadFull(conn, make([]byte, 4))
	return err
}

// closedListener has no connections.
type closedListener struct{ net.Listener }

func (closedListener) Accept() (net.Conn, error) { return nil, net.ErrClosed }

func TestListenerPausesBeforeItAccepts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Options{
			Config: config.Default(), Logger: slog.New(slog.DiscardHandler), MaxFiles: func() int64 { return 100 },
			AcceptPause: func() time.Duration { return time.Second },
		})
		start := time.Now()
		s.ServeClients(t.Context(), "mqtt", closedListener{})
		if s.Wait(); time.Since(start) != time.Second {
			t.Errorf("the listener has paused for %v, want 1s", time.Since(start))
		}
	})
}

// TestConnectionsAreLimited: one more is closed at once, and one that ends makes room.
func TestConnectionsAreLimited(t *testing.T) {
	s, e := withHub(t, 1)
	l := sockets.Listen(t)
	s.serve(t.Context(), "mqtt", l)
	first := sockets.Dial(t, l.Addr().String(), testTimeout)
	if err := pings(first); err != nil {
		t.Fatal(err)
	}
	<-e.served
	if _, err := sockets.Dial(t, l.Addr().String(), testTimeout).Read(make([]byte, 1)); err == nil {
		t.Error("a connection over the limit is served")
	}
	if n := s.Refused.Load(); n != 1 {
		t.Errorf("%d connections counted as refused, wanted 1", n)
	}
	first.Close() //nolint:errcheck // to make room
	var served bool
	for limit := time.Now().Add(testTimeout); !served && time.Now().Before(limit); {
		served = pings(sockets.Dial(t, l.Addr().String(), testTimeout)) == nil // the place becomes free soon after the close
	}
	if !served {
		t.Error("the place of a connection that ended is not given again")
	}
	for len(e.served) > 0 {
		conn := <-e.served
		conn.Close() //nolint:errcheck // as an endpoint's Shutdown would
	}
	if err := s.stop(); err != nil {
		t.Error(err)
	}
}

// TestWebSocket: the accepted subprotocols, and the input that ends the connection. [MQTT-6.0.0-4]
func TestWebSocket(t *testing.T) {
	s, e := withHub(t, 10)
	server := httptest.NewServer(s.webSocket("ws"))
	defer server.Close()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	for _, protocol := range []string{"mqtt", "mqttv3.1", "amqp"} {
		ws, response, err := websocket.Dial(ctx, server.URL, &websocket.DialOptions{
			Subprotocols: []string{protocol}, HTTPHeader: http.Header{"Origin": {"https://elsewhere.example"}},
		})
		if err != nil {
			t.Fatalf("%s: %v", protocol, err)
		}
		if got := response.Header.Get("Sec-Websocket-Protocol"); got != protocol {
			t.Errorf("subprotocol %q, wanted %q", got, protocol)
		}
		conn := websocket.NetConn(ctx, ws, websocket.MessageBinary)
		if err := pings(conn); err != nil {
			t.Errorf("%s: %v", protocol, err)
		}
		served := <-e.served
		if host, _, err := net.SplitHostPort(served.RemoteAddr().String()); err != nil || host != "127.0.0.1" {
			t.Errorf("the endpoint sees the peer as %v", served.RemoteAddr())
		}
		ws.Close(websocket.StatusNormalClosure, "") //nolint:errcheck // it was used
	}
	// A text message ends the connection. [MQTT-6.0.0-1]
	ws, _, err := websocket.Dial(ctx, server.URL, &websocket.DialOptions{Subprotocols: []string{"mqtt"}})
	if err != nil {
		t.Fatal(err)
	}
	if err := ws.Write(ctx, websocket.MessageText, []byte("ping")); err != nil {
		t.Fatal(err)
	}
	if _, _, err := ws.Read(ctx); websocket.CloseStatus(err) != websocket.StatusUnsupportedData {
		t.Errorf("after a text message: %v", err)
	}
	// So does a client that asks for another protocol. [MQTT-6.0.0-3]
	ws, _, err = websocket.Dial(ctx, server.URL, &websocket.DialOptions{Subprotocols: []string{"stomp"}})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := ws.Read(ctx); websocket.CloseStatus(err) != websocket.StatusPolicyViolation {
		t.Errorf("with another subprotocol: %v", err)
	}
}

// A client that comes to the wrong port leaves a line in the log, a health check does not.
func TestTurnedAway(t *testing.T) {
	for what, want := range map[string]slog.Level{"": slog.LevelDebug, "\x10\x0c\x00\x04MQTT\x04\x02": slog.LevelInfo} {
		near, far := net.Pipe()
		go func() {
			io.WriteString(near, what) //nolint:errcheck // the server may have left
			near.Close()               //nolint:errcheck // a test's
		}()
		err := tls.Server(far, &tls.Config{Certificates: []tls.Certificate{{}}}).HandshakeContext(t.Context())
		if got := turnedAway(err); got != want {
			t.Errorf("%q: %v is logged at %v, want %v", what, err, got, want)
		}
		far.Close() //nolint:errcheck // a test's
	}
}
