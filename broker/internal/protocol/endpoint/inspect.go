package endpoint

import (
	"crypto/tls"
	"errors"
	"net"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint/outbox"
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
}

// AppendLive appends the authenticated connections of a protocol, in any order.
func AppendLive[C interface {
	Connection
	Inspectable
}](dst []Inspectable, s *Connections[C]) []Inspectable {
	s.Each(func(c C) {
		if c.Live() {
			dst = append(dst, c)
		}
	})
	return dst
}

// Describe returns the fields that connections of all protocols have.
func Describe(state client.ConnectionState, conn net.Conn, in *Buffer, out *outbox.Outbox, b *counters.Blockage) client.Connection {
	d := client.Connection{
		ConnectionState: state, Local: addressOf(conn.LocalAddr()), Blocked: blockedBy[b.Limit()],
		ReceivedBytes: in.BytesRead(), SentBytes: out.BytesWritten(),
	}
	if d.Blocked == "" && out.Full() {
		d.Blocked = client.BlockedByBackpressure
	}
	if s := TLSState(conn); s != nil {
		d.TLSVersion, d.TLSCipher = tls.VersionName(s.Version), tls.CipherSuiteName(s.CipherSuite)
	}
	return d
}

var blockedBy = map[counters.Limit]client.Blocked{
	counters.MemoryLimit: client.BlockedByMemory, counters.DiskLimit: client.BlockedByDisk, counters.RateLimit: client.BlockedByRate,
}

// ErrForced matches every Forced.
var ErrForced = errors.New("closed by an administrator")

// Forced is the cause with which management ends a connection. Its text is the reason that the client gets.
type Forced string

func (f Forced) Error() string { return string(f) }

// Is reports whether target is ErrForced.
func (Forced) Is(target error) bool { return target == ErrForced }
