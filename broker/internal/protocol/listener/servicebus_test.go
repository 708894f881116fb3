package listener

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coder/websocket"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/internal/testkit/sockets"
)

// serveServiceBus starts a listener whose API describes its requests, and returns its address.
func (s *site) serveServiceBus(t *testing.T, scheme string, o ServiceBus) string {
	s.Certificates.current.Store(&tls.Config{Certificates: []tls.Certificate{certs.SelfSigned("broker")}})
	l := sockets.Listen(t)
	o.API = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := Credentials(r)
		fmt.Fprintf(w, "api %s peer=%v tls=%v", c.Listener, c.Peer, r.TLS != nil)
	})
	s.stops = append(s.stops, s.ServeServiceBus(t.Context(), scheme+"://test", l, o))
	t.Cleanup(func() {
		if err := s.stop(); err != nil {
			t.Error(err)
		}
		if s.routes[0].FrontEnd.(*echo).serving.Wait(); s.open.Load() != 0 {
			t.Errorf("%d connections are counted after the end", s.open.Load())
		}
	})
	return l.Addr().String()
}

func secured(conn net.Conn, protocols ...string) net.Conn {
	return tls.Client(conn, &tls.Config{InsecureSkipVerify: true, NextProtos: protocols}) //nolint:gosec // the test's own listener
}

// answerTo sends the head of a request, and returns the status and the body of the response, or the error.
func answerTo(conn net.Conn, line string, headers ...string) string {
	if !strings.HasPrefix(strings.Join(headers, ""), "Host") {
		headers = append(headers, "Host: localhost:5672")
	}
	fmt.Fprintf(conn, "%s HTTP/1.1\r\n%s\r\n\r\n", line, strings.Join(headers, "\r\n"))
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // the caller compares what has come
	return fmt.Sprint(response.StatusCode, " ", string(body))
}

func TestServiceBusPortServesEverything(t *testing.T) {
	s, e := withHub(t, 100)
	address := s.serveServiceBus(t, "sb", ServiceBus{Certificates: s.Certificates})
	for _, first := range []string{"AMQP\x03\x01\x00\x00", "AMQP\x00\x00\x09\x01", "\x10\x00"} {
		for i, conn := range []net.Conn{sockets.Dial(t, address, testTimeout), secured(sockets.Dial(t, address, testTimeout)), secured(sockets.Dial(t, address, testTimeout), "amqp")} {
			fmt.Fprint(conn, first)
			got := make([]byte, len(first))
			if _, err := io.ReadFull(conn, got); string(got) != first || (endpoint.TLSState(<-e.served) != nil) != (i > 0) {
				t.Errorf("%q over connection %d: got %q, %v", first, i, got, err)
			}
		}
	}
	for i, conn := range []net.Conn{sockets.Dial(t, address, testTimeout), secured(sockets.Dial(t, address, testTimeout)), secured(sockets.Dial(t, address, testTimeout), "h2", "http/1.1")} {
		for range 2 {
			if got, want := answerTo(conn, "PUT /orders"), fmt.Sprint("200 api sb://test peer=127.0.0.1 tls=", i > 0); got != want {
				t.Errorf("connection %d: got %s", i, got)
			}
		}
	}
	for url, subprotocol := range map[string]string{"ws://" + address + serviceBusWebSocketPath: "AMQPWSB10", "wss://" + address + serviceBusWebSocketPath + "/": "amqp"} {
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}                              //nolint:gosec // as above
		ws, _, err := websocket.Dial(t.Context(), url, &websocket.DialOptions{HTTPClient: client, Subprotocols: []string{"mqtt", subprotocol}}) //nolint:bodyclose // the library does
		if err != nil {
			t.Fatal(err)
		}
		if err := pings(websocket.NetConn(t.Context(), ws, websocket.MessageBinary)); err != nil || ws.Subprotocol() != subprotocol {
			t.Fatalf("%s: %q, %v", url, ws.Subprotocol(), err)
		}
		if conn := <-e.served; !endpoint.Peer(conn).IsLoopback() || (endpoint.TLSState(conn) != nil) != (subprotocol == "amqp") {
			t.Errorf("%s: peer %v", url, endpoint.Peer(conn))
		}
		ws.CloseNow() //nolint:errcheck // the test is over
	}
}

func TestSecureServiceBusPortInsistsOnTLS(t *testing.T) {
	s, _ := withHub(t, 100)
	address := s.serveServiceBus(t, "sbs", ServiceBus{Certificates: s.Certificates})
	if got := answerTo(secured(sockets.Dial(t, address, testTimeout)), "GET /a"); got != "200 api sbs://test peer=127.0.0.1 tls=true" {
		t.Errorf("with TLS: got %s", got)
	}
	for _, first := range []string{"GET /a HTTP/1.0\r\n\r\n", "AMQP\x03\x01\x00\x00"} {
		conn := sockets.Dial(t, address, testTimeout)
		fmt.Fprint(conn, first)
		if n, _ := conn.Read(make([]byte, 1)); n > 0 {
			t.Errorf("%q without TLS gets an answer", first)
		}
	}
}

func TestServiceBusRequests(t *testing.T) {
	s, _ := withHub(t, 100)
	var down atomic.Bool
	address := s.serveServiceBus(t, "sb", ServiceBus{Problems: func() []string { return map[bool][]string{true: {"broker is stopping"}}[down.Load()] }})
	for _, c := range [][]string{
		{`200 {"status":"healthy"`, "GET /health"},
		{"200 api", "GET /health?api-version=2021-05"},
		{"200 api", "GET /health", "Authorization: x"},
		{"200 api", "DELETE /health"},
		{"peer=127.0.0.1", "GET /a", "Origin: http://localhost:3000"},
		{"peer=invalid", "GET /a", "Origin: https://page.example"},
		{"peer=invalid", "GET /a", "Host: page.example:5672"},
		{"peer=invalid", "GET /a", "X-Forwarded-For: 192.0.2.7"},
		{"426", "GET " + serviceBusWebSocketPath},
		{"431", "GET /a", "Long: " + strings.Repeat("x", 70<<10)},
		{"400", "NO REQUEST AT ALL"},
		{"", "\x00"},
	} {
		if got := answerTo(sockets.Dial(t, address, testTimeout), c[1], c[2:]...); !strings.Contains(got, c[0]) {
			t.Errorf("%.80q: got %s", c, got)
		}
	}
	if down.Store(true); !strings.HasPrefix(answerTo(sockets.Dial(t, address, testTimeout), "GET /health"), `503 {"status":"unhealthy"`) {
		t.Error("a broker with problems is healthy")
	}
	if err := pings(secured(sockets.Dial(t, address, testTimeout))); err == nil {
		t.Error("a listener without certificates serves TLS")
	}
}

func TestServiceBusRequestsCountAsConnections(t *testing.T) {
	s, _ := withHub(t, 1)
	address := s.serveServiceBus(t, "sb", ServiceBus{})
	if got := answerTo(sockets.Dial(t, address, testTimeout), "GET /a"); !strings.HasPrefix(got, "200") {
		t.Fatal(got)
	}
	if got := answerTo(sockets.Dial(t, address, testTimeout), "GET /a"); strings.HasPrefix(got, "200") || s.Refused.Load() != 1 {
		t.Errorf("beyond the limit: %s", got)
	}
}
