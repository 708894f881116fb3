package endpoint

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
)

// An Inspectable is an authenticated connection as package management sees it. Any goroutine may call its methods, also
// after the connection has ended. Only Stop wakes a parked connection.
type Inspectable interface {
	// Summary is cheap enough to be called for every connection, again and again.
	Summary() Summary
	// Describe returns everything but the rates.
	Describe() client.Connection
	// ListChannels returns the open channels, with their own fields and none of the connection's.
	ListChannels() []client.Channel
	Stop(cause error)
}

// A Summary has the facts of a connection that take no lock and no allocation to read.
type Summary struct {
	ID                uint64
	VirtualHost, User string
	Channels          int
	Publishers        int    // open channels that have published; 1 for an MQTT connection that has
	Received, Sent    uint64 // bytes
	Access            *auth.Access
}

// Summary implements Inspectable.
func (c *Conn) Summary() Summary {
	return Summary{
		ID: c.Origin, VirtualHost: c.Host.Name(), User: c.Access.User(), Channels: int(c.Channels.Load()),
		Publishers: int(c.Publishers.Load()), Received: c.In.read.Load(), Sent: c.Out.BytesWritten(), Access: c.Access,
	}
}

// State describes a connection that has been live.
func (c *Conn) State() client.ConnectionState {
	protocol, clientID := c.handler.Identity()
	return client.ConnectionState{
		ID: c.Origin, Protocol: protocol, VirtualHost: c.Host.Name(), User: c.Access.User(), ClientID: clientID, Peer: c.Address(),
		TLS: TLSState(c.In.conn) != nil, Since: c.Since(), Channels: int(c.Channels.Load()),
	}
}

// Describe returns the fields that connections of all protocols have. A handler's own Describe adds the rest.
func (c *Conn) Describe() client.Connection {
	d := client.Connection{
		ConnectionState: c.State(), Local: addressOf(c.In.conn.LocalAddr()), Blocked: blockedBy[c.Blockage.Limit()],
		ReceivedBytes: c.In.read.Load(), SentBytes: c.Out.BytesWritten(), LoginSource: c.Access.LoginSource(),
	}
	if d.Blocked == "" && c.Out.Full() {
		d.Blocked = client.BlockedByBackpressure
	}
	if s := TLSState(c.In.conn); s != nil {
		d.TLSVersion, d.TLSCipher = tls.VersionName(s.Version), tls.CipherSuiteName(s.CipherSuite)
	}
	return d
}

// Link returns the details of the socket for an event.
func (c *Conn) Link() *events.Link {
	return &events.Link{Local: addressOf(c.In.conn.LocalAddr()), Secure: TLSState(c.In.conn) != nil, ReceivedBytes: c.In.read.Load(), SentBytes: c.Out.BytesWritten()}
}

// ListChannels returns nothing. The handler of a protocol with channels has its own.
func (c *Conn) ListChannels() []client.Channel { return nil }

// Address returns the client's address with its port.
func (c *Conn) Address() string { return addressOf(c.In.conn.RemoteAddr()) }

// LogValue names the connection in the log, by its client and its listener.
func (c *Conn) LogValue() slog.Value {
	attrs := []slog.Attr{slog.String("client", c.Address()), slog.String("listener", addressOf(c.In.conn.LocalAddr()))}
	if c.Live() {
		s := c.State()
		attrs = append(attrs, slog.String("protocol", s.Protocol), slog.String("vhost", s.VirtualHost), slog.String("user", s.User), slog.String("clientID", s.ClientID))
	}
	return slog.GroupValue(attrs...)
}

// Log writes a line about the connection.
func (c *Conn) Log(level slog.Level, msg string, args ...any) {
	c.endpoint.Logger.Log(context.Background(), level, msg, append([]any{"protocol", c.endpoint.wire.Name, "peer", c.Address()}, args...)...)
}

var blockedBy = map[counters.Limit]client.Blocked{
	counters.MemoryLimit: client.BlockedByMemory, counters.PeerMemoryLimit: client.BlockedByMemory,
	counters.DiskLimit: client.BlockedByDisk, counters.RateLimit: client.BlockedByRate, counters.BacklogLimit: client.BlockedByBacklog,
	counters.PeerLimit: client.BlockedByBacklog,
}

// ErrForced matches every Forced.
var ErrForced = errors.New("closed by an administrator")

// Forced is the cause with which management ends a connection. Its text is the reason that the client gets.
type Forced string

func (f Forced) Error() string { return string(f) }

// Is reports whether target is ErrForced.
func (Forced) Is(target error) bool { return target == ErrForced }
