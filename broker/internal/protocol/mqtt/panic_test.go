package mqtt_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mqtt"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// errorLog keeps the records logged as an error, or at the level minimum, and panics for one text.
type errorLog struct {
	panicAt string
	minimum slog.Leveler

	mu    sync.Mutex
	lines bytes.Buffer
}

func (l *errorLog) Enabled(context.Context, slog.Level) bool { return true }
func (l *errorLog) WithAttrs([]slog.Attr) slog.Handler       { return l }
func (l *errorLog) WithGroup(string) slog.Handler            { return l }

func (l *errorLog) Handle(ctx context.Context, r slog.Record) error {
	if l.panicAt != "" && strings.Contains(r.Message, l.panicAt) {
		panic("in a log line")
	}
	if r.Level < l.minimum.Level() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return slog.NewTextHandler(&l.lines, nil).Handle(ctx, r)
}

func (l *errorLog) text() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lines.String()
}

// watched is a broker whose errors are kept.
func watched(t *testing.T, panicAt string) (*broker, *errorLog) {
	b := newBroker(t)
	l := &errorLog{panicAt: panicAt, minimum: slog.LevelError}
	if err := b.endpoint.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.endpoint = mqtt.New(endpoint.Options{Hub: b.hub, Logger: slog.New(l)})
	return b, l
}

func (b *broker) panicking(name string) (p *peer, conn *panics.Conn, ended chan struct{}) {
	client, conn := panics.Pair(b)
	ended = make(chan struct{})
	b.accepted.Go(func() { b.endpoint.Serve(conn, "", func() { close(ended) }) }) // ends with the connection
	return &peer{TB: b, Conn: client, name: name, version: packet.V311}, conn, ended
}

// TestPanicEndsTheConnection: with all that it had, so that its client can continue with another one, and nothing else.
func TestPanicEndsTheConnection(t *testing.T) {
	panics.Expect(t)
	for name, fail := range map[string]func(*panics.Conn){
		"reader": func(c *panics.Conn) { c.PanicInRead.Store(true) },
		"writer": func(c *panics.Conn) { c.PanicInWrite.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			b, log := watched(t, "")
			b.user("only", object.UserLimits{MaxConnections: 1})
			connect := &packet.Connect{Version: packet.V311, ClientID: "a", Username: []byte("only"), Password: []byte("only")}
			p, conn, ended := b.panicking("a")
			p.send(connect)
			p.expect("connack 00")
			p.subscribe("ok/t", 1)
			p.send(&packet.Publish{Topic: []byte("ok/t"), QoS: 1, PacketID: 7, Payload: []byte("kept")})
			p.expectAll("puback 7", `publish ok/t "kept" qos=1 id=1`) // it stays unacknowledged
			before := crash.Contained()
			fail(conn)
			p.send(&packet.Pingreq{})
			p.expect("closed")
			<-ended
			if n := crash.Contained() - before; n != 1 || strings.Count(log.text(), "internal error") != 1 || !strings.Contains(log.text(), "panics.go") {
				t.Errorf("%d panics, log %s", n, log.text())
			}
			again := b.pipe("again")
			again.send(connect)
			again.expect("connack 00 present")
			again.expect(`publish ok/t "kept" qos=1 id=1 dup`)
			again.settle()
			again.Close() //nolint:errcheck // done with it
		})
	}
}

// TestPanicInCallback: the calling operation of the hub continues.
func TestPanicInCallback(t *testing.T) {
	panics.Expect(t)
	b, log := watched(t, "queue of a subscription is gone")
	b.queue("q", "x")
	p, _, ended := b.panicking("a")
	p.send(&packet.Connect{Version: packet.V311, ClientID: "a", CleanStart: true})
	p.expect("connack 00")
	p.subscribe("$queue/q", 1)
	other := b.pipe("other")
	other.send(&packet.Connect{Version: packet.V311, ClientID: "b", CleanStart: true})
	other.expect("connack 00")
	gone := object.Change{Object: object.Object{Key: object.Key{Kind: object.KindQueue, VirtualHost: "/", Name: "q"}, Spec: []byte("{}")}, Delete: object.DeleteAlways}
	if _, err := b.hub.Apply(t.Context(), "", []object.Change{gone}, hub.ApplyOptions{}); err != nil {
		t.Fatal(err)
	}
	p.expect("closed")
	<-ended
	if !strings.Contains(log.text(), "in a log line") {
		t.Errorf("log %s", log.text())
	}
	other.settle()
	other.Close() //nolint:errcheck // done with it
	b.queue("q", "x")
}

// TestRefusedLoginIsLogged: with its reason, and before the client gets the refusal, since the broker may end the connection then.
func TestRefusedLoginIsLogged(t *testing.T) {
	b, log := watched(t, "")
	log.minimum = slog.LevelWarn
	b.user("known", object.UserLimits{})
	for why, c := range map[string]packet.Connect{
		"user name or password is wrong": {Username: []byte("known"), Password: []byte("wrong")},
		"it does not exist":              {Username: []byte("nowhere:known"), Password: []byte("known")},
	} {
		p := b.pipe("a")
		c.Version, c.ClientID = packet.V311, "a"
		p.send(&c)
		if _, err := io.ReadFull(p, make([]byte, 1)); err != nil { // the broker goes on when it is all read
			t.Fatal(err)
		}
		if text := log.text(); !strings.Contains(text, "login refused") || !strings.Contains(text, why) {
			t.Errorf("%q is not in the log: %s", why, text)
		}
		p.Close() //nolint:errcheck // done with it
	}
}
