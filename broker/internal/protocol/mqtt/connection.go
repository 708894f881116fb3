package mqtt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"strings"
	"syscall"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A connection is one client's connection. It is its endpoint.Handler, and the sink of its session. It is live when CONNACK is in the
// outbox, so that deliveries may follow. [MQTT-3.2.0-1]
type connection struct {
	endpoint.Conn
	endpoint *Endpoint

	// Set while CONNECT is handled; immutable once the connection is live.
	clientID      string
	session       *hub.Session
	expiry        uint32 // of the session, as CONNECT asked
	inFlight      int32  // deliveries that may wait for their acknowledgement
	keepAlive     uint16 // seconds; zero is none
	version       packet.Version
	hadWill       bool // CONNECT had a will
	bridge        bool // see packet.Connect
	noProblemInfo bool // the client wants reason strings only in CONNACK and DISCONNECT

	// Owned by the reader.
	inRun        bool      // the last packet changed subscriptions, and so does the next; see subscriber.change
	runLoad      runLoad   // since the reader last offered to yield within a run
	login        *login    // nil unless CONNECT has named an authentication method
	incoming     *incoming // nil while the client has published nothing
	will         *will
	kept         *hub.KeptWill     // the will as stored in the log, if the session is not stored there
	clientReason *disconnectReason // nil before DISCONNECT

	// Shared, each with its own synchronisation.
	queues   queueConsumers
	outgoing outgoing
	replay   replay
	presence presence
}

func newConnection(e *Endpoint) *connection {
	c := &connection{endpoint: e}
	c.queues.conn, c.outgoing.conn, c.replay.conn = c, c, c
	return c
}

// HandleWritable implements endpoint.Handler.
func (c *connection) HandleWritable() {
	c.replay.wake.Raise()
	if c.Live() {
		c.session.Resume()
		c.queues.resume()
	}
}

// errEnd is the cause when a connection ends by DISCONNECT, or before it is established.
var errEnd = errors.New("connection ended")

// HandleInput accepts the client if it is new, handles all packets in the buffer, submits their batch, and then waits for limits.
func (c *connection) HandleInput() error {
	if !c.Live() {
		if err := (&login{conn: c}).accept(); err != nil {
			return err
		}
	}
	err := c.handleBuffered()
	c.submit()
	if err != nil {
		return err // it does not wait: the connection ends
	}
	c.In.Trim()
	c.waitForLimits()
	return nil
}

// HandleStop does nothing: MQTT has no closing handshake, and Close sends DISCONNECT.
func (c *connection) HandleStop(error) {}

// HandleNotify does nothing: no goroutine calls Notify.
func (c *connection) HandleNotify() {}

// Shrink does nothing: the connection keeps little between two reads.
func (c *connection) Shrink() {}

// Tick ends the connection when the broker has moved.
func (c *connection) Tick(bool) {
	if c.endpoint.moved {
		c.Stop(errMoved)
	}
}

// next takes the next packet out of the buffer; nil when it is not there yet. The packet is valid until the next read.
func (c *connection) next(limit int) ([]byte, error) {
	unread := c.In.Unread()
	size, err := packet.Next(unread, limit)
	if err != nil || size == 0 || size > len(unread) {
		return nil, err
	}
	c.In.Take(size)
	return unread[:size:size], nil
}

// packetSize returns the size of a packet that next has found within its limit.
func packetSize(src []byte) int {
	size, _ := packet.Next(src, math.MaxInt)
	return size
}

// handleBuffered handles every packet that the buffer holds.
func (c *connection) handleBuffered() error {
	packets, bytes := uint64(0), uint64(0)
	defer func() {
		if packets > 0 { // a part of a packet does not reset the keep alive
			c.Heard()
		}
		stats := &c.endpoint.stats
		stats.PacketsIn.Add(packets)
		stats.BytesIn.Add(bytes)
		if c.incoming != nil {
			stats.PublishesIn.Add(c.incoming.published)
			c.incoming.published = 0
		}
	}()
	for {
		frame, err := c.next(c.Config.Limits.PacketBytes)
		if err != nil || frame == nil {
			return err
		}
		err = c.handle(frame)
		var acks []byte
		if err == nil && len(frame) == plainAckBytes {
			acks = plainAcks(c.In.Unread())
			c.In.Take(len(acks))
			err = c.outgoing.handlePlainAcks(acks)
		}
		packets += 1 + uint64(len(acks)/plainAckBytes)
		bytes += uint64(len(frame) + len(acks))
		if err != nil {
			return err
		}
	}
}

// flush submits the work of the received packets, and waits while the client is over a limit.
func (c *connection) flush() {
	c.submit()
	c.waitForLimits()
}

// waitForLimits blocks the reader while the client is over a limit.
func (c *connection) waitForLimits() {
	if c.incoming != nil {
		c.incoming.publisher.Wait()
	}
}

// submit passes the messages and acknowledgements of the packets since the last call to the hub. Nothing points into the
// buffer afterwards.
func (c *connection) submit() {
	c.Out.Cork() // all responses go with one write
	if c.incoming != nil {
		c.incoming.submit()
	}
	c.outgoing.settle()
	if c.incoming != nil && len(c.incoming.completed) > 0 {
		c.incoming.finishReceived()
	}
	c.Out.Uncork()
}

// releaseOutput lets deliveries go on while submit is blocked: the client's consuming may be what frees the memory.
func (c *connection) releaseOutput() {
	c.outgoing.settle()
	c.Out.Uncork()
}

func (c *connection) handle(frame []byte) error {
	switch t := packet.TypeOf(frame); t {
	case packet.TypePublish:
		return c.publishing().handlePublish(frame)
	case packet.TypePuback, packet.TypePubrec, packet.TypePubcomp:
		return c.outgoing.handleAck(frame)
	case packet.TypePubrel:
		return c.publishing().handlePubrel(frame)
	case packet.TypeSubscribe:
		return subscriber{c}.change(frame, subscriber.handleSubscribe)
	case packet.TypeUnsubscribe:
		return subscriber{c}.change(frame, subscriber.handleUnsubscribe)
	case packet.TypePingreq:
		return c.handlePingreq(frame)
	case packet.TypeDisconnect:
		return c.handleDisconnect(frame)
	case packet.TypeConnect:
		return protocolError("a second CONNECT") // [MQTT-3.1.0-2]
	case packet.TypeAuth:
		return cmp.Or(c.login, &login{conn: c}).handleAuth(frame)
	default:
		return protocolError(t.String() + " from a client") // AUTH without a method, too: [MQTT5-4.12.0-6], [MQTT5-4.12.0-7]
	}
}

func protocolError(text string) error {
	return &packet.Error{Code: packet.ProtocolError, Text: text}
}

func (c *connection) handlePingreq(frame []byte) error {
	var p packet.Pingreq
	if err := p.Decode(frame, c.version); err != nil {
		return err
	}
	c.send(new(packet.Pingresp).Append) // [MQTT-3.12.4-1]
	return nil
}

func (c *connection) handleDisconnect(frame []byte) error {
	var p packet.Disconnect
	if err := p.Decode(frame, c.version); err != nil {
		return err
	}
	if v, ok := p.Properties.Get(packet.SessionExpiry); ok {
		if err := c.changeExpiry(v.Number); err != nil {
			return err
		}
	}
	c.clientReason = &disconnectReason{reason: p.Reason}
	if v, ok := p.Properties.Get(packet.ReasonString); ok {
		c.clientReason.text = string(v.Bytes)
	}
	if p.Reason == packet.Success { // [MQTT5-3.1.2-8], [MQTT5-3.1.2-10]
		c.will = nil // [MQTT-3.14.4-3]
		if err := c.session.DiscardWill(); err != nil {
			c.log(slog.LevelWarn, "cannot discard will", err)
		}
	}
	return errEnd
}

// An encoder is the method Append of a packet. Unlike a packet.Packet, it lets the packet stay on the stack.
type encoder func(dst []byte, v packet.Version) []byte

// send appends a packet to the outbox, unless it is larger than the client takes: that counts as sent. [MQTT5-3.1.2-24],
// [MQTT5-3.1.2-25]
func (c *connection) send(encode encoder) {
	c.Out.Append(func(dst []byte) []byte { return c.appendPacket(dst, encode) })
}

func (c *connection) appendPacket(dst []byte, encode encoder) []byte {
	c.endpoint.stats.PacketsOut.Add(1)
	at := len(dst)
	if dst = encode(dst, c.version); !c.outgoing.fits(len(dst) - at) {
		return dst[:at]
	}
	return dst
}

// fitting returns the properties if a packet with them and with a payload of so many bytes is not too large for the
// client. [MQTT5-3.4.2-2], [MQTT5-3.5.2-2], [MQTT5-3.9.2-1]
func (c *connection) fitting(p packet.Properties, payload int) packet.Properties {
	const others = 16
	if !c.outgoing.fits(len(p) + payload + others) {
		return nil
	}
	return p
}

// Close releases the deliveries and then the will. After DISCONNECT, of either side, nothing is read or written, and the socket is
// closed. [MQTT-3.14.4-1], [MQTT-3.14.4-2], [MQTT5-3.14.4-2], [MQTT-4.8.0-1], [MQTT-4.8.0-2], [MQTT5-4.13.2-1]
func (c *connection) Close(cause error) {
	crash.Each(c,
		func() { c.disconnect(cause) },
		func() { c.reportLeaving(cause) },
		func() { c.Stop(errEnd) }, // ends the replay
		func() { c.finishSession(cause) },
		c.Leave,
		func() { c.record(cause) },
	)
}

// reportLeaving calls OnLeave if the client has caused the end of its connection. A takeover never counts: with takeovers, a stranger
// could make a client reconnect until it is banned.
func (c *connection) reportLeaving(cause error) {
	if c.endpoint.OnLeave == nil || !c.Live() {
		return
	}
	hungUp := errors.Is(cause, errEnd) || errors.Is(cause, io.EOF) || errors.Is(cause, syscall.ECONNRESET) || errors.Is(cause, syscall.EPIPE)
	if hungUp || errors.As(cause, new(*packet.Error)) || errors.As(cause, new(*auth.Denied)) {
		c.endpoint.OnLeave(c.clientID, c.Access.User(), c.Peer())
	}
}

// finishSession gives up the session, and publishes the will.
func (c *connection) finishSession(err error) {
	if c.session == nil {
		return
	}
	if c.hadWill {
		c.endpoint.wills.add(c)
		defer c.endpoint.wills.remove(c)
	}
	crash.Each(c,
		func() {
			if c.incoming != nil {
				c.incoming.submit()
				c.incoming.publisher.Wait()
			}
		},
		func() { c.queues.leaveAll(err) },
		func() { c.emitDisconnected(err) }, // while the client has no other connection
		c.withdrawWill,
		func() {
			if err := c.session.Close(context.Background()); err != nil {
				c.log(slog.LevelWarn, "cannot end session", err)
			}
		},
		c.triggerWill,
		c.session.Release,
	)
}

// record counts and logs how the connection ended. Only refused logins are logged elsewhere.
func (c *connection) record(err error) {
	stats := &c.endpoint.stats
	switch {
	case errors.Is(err, errEnd), errors.Is(err, endpoint.ErrShutdown), errors.Is(err, errMoved), errors.As(err, new(refused)):
		c.log(slog.LevelDebug, "connection ended", nil)
	case errors.As(err, new(*packet.Error)):
		stats.Malformed.Add(1)
		c.log(slog.LevelInfo, "connection ended: client broke the protocol or a limit", err)
	case errors.Is(err, errKeepAlive):
		stats.TimedOut.Add(1)
		c.log(slog.LevelInfo, "connection ended", err)
	case errors.Is(err, errTakenOver):
		stats.TakenOver.Add(1)
		c.log(slog.LevelInfo, "connection ended", err)
	case gone(err):
		c.log(slog.LevelDebug, "connection ended without DISCONNECT", err)
	default:
		c.log(slog.LevelInfo, "connection ended", err)
	}
}

func (c *connection) log(level slog.Level, text string, err error) {
	attrs := []slog.Attr{slog.String("peer", c.Address()), slog.String("client", shortened(c.clientID, maxLoggedName))}
	if c.Access != nil {
		attrs = append(attrs, slog.String("vhost", c.Access.VirtualHost()), slog.String("user", c.Access.User()))
	}
	if err != nil {
		attrs = append(attrs, slog.String("error", shortened(err.Error(), maxLoggedError)))
		if why := auth.Reason(err); why != err.Error() {
			attrs = append(attrs, slog.String("why", shortened(why, maxLoggedError)))
		}
	}
	c.endpoint.Logger.LogAttrs(context.Background(), level, "mqtt: "+text, attrs...)
}

// Limits in bytes, in the log, for names that clients choose, and for errors with such names in them.
const (
	maxLoggedName  = 256
	maxLoggedError = 1024
)

// shortened cuts a text for the log.
func shortened(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "…"
}

// Identity implements endpoint.Handler.
func (c *connection) Identity() (protocol, clientID string) {
	return protocolNames[c.version], c.clientID
}

var protocolNames = [...]string{packet.V31: "MQTT 3.1", packet.V311: "MQTT 3.1.1", packet.V5: "MQTT 5.0"}

// Displaced ends the connection because the client connected again, or its virtual host is deleted. [MQTT-3.1.4-2]
func (c *connection) Displaced() {
	defer crash.ContainCallback(c)
	if c.hadWill {
		c.endpoint.wills.add(c)
	}
	why := c.displacement()
	c.Stop(why)
	if cause := c.End.Cause(); errors.Is(cause, endpoint.ErrForced) { // its session is ended through the admin API
		c.emitDisconnected(cause)
	}
	c.emitDisconnected(why)
}

// displacement returns why the connection loses its session.
func (c *connection) displacement() error {
	if c.Host.Deleted() {
		return endpoint.ErrRevoked
	}
	return errTakenOver
}

// yield is Displaced in a cluster, where the next connection waits until this one has ended.
func (c *connection) yield(lost bool) {
	defer crash.ContainCallback(c)
	if lost {
		c.Stop(errClaimLost)
	} else {
		c.Stop(c.displacement())
	}
}

// Denied ends the connection of a client of version 5, which has no other way to learn that a subscription delivers nothing
// any more; and that of one whose subscription to a queue must end. Others continue with their allowed subscriptions.
func (c *connection) Denied(why error) {
	defer crash.ContainCallback(c)
	if c.version == packet.V5 {
		c.stopDenied(why)
	} else if !c.StopIfExpired(time.Now()) {
		c.log(slog.LevelInfo, "subscription is suspended", why)
	}
}

// Disconnect implements session.Sink.
func (c *connection) Disconnect(why error) {
	defer crash.ContainCallback(c)
	c.Stop(why)
}

// stopDenied ends the connection because of a subscription, which is the only way in which MQTT can tell a client.
func (c *connection) stopDenied(why error) {
	if !c.StopIfExpired(time.Now()) { // a review may notice an expiry before the next tick
		c.Stop(fmt.Errorf("subscription is suspended: %w", why))
	}
}

// Withheld returns the credit of n withheld deliveries to the connection's flow.
func (c *connection) Withheld(n int) {
	defer crash.ContainCallback(c)
	c.queues.giveFlow(n)
}

// Cancelled does nothing: the queue of a session is deleted only after its connection has ended.
func (c *connection) Cancelled(*hub.Consumer) {}

func (c *connection) hasSubscriptions() bool {
	return c.session != nil && c.session.HasFilter(func(string) bool { return true })
}

// HasConsumers implements endpoint.Handler. The messages of plain subscriptions are for this client alone.
func (c *connection) HasConsumers() bool {
	return c.session.HasFilter(func(filter string) bool {
		kind, _, _ := topic.Parse(filter)
		return kind != topic.Plain
	})
}

// Describe implements endpoint.Inspectable.
func (c *connection) Describe() client.Connection {
	d := c.Conn.Describe()
	d.Name, d.HeartbeatSeconds = c.clientID, int(c.keepAlive)
	return d
}

// Location implements hub.Located.
func (c *connection) Location() (origin uint64, channel uint16) { return c.Origin, 0 }

// Location implements hub.Located.
func (q *queueConsumer) Location() (origin uint64, channel uint16) { return q.connection.Location() }
