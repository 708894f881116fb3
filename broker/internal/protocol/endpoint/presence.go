package endpoint

import (
	"cmp"
	"errors"
	"io"
	"log/slog"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Presence publishes the client events of a connection without a session of MQTT. Such a connection is a client of its own, which
// events call by its protocol and its address, as in amqp-10.0.0.1:50000. The reader owns it.
type Presence struct {
	// Closed is why and how either end closed the connection; it has no reason before that.
	Closed events.Disconnected
}

// Connect publishes the event that the connection is open. It follows Conn.Open.
func (p *Presence) Connect(c *Conn) { c.emit(object.EventConnected, nil) }

// Disconnect publishes the event that the connection has ended, if it was open, and logs a cause that is worth it.
func (p *Presence) Disconnect(c *Conn, cause error) {
	if cause == c.endpoint.wire.ErrSilent {
		p.Closed = events.Disconnected{Reason: events.KeepAlive, Text: cause.Error()}
	}
	if c.opened {
		d := p.Closed
		d.Reason = cmp.Or(d.Reason, events.ConnectionLost)
		c.emit(object.EventDisconnected, &d)
	}
	if !errors.Is(cause, io.EOF) {
		c.Log(slog.LevelInfo, "connection ended", "error", cause)
	}
}

func (c *Conn) emit(kind object.EventKind, d *events.Disconnected) {
	if !c.Host.EventEnabled(kind) {
		return
	}
	s := c.State()
	c.Host.PublishEvent(events.Event{
		Kind: kind, ClientID: strings.TrimRight(c.endpoint.wire.Name, "0123456789") + "-" + s.Peer, User: s.User, Protocol: s.Protocol, Address: s.Peer, Connection: s.ID, Disconnected: d,
	})
}

// CloseReason returns the event's reason for a connection that the broker closes with an error. Forced means that the
// error is the protocol's connection-forced; cause is why the connection was stopped.
func CloseReason(overRate, forced bool, cause error) events.Reason {
	switch {
	case overRate:
		return events.OverRate
	case forced && errors.Is(cause, ErrRevoked):
		return events.Revoked
	case forced && errors.Is(cause, ErrForced):
		return events.Forced
	case forced && errors.Is(cause, ErrShutdown):
		return events.Stopping
	}
	return events.ProtocolError
}
