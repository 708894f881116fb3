package link

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/dial"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A site is a broker in a bubble that runs links, with a web service. Below /stalled, that service is silent until it has recovered.
type site struct {
	*testing.T
	hub          *hub.Hub
	ann          *inproc.Client
	web          *webService
	hasRecovered atomic.Bool
	taken        sync.Map                          // has each request that the web service has answered
	peer         atomic.Pointer[endpoint.FrontEnd] // serves all ports but that of the web service
}

type request struct {
	path  string
	bytes int64
}

const siteBudget = 16 << 20

func withSite(t *testing.T, test func(*site)) {
	c := config.Default()
	c.Limits.MemoryBudgetBytes = siteBudget
	withSiteOf(t, c, test)
}

// openSite returns a site that runs no links. The caller closes its hub.
func openSite(t *testing.T, c config.Config) *site {
	s := &site{T: t, web: &webService{conns: make(chan net.Conn), requests: make(map[string]int)}}
	var err error
	s.hub, err = hub.Open(hub.Options{Config: c, FS: vfs.NewMemory(), Dir: "journal", Formats: mapping.Formats{Logger: slog.Default()}})
	s.check(err)
	hubtest.Put(s, s.hub, object.KindUser, "", "ann", `{"password": "secret", "tags": ["administrator"]}`)
	hubtest.Put(s, s.hub, object.KindPermission, "/", "ann", `{"configure": ".*", "write": ".*", "read": ".*"}`)
	access, err := s.hub.Authority().Authenticate(t.Context(), auth.Credentials{User: "ann", Password: "secret", VirtualHost: "/"})
	s.check(err)
	s.ann, err = inproc.Connect(s.hub, access)
	s.check(err)
	return s
}

func withSiteOf(t *testing.T, c config.Config, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		s := openSite(t, c)
		defer func() { s.check(s.hub.Close(context.Background())) }()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		server := &http.Server{Handler: s}
		var serving, linking sync.WaitGroup
		serving.Go(func() { server.Serve(s.web) }) //nolint:errcheck // it ends with Close
		linking.Go(func() {
			New(Options{Hub: s.hub, Logger: slog.New(slog.DiscardHandler), Network: dial.Guard{Connect: s.connect}}).Run(ctx)
		})
		defer serving.Wait()
		defer server.Close() //nolint:errcheck // its listener cannot fail
		defer linking.Wait()
		defer stop()
		test(s)
	})
}

func (s *site) connect(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	peer := s.peer.Load()
	if peer == nil || to.Port() == 80 {
		return s.web.connect(ctx, to)
	}
	near, far := net.Pipe()
	go (*peer).Serve(loopback{far}, "", func() {}) // ends with the connection
	return near, nil
}

// loopback is a pipe with the address of this machine.
type loopback struct{ net.Conn }

func (loopback) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	size, _ := io.Copy(io.Discard, r.Body) // a request that is cut short gets no answer
	answer := time.After(0)
	if strings.HasPrefix(r.URL.Path, "/stalled") {
		answer = nil
		if s.hasRecovered.Load() {
			answer = time.After(3 * minStallTimeout)
		}
	}
	select {
	case <-answer:
		s.web.ServeHTTP(w, r)
		s.taken.Store(request{r.URL.Path, size}, true)
	case <-r.Context().Done():
	}
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func payloadOf(bytes int) []byte { return fmt.Appendf(nil, `{"a": "%s"}`, strings.Repeat("a", bytes)) }

func (s *site) publish(topic string, qos uint8, bytes int) {
	s.Helper()
	_, err := s.ann.Publish(s.Context(), &inproc.Outgoing{Message: message.Message{
		Encoding: message.MQTT, Exchange: "amq.topic", Key: topic, QoS: qos, Durable: qos > 0, Payload: payloadOf(bytes),
	}})
	s.check(err)
}

func (s *site) requests(path string) int {
	s.web.mu.Lock()
	defer s.web.mu.Unlock()
	return s.web.requests[path]
}

func TestStalledRulesAndLinksGiveTheirMemoryBack(t *testing.T) {
	const (
		stalled, messages, bytes = 12, 2, 400 << 10
		// A delivery that went back as a failed one would end its message.
		limits = `{"x-queue-type": "quorum", "x-delivery-limit": 0}`
	)
	withSite(t, func(s *site) {
		s.web.isUp.Store(true)
		rule := func(name, topic string) {
			hubtest.Put(s, s.hub, object.KindRule, "/", name, `{"user": "ann", "sql": "SELECT *, topic() AS t FROM '`+topic+`'", "queueArguments": `+limits+`,
				"actions": [{"webhook": {"url": "http://127.0.0.1/`+name+`"}}]}`)
		}
		rule("healthy", "h")
		for n := range stalled {
			rule(fmt.Sprint("stalled-rule-", n), "t")
			name := fmt.Sprint("stalled-link-", n)
			hubtest.Put(s, s.hub, object.KindLink, "/", name, `{"user": "ann", "source": {"exchange": "amq.topic", "routingKey": "t", "queueArguments": `+limits+`},
				"target": {"urls": ["http://127.0.0.1/`+name+`"]}}`)
		}
		time.Sleep(time.Second) // of the bubble's clock, as all below
		for range messages {
			s.publish("t", 1, bytes)
		}
		for n := 1; n <= 3; n++ {
			time.Sleep(10 * time.Second)
			s.publish("h", 1, bytes)
			time.Sleep(5 * time.Second)
			held := s.hub.Budget().Kinds()[budget.Links].Bytes
			if s.requests("/healthy") != n || held == 0 || held > siteBudget/2 {
				s.Fatalf("the healthy rule has passed on %d of %d messages, and links hold %d bytes", s.requests("/healthy"), n, held)
			}
		}
		s.hasRecovered.Store(true)
		time.Sleep(5 * time.Minute)
		for n := range stalled {
			rule, link := s.requests(fmt.Sprint("/stalled-rule-", n)), s.requests(fmt.Sprint("/stalled-link-", n))
			if rule < messages || link < messages {
				s.Errorf("of %d messages, rule %d has passed on %d, and its link %d", messages, n, rule, link)
			}
		}
		if held := s.hub.Budget().Kinds()[budget.Links].Bytes; held != 0 {
			s.Errorf("idle links hold %d bytes", held)
		}
	})
}

func TestBridgeDropsWhileItsPeerIsAway(t *testing.T) {
	withSite(t, func(s *site) {
		kept := map[object.LinkDrop]int{"": 5, object.LinkDropQoS0: 2, object.LinkDropAll: 0}
		for drop := range kept {
			hubtest.Put(s, s.hub, object.KindLink, "/", "drops"+string(drop), `{"user": "ann", "topics": [{"filter": "t"}], "dropWhileAway": "`+string(drop)+`",
				"target": {"urls": ["mqtt://127.0.0.1"]}}`)
		}
		time.Sleep(time.Second)
		for _, qos := range []uint8{0, 1, 0, 1, 0} {
			s.publish("t", qos, 1)
		}
		time.Sleep(time.Second)
		for drop, want := range kept {
			if got := s.ann.Host().Queues.Lookup("link:drops" + string(drop)).Count().Ready; got != want {
				s.Errorf("with dropWhileAway %q, %d messages wait instead of %d", drop, got, want)
			}
		}
	})
}

func TestEachVirtualHostHasPlacesForLinks(t *testing.T) {
	h := hubtest.Open(t, hub.Options{Config: config.Default(), Logger: slog.Default()})
	s := &site{T: t, hub: h}
	hubtest.Put(s, s.hub, object.KindVirtualHost, "", "other", `{}`)
	hubtest.Put(s, s.hub, object.KindUser, "", "ann", `{"password": "secret", "tags": ["administrator"]}`)
	for kind, spec := range map[object.Kind]string{
		object.KindLink: `{"user": "ann", "paused": true, "source": {"queue": "a"}, "target": {"queue": "b"}}`,
		object.KindRule: `{"user": "ann", "disabled": true, "sql": "SELECT * FROM 't'", "actions": [{"webhook": {"url": "http://127.0.0.1"}}]}`,
	} {
		changes := make([]object.Change, 2001)
		for n := range changes {
			changes[n].Object = object.Object{Key: object.Key{Kind: kind, VirtualHost: "/", Name: fmt.Sprint(n)}, Spec: json.RawMessage(spec)}
		}
		_, err := h.Apply(t.Context(), "", changes, hub.ApplyOptions{})
		s.check(err)
		if all, _ := h.Catalog().List("", kind); len(all) != 2000 {
			t.Errorf("one virtual host has %d objects of the kind %s", len(all), kind)
		}
		hubtest.Put(s, s.hub, kind, "other", "first", spec)
	}
}

func TestConnectionsOfSourcesKeepToTheirShare(t *testing.T) {
	b := budget.New(func() int64 { return siteBudget })
	f := &flow{budget: b, vhost: "/"}
	var err error
	for n := 0; err == nil && n < 1000; n++ {
		_, err = f.takeBuffers()
	}
	if !errors.Is(err, budget.ErrExhausted) || b.Used() > siteBudget/3 {
		t.Errorf("the connections hold %d bytes, and the last one gets %v", b.Used(), err)
	}
}
