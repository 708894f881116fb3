// Package mqtt is the end of a link at another MQTT broker: a client of versions 3.1.1 and 5. Package link calls it.
//
// It is built on package packet, because Paho's client for version 5 either waits a round trip for each publish or loses their order.
//
// The source and the target of an End share one connection, since a broker withholds a client's own messages only from that client.
// Closing either one ends the connection and fails the other. The End keeps no messages between connections: the peer sends again
// what was not acknowledged, and the engine what was not confirmed. So QoS 2 also means at least once.
package mqtt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A client is an end.End and an end.Remover.
type client struct {
	end.Options
	version packet.Version
	// missing are the filters that the peer's session lacks; nil if that is not known.
	missing atomic.Pointer[[]end.Filter]

	turn    chan struct{} // a lock that a context can give up on; it guards current
	current *connection
}

// New returns the end at an MQTT broker.
func New(o end.Options) end.End {
	c := &client{Options: o, version: packet.V5, turn: make(chan struct{}, 1)}
	if o.End.Speaks() == object.LinkMQTT311 {
		c.version = packet.V311
	}
	return c
}

func (c *client) OpenSource(ctx context.Context, inbox *end.Inbox) (end.Source, error) {
	conn, err := c.connection(ctx, func(conn *connection) bool { return conn.attachSource(inbox) })
	if err != nil {
		return nil, err
	}
	s := source{conn}
	if err := conn.subscribe(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (c *client) OpenTarget(ctx context.Context, outcomes *end.Outcomes) (end.Target, error) {
	conn, err := c.connection(ctx, func(conn *connection) bool { return conn.attachTarget(outcomes) })
	if err != nil {
		return nil, err
	}
	return &target{connection: conn, outcomes: outcomes}, nil
}

// connection returns the current connection if attach takes it, and else a new one.
func (c *client) connection(ctx context.Context, attach func(*connection) bool) (*connection, error) {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if c.current != nil {
		if attach(c.current) {
			return c.current, nil
		}
		c.current.close()
		c.current = nil
	}
	conn, err := c.connect(ctx, c.connectPacket())
	if err != nil {
		return nil, err
	}
	attach(conn) // it takes a connection that has not started
	conn.start()
	c.current = conn
	return conn, nil
}

// Close has nothing to do: the connection has ended with the source or the target.
func (c *client) Close() {}

// Revise ends the session at the peer, if the link's next spec has no use for it.
func (c *client) Revise(ctx context.Context, next *object.LinkSpec, discard bool) error {
	same := &next.Target
	if c.End == &c.Spec.Source {
		same = &next.Source
	}
	if same.Speaks().IsMQTT() && same.MQTT.ClientID == c.End.MQTT.ClientID {
		return nil
	}
	return c.Remove(ctx, discard)
}

// Remove ends the session at the peer. Without discard, a session that has collected messages only loses its subscriptions, since MQTT
// cannot tell whether it is empty.
func (c *client) Remove(ctx context.Context, discard bool) error {
	if c.End.MQTT.CleanSession {
		return nil
	}
	if !discard && len(c.Filters) > 0 {
		return c.unsubscribe(ctx)
	}
	p := c.connectPacket()
	p.CleanStart, p.Bridge, p.Will, p.Properties = true, false, nil, nil
	conn, err := c.connect(ctx, p)
	if err != nil {
		return err
	}
	conn.start()
	conn.close()
	return nil
}

// emptyTimeout is how long unsubscribe waits for a message that the session still has.
const emptyTimeout = 500 * time.Millisecond

// unsubscribe ends the subscriptions of the session, and fails with end.ErrNotEmpty if it delivers a message. It acknowledges none.
func (c *client) unsubscribe(ctx context.Context) error {
	p := c.connectPacket()
	p.Bridge, p.Will = false, nil
	conn, err := c.connect(ctx, p)
	if err != nil {
		return err
	}
	conn.in.stopped = true
	conn.start()
	defer conn.close()
	if !conn.resumed {
		return nil
	}
	request := packet.Unsubscribe{PacketID: subscribeID}
	for _, f := range c.Filters {
		request.Filters = append(request.Filters, f.Filter)
	}
	conn.stream.Append(func(dst []byte) []byte { return request.Append(dst, c.version) })
	if err := conn.stream.Await(ctx, conn.in.unsubscribed); err != nil {
		return err
	}
	select {
	case <-conn.in.declined:
		return fmt.Errorf("session %q: %w", p.ClientID, end.ErrNotEmpty)
	case <-time.After(emptyTimeout):
		return conn.stream.Err()
	}
}

// neverExpires is the session expiry of a session that stays until it is removed. [MQTT 5 §3.1.2.11.2]
const neverExpires = 1<<32 - 1

func (c *client) connectPacket() packet.Connect {
	settings := &c.End.MQTT
	p := packet.Connect{
		Version: c.version, Bridge: c.version == packet.V311 && !settings.PlainClient, CleanStart: settings.CleanSession,
		KeepAlive: uint16(c.End.Heartbeat().Seconds()), ClientID: cmp.Or(settings.ClientID, c.Identity),
		// A maximum packet size is not announced: the peer would drop larger messages silently. [MQTT5-3.1.2-25]
		Properties: packet.Properties(nil).AppendNumber(packet.ReceiveMaximum, uint32(c.Spec.InFlight())),
	}
	if !settings.CleanSession {
		p.Properties = p.Properties.AppendNumber(packet.SessionExpiry, neverExpires)
	}
	if c.End.Password != "" {
		p.Password = []byte(c.End.Password)
	}
	if c.End.Username != "" || p.Password != nil && c.version != packet.V5 { // [MQTT-3.1.2-22]
		p.Username = []byte(c.End.Username)
	}
	if settings.StateTopic != "" {
		p.Will = &packet.Will{QoS: 1, Retain: !settings.NoRetain, Topic: settings.StateTopic, Payload: []byte(stateDown)}
	}
	return p
}

// connect returns a connection that the peer has accepted, and that has not started.
func (c *client) connect(ctx context.Context, p packet.Connect) (conn *connection, err error) {
	if max(len(p.ClientID), len(p.Username), len(p.Password)) > maxText {
		return nil, fmt.Errorf("mqtt.clientId, username and password must not have more than %d bytes", maxText)
	}
	refusedBridge := false
	handshake := func(_ context.Context, socket net.Conn, _ *url.URL) (err error) {
		conn = newConnection(c, socket)
		err = conn.handshake(&p)
		refusedBridge = refusedBridge || p.Bridge && errors.Is(err, errVersion)
		return err
	}
	if err = c.Dialer.Dial(ctx, "mqtt", handshake); err == nil || !refusedBridge {
		return conn, err
	}
	if c.Writes && len(c.Filters) > 0 {
		return nil, fmt.Errorf("%w: a link in both directions needs a peer that knows bridges, or else its messages come back; "+
			"use protocol mqtt5, or set mqtt.plainClient if no topic goes both ways", err)
	}
	p.Bridge = false
	err = c.Dialer.Dial(ctx, "mqtt", handshake)
	return conn, err
}
