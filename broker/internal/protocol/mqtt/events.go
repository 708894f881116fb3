package mqtt

import (
	"cmp"
	"errors"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// presence orders the events of a connection: connected, then its subscriptions, then disconnected, once. A client that
// connects again ends its former connection from another goroutine, and that event is published before the new one's: the
// last event of a connected client is never that it disconnected.
type presence struct {
	mu sync.Mutex
	// began, which mu guards, is zero unless the client is connected. Then it is events.Event.Began, or negative if that event was not
	// published. A further field would put each connection into the allocator's next class.
	began int64
}

func (p *presence) isConnected() bool { return p.began != 0 }

// emitConnected publishes the event that the client is connected.
func (c *connection) emitConnected(d events.Connected) {
	c.presence.mu.Lock()
	defer c.presence.mu.Unlock()
	if c.End.Begun() { // it was taken over, and no event may follow that of its end
		return
	}
	c.presence.began = cmp.Or(c.emit(object.EventConnected, func(e *events.Event) { e.Connected, e.Link = new(d), c.Link() }), -1)
}

// emitDisconnected publishes the event that the client is disconnected, the first time it is called.
func (c *connection) emitDisconnected(err error) {
	c.presence.mu.Lock()
	defer c.presence.mu.Unlock()
	if !c.presence.isConnected() {
		return
	}
	c.emit(object.EventDisconnected, func(e *events.Event) { e.Disconnected, e.Link = c.disconnected(err), c.Link() })
	c.presence.began = 0
}

// emitSubscriptions publishes the events that the client has subscribed, or unsubscribed, with one packet.
func (c *connection) emitSubscriptions(kind object.EventKind, subs []hub.Subscription) {
	c.presence.mu.Lock()
	defer c.presence.mu.Unlock()
	if !c.presence.isConnected() {
		return
	}
	for i, s := range subs {
		c.emit(kind, func(e *events.Event) {
			e.Subscribed = &events.Subscribed{Filter: s.Filter, QoS: new(s.QoS)}
			if i == 0 {
				e.Together = filtersOf(subs)
			}
		})
	}
}

// emit publishes an event if the virtual host has that kind enabled, and returns its version; presence is locked.
func (c *connection) emit(kind object.EventKind, fill func(*events.Event)) (version int64) {
	if !c.Host.EventEnabled(kind) {
		return 0
	}
	e := events.Event{
		Kind: kind, ClientID: c.clientID, User: c.Access.User(), Protocol: protocolNames[c.version], Address: c.Address(),
		Connection: c.Origin, Began: max(c.presence.began, 0), Credential: c.Access.Credential(),
	}
	fill(&e)
	return c.Host.PublishSessionEvent(c.session, e)
}

// disconnected returns the event's details of how the connection ended.
func (c *connection) disconnected(err error) *events.Disconnected {
	d := &events.Disconnected{Reason: eventReason(err), Code: int(reasonOf(err))}
	switch d.Reason {
	case events.ByClient:
		said := cmp.Or(c.clientReason, new(disconnectReason))
		d.Code, d.Text = int(said.reason), said.text
	case events.ConnectionLost:
		d.Code = int(packet.Failure)
	default:
		d.Text = err.Error()
	}
	return d
}

// disconnectReason is the reason in the client's DISCONNECT.
type disconnectReason struct {
	reason packet.ReasonCode
	text   string
}

// eventReason is why a connection ended.
func eventReason(err error) events.Reason {
	switch {
	case errors.Is(err, errEnd):
		return events.ByClient
	case errors.Is(err, errKeepAlive):
		return events.KeepAlive
	case errors.Is(err, errTakenOver):
		return events.TakenOver
	case errors.Is(err, endpoint.ErrShutdown):
		return events.Stopping
	case errors.Is(err, endpoint.ErrForced):
		return events.Forced
	case errors.Is(err, endpoint.ErrRevoked):
		return events.Revoked
	case errcode.CodeOf(err) == errcode.Excess:
		return events.OverRate
	case errors.As(err, new(*packet.Error)), errcode.CodeOf(err) == errcode.Refused, errcode.CodeOf(err) == errcode.Invalid:
		return events.ProtocolError
	case gone(err):
		return events.ConnectionLost
	}
	return events.Failed
}
