package link

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/dial"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A webService is a net.Listener in memory that refuses connections until it is up.
type webService struct {
	isUp  atomic.Bool
	conns chan net.Conn

	mu       sync.Mutex
	requests map[string]int // by path
}

func (s *webService) connect(context.Context, netip.AddrPort) (net.Conn, error) {
	if !s.isUp.Load() {
		return nil, syscall.ECONNREFUSED
	}
	client, server := net.Pipe()
	s.conns <- server
	return client, nil
}

func (s *webService) Accept() (net.Conn, error) {
	if conn, ok := <-s.conns; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (s *webService) Close() error {
	close(s.conns)
	return nil
}

func (s *webService) Addr() net.Addr { return new(net.TCPAddr) }

func (s *webService) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body) //nolint:errcheck // only the request counts
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests[r.URL.Path]++
}

// TestOutageOfAnHourLosesNothing has links that hold their messages, links that wait without a consumer, and rules. Their queues have
// the shortest limits that a waiting link could use up.
func TestOutageOfAnHourLosesNothing(t *testing.T) {
	const (
		messages = 5
		limits   = `{"x-queue-type": "quorum", "x-lock-duration": 30000, "x-delivery-limit": 0, "x-consumer-timeout": 60000, "x-expires": 60000}`
		exchange = `{"exchange": "amq.topic", "routingKey": "t", "queueArguments": ` + limits + `}`
	)
	synctest.Test(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		h := hubtest.Open(t, hub.Options{Config: config.Default()})
		hubtest.Put(t, h, object.KindUser, "", "ann", `{"password": "secret", "tags": ["administrator"]}`)
		hubtest.Put(t, h, object.KindPermission, "/", "ann", `{"configure": ".*", "write": ".*", "read": ".*"}`)
		hubtest.Put(t, h, object.KindQueue, "/", "source", `{"durable": true, "arguments": `+limits+`}`)
		hubtest.Put(t, h, object.KindBinding, "/", "", `{"source": "amq.topic", "destination": "source", "destinationType": "queue", "routingKey": "t"}`)
		hubtest.Put(t, h, object.KindLink, "/", "holds", `{"user": "ann", "source": `+exchange+`, "target": {"urls": ["http://127.0.0.1/link"]}}`)
		hubtest.Put(t, h, object.KindLink, "/", "buffer", `{"user": "ann", "source": `+exchange+`, "target": {"queue": "out", "predeclared": true}}`)
		hubtest.Put(t, h, object.KindLink, "/", "queue", `{"user": "ann", "source": {"queue": "source"}, "target": {"queue": "out", "predeclared": true}}`)
		hubtest.Put(t, h, object.KindRule, "/", "calls", `{"user": "ann", "sql": "SELECT * FROM 't'", "queueArguments": `+limits+`,
			"actions": [{"webhook": {"url": "http://127.0.0.1/rule"}}]}`)

		web := &webService{conns: make(chan net.Conn), requests: make(map[string]int)}
		server := &http.Server{Handler: web}
		var running sync.WaitGroup
		ctx, stop := context.WithCancel(t.Context())
		running.Go(func() { server.Serve(web) }) //nolint:errcheck // it ends with Close
		running.Go(func() {
			New(Options{Hub: h, Logger: slog.New(slog.DiscardHandler), Network: dial.Guard{Connect: web.connect}}).Run(ctx)
		})
		defer running.Wait()
		defer server.Close() //nolint:errcheck // its listener cannot fail
		defer stop()
		time.Sleep(time.Second) // of the bubble's clock, as all below

		access, err := h.Authority().Authenticate(ctx, auth.Credentials{User: "ann", Password: "secret", VirtualHost: "/"})
		check(err)
		ann, err := inproc.Connect(h, access)
		check(err)
		for range messages {
			_, err := ann.Publish(ctx, &inproc.Outgoing{Message: message.Message{
				Encoding: message.MQTT, Exchange: "amq.topic", Key: "t", QoS: 1, Durable: true, Payload: []byte("{}"),
			}})
			check(err)
		}
		time.Sleep(time.Hour)
		web.isUp.Store(true)
		hubtest.Put(t, h, object.KindQueue, "/", "out", `{"durable": true}`)
		time.Sleep(time.Minute)

		web.mu.Lock()
		defer web.mu.Unlock()
		if queued := ann.Host().Queues.Lookup("out").Count().Ready; queued != 2*messages || web.requests["/link"] != messages || web.requests["/rule"] != messages {
			t.Errorf("of %d messages for each, two links have brought %d to the queue, and the web service has %v", messages, queued, web.requests)
		}
	})
}
