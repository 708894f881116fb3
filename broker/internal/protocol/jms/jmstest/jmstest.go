// Package jmstest runs the front ends of STOMP and OpenWire over a hub in memory, for their tests.
package jmstest

import (
	"context"
	"crypto/rand"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/sockets"
)

// WaitTimeout bounds each wait of a test.
const WaitTimeout = 30 * time.Second

// A Broker is a front end on loopback. Its virtual host "/" has ActiveMQ's destinations, and "rabbit" has not. The user ann with the
// password secret has all permissions in both.
type Broker struct {
	Hub     *hub.Hub
	address string
}

// Config returns a configuration for Start.
func Config() config.Config {
	c := config.Default()
	c.Dialect, c.Storage.Shards, c.Storage.SegmentBytes, c.Limits.MessageBytes = config.DialectActiveMQ, 2, 4<<20, 1<<20
	return c
}

// Start runs a broker until the test ends, which fails if a connection has panicked.
func Start(t testing.TB, p endpoint.Protocol, c config.Config) *Broker {
	t.Helper()
	logger := slog.New(slog.DiscardHandler)
	h := hubtest.Open(t, hub.Options{
		Config: c, Incarnation: rand.Text(), Logger: logger, Formats: mapping.Formats{Logger: logger},
	})
	l := sockets.Listen(t)
	front := p.New(endpoint.Options{Hub: h, Logger: logger, Version: "test"})
	wait := sockets.Serve(l, func(conn net.Conn) { front.Serve(conn, "", func() {}) }) // ends with Shutdown
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), WaitTimeout)
		defer cancel()
		Check(t, l.Close())
		Check(t, front.Shutdown(ctx))
		wait()
		Check(t, h.Close(ctx))
	})
	b := &Broker{Hub: h, address: l.Addr().String()}
	all := object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"}
	hubtest.Put(t, b.Hub, object.KindVirtualHost, "", "rabbit", object.VirtualHostSpec{})
	hubtest.Put(t, b.Hub, object.KindUser, "", "ann", object.UserSpec{Password: "secret"})
	hubtest.Put(t, b.Hub, object.KindPermission, "/", "ann", all)
	hubtest.Put(t, b.Hub, object.KindPermission, "rabbit", "ann", all)
	return b
}

// Dial connects to the front end until the test ends.
func (b *Broker) Dial(t testing.TB) *net.TCPConn {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", b.address)
	Check(t, err)
	t.Cleanup(func() { conn.Close() }) //nolint:errcheck // the test may have closed it
	Check(t, conn.SetDeadline(time.Now().Add(WaitTimeout)))
	return conn.(*net.TCPConn)
}

// ConnectionBytes returns the memory that is counted for all connections.
func (b *Broker) ConnectionBytes() int64 { return b.Hub.Budget().Kinds()[budget.Connections].Bytes }

// Check ends the test with an error.
func Check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
