package mqtt_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/xdg-go/scram"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mqtt"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
	"github.com/turnstone-mq/turnstone/internal/testkit/sockets"
)

// waitTimeout is how long a test waits for an expected event.
const waitTimeout = time.Minute

// broker is a hub in memory with an MQTT endpoint.
type broker struct {
	testing.TB
	fs       vfs.FS
	config   config.Config
	hub      *hub.Hub
	endpoint *mqtt.Endpoint
	dialect  dialect.Dialect // of all virtual hosts; nil for none
	listener net.Listener
	accepted sync.WaitGroup
	ended    sync.Map // address of a peer -> chan struct{}, closed when the broker has done with the connection
}

func newBroker(t testing.TB) *broker {
	c := config.Default()
	c.Storage.Shards = 4
	c.Storage.SegmentBytes = 8 << 20
	c.Limits.Subscriptions = 4
	c.Limits.TopicLevels = 8
	c.Limits.InFlight = 16
	c.Limits.PacketBytes = 1 << 20
	c.Limits.MessageBytes = 1 << 20
	b := &broker{TB: t, fs: vfs.NewMemory(), config: c}
	b.start()
	t.Cleanup(b.stop)
	return b
}

func (b *broker) start() {
	b.Helper()
	logger := slog.New(slog.NewTextHandler(b.Output(), &slog.HandlerOptions{Level: slog.LevelDebug}))
	h := hubtest.Open(b, hub.Options{Config: b.config, FS: b.fs, Logger: digests.Logger(b, b.fs, logger.Handler()), JSONProperties: mapping.JSONProperties})
	b.hub, b.endpoint = h, mqtt.New(endpoint.Options{Hub: h, Logger: logger})
	if b.dialect != nil {
		h.SetDialects(everywhere{b.dialect})
	}
}

// listen accepts on the loopback interface, unless it does already. A test that owns the time cannot: it uses pipe.
func (b *broker) listen() {
	b.Helper()
	if b.listener != nil {
		return
	}
	b.listener = sockets.Listen(b)
	l, e := b.listener, b.endpoint
	b.accepted.Go(func() { // ends when the listener is closed
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			ended := make(chan struct{})
			b.ended.Store(conn.RemoteAddr().String(), ended)                     // ports are used again
			b.accepted.Go(func() { e.Serve(conn, "", func() { close(ended) }) }) // ends with the connection
		}
	})
}

// drop closes a peer's connection without DISCONNECT, and returns when the broker, which has answered it, has seen that.
func (b *broker) drop(p *peer) {
	b.Helper()
	ended, ok := b.ended.Load(p.LocalAddr().String())
	if !ok {
		b.Fatalf("%s: the broker has not accepted the connection", p.name)
	}
	p.Close() //nolint:errcheck // that is the point
	select {
	case <-ended.(chan struct{}):
	case <-time.After(waitTimeout):
		b.Fatalf("%s: the broker did not see that the connection ended", p.name)
	}
}

func (b *broker) stop() {
	b.Helper()
	if b.listener != nil {
		b.listener.Close() //nolint:errcheck // it was open
		b.listener = nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	if err := b.endpoint.Shutdown(ctx); err != nil {
		b.Errorf("shutdown: %v", err)
	}
	b.accepted.Wait()
	if err := b.hub.Close(ctx); err != nil {
		b.Errorf("close: %v", err)
	}
}

// apply makes objects, each as kind and spec.
func (b *broker) apply(objects ...object.Object) {
	b.Helper()
	hubtest.Apply(b, b.hub, "", objects...)
}

// peer is a client that speaks packets.
type peer struct {
	testing.TB
	net.Conn
	name    string
	version packet.Version
	buf     []byte
	scram   *scram.ClientConversation // the exchange at hand
	message string                    // its next message

	waitTimeout time.Duration // with one packet; zero is that of all tests
}

func (b *broker) dial(name string) *peer {
	b.Helper()
	b.listen()
	return &peer{TB: b, Conn: sockets.Dial(b, b.listener.Addr().String(), 0), name: name, version: packet.V311}
}

// read waits for a packet; io.EOF when the broker closed the connection.
func (p *peer) read() (packet.Packet, error) {
	err := p.SetReadDeadline(time.Now().Add(max(p.waitTimeout, waitTimeout)))
	if err != nil && !errors.Is(err, io.ErrClosedPipe) { // a net.Pipe says so when the other end is closed; then the read does, too
		return nil, err
	}
	for {
		size, err := packet.Next(p.buf, 1<<28)
		if err != nil {
			return nil, err
		}
		if size > 0 && size <= len(p.buf) {
			q := packet.New(packet.TypeOf(p.buf))
			err := q.Decode(p.buf[:size:size], p.version)
			p.buf = p.buf[size:]
			return q, err
		}
		chunk := make([]byte, 4096)
		n, err := p.Conn.Read(chunk)
		p.buf = append(p.buf, chunk[:n]...)
		if n == 0 {
			if errors.Is(err, os.ErrDeadlineExceeded) {
				return nil, err
			}
			return nil, io.EOF
		}
	}
}

func (p *peer) send(q packet.Packet) {
	p.Helper()
	p.write(q.Append(nil, p.version))
}

func (p *peer) write(b []byte) {
	p.Helper()
	if _, err := p.Conn.Write(b); err != nil && p.TB != nil {
		p.Logf("%s: write: %v", p.name, err) // the broker may have closed already; a read tells
	}
}

func (p *peer) expect(want string) {
	p.Helper()
	if got := p.next(); got != want {
		p.Fatalf("%s: got %s, want %s", p.name, got, want)
	}
}

// expectAll takes the packets in any order: the broker promises none between an acknowledgement and a message of a persistent session.
func (p *peer) expectAll(want ...string) {
	p.Helper()
	for len(want) > 0 {
		got := p.next()
		i := slices.Index(want, got)
		if i < 0 {
			p.Fatalf("%s: got %s, want one of %q", p.name, got, want)
		}
		want = slices.Delete(want, i, i+1)
	}
}

// next describes the next packet, or how the connection ended.
func (p *peer) next() string {
	p.Helper()
	q, err := p.read()
	switch err {
	case nil:
		return p.scramDescribed(q, describe(q))
	case io.EOF:
		return "closed"
	}
	return err.Error()
}

// settle returns when earlier packets have been handed over, and only the expected answers came.
func (p *peer) settle() {
	p.Helper()
	for range 2 { // the second PINGREQ comes with another read than the packets before the first
		p.send(&packet.Pingreq{})
		p.expect("pingresp")
	}
}

func (b *broker) queue(name, filter string) {
	b.Helper()
	q := objecttest.New(b, object.KindQueue, "/", name, object.QueueSpec{Durable: true})
	binding := object.BindingSpec{Source: "amq.topic", Destination: name, DestinationType: "queue", RoutingKey: topic.Swap(filter)}
	o := objecttest.New(b, object.KindBinding, "/", binding.Name(), binding)
	b.apply(q, o)
}

// events has events of these kinds published in the virtual host "/".
func (b *broker) events(kinds []string) {
	b.Helper()
	var spec object.VirtualHostSpec
	for _, k := range kinds {
		spec.Events = append(spec.Events, object.EventKind(k))
	}
	b.apply(objecttest.New(b, object.KindVirtualHost, "", "/", spec))
}

func (b *broker) user(name string, limits object.UserLimits) {
	b.Helper()
	b.allow(name, object.UserSpec{Password: name, Limits: limits})
}

func (b *broker) hashed(name string) {
	b.Helper()
	hash, err := auth.Hash(name)
	if err != nil {
		b.Fatal(err)
	}
	b.allow(name, object.UserSpec{PasswordHash: hash})
}

func (b *broker) allow(name string, spec object.UserSpec) {
	b.Helper()
	b.apply(objecttest.New(b, object.KindUser, "", name, spec))
	b.permit(name, "ok/#")
}

// permit lets a user publish and subscribe to the topics that filters match alone.
func (b *broker) permit(user string, filters ...string) {
	b.Helper()
	spec := object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"}
	for _, f := range filters {
		spec.Topics = append(spec.Topics, object.TopicRule{Filter: f, Publish: true, Subscribe: true})
	}
	b.grant(user, spec)
}

func (b *broker) grant(user string, spec object.PermissionSpec) {
	b.Helper()
	b.apply(objecttest.New(b, object.KindPermission, "/", user, spec))
}

// remove deletes an object that is in no virtual host.
func (b *broker) remove(kind object.Kind, name string) {
	b.Helper()
	c := object.Change{Object: object.Object{Key: object.Key{Kind: kind, Name: name}}, Delete: object.DeleteAlways}
	if r, err := b.hub.Apply(context.Background(), "", []object.Change{c}, hub.ApplyOptions{}); err != nil || r[0].Outcome != object.Deleted {
		b.Fatal(r, err)
	}
}
