package endpoint

import (
	"cmp"
	"errors"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Presence publishes the client events of a connection of either AMQP. Such a connection is a client of its own, which
// events call amqp- and its address. The reader owns it.
type Presence struct {
	// Closed is why and how either end closed the connection; it has no reason before that.
	Closed    events.Disconnected
	connected bool
}

// An EventSink is the virtual host of a connection.
type EventSink interface {
	EventEnabled(object.EventKind) bool
	PublishEvent(events.Event)
}

// Connect publishes the event that the connection is open.
func (p *Presence) Connect(to EventSink, state func() client.ConnectionState) {
	p.connected = true
	emit(to, state, object.EventConnected, nil)
}

// Disconnect publishes the event that the connection has ended, if it was open.
func (p *Presence) Disconnect(to EventSink, state func() client.ConnectionState) {
	if p.connected {
		d := p.Closed
		d.Reason = cmp.Or(d.Reason, events.ConnectionLost)
		emit(to, state, object.EventDisconnected, &d)
	}
}

func emit(to EventSink, state func() client.ConnectionState, kind object.EventKind, d *events.Disconnected) {
	if !to.EventEnabled(kind) {
		return
	}
	s := state()
	to.PublishEvent(events.Event{
		Kind: kind, ClientID: "amqp-" + s.Peer, User: s.User, Protocol: s.Protocol, Address: s.Peer, Connection: s.ID, Disconnected: d,
	})
}

// CloseReason returns the event's reason for a connection that the broker closes with an error. Forced means that the
// error is the protocol's connection-forced; cause is that of the connection's Ending.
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
