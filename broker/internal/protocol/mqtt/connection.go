package mqtt

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint/idle"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint/outbox"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// connection is one client's connection. It is the hub's SessionSink.
type connection struct {
	// Immutable.
	endpoint *Endpoint
	conn     net.Conn
	out      *outbox.Outbox
	origin   uint64
	accepted time.Duration // after Endpoint.began; a third of the size of a time.Time

	// Set while CONNECT is handled, before live; immutable afterwards.
	limits        *config.Limits // those in force when the connection began
	version       packet.Version
	hadWill       bool   // CONNECT had a will
	bridge        bool   // see packet.Connect
	noProblemInfo bool   // the client wants reason strings only in CONNACK and DISCONNECT
	expiry        uint32 // of the session, as CONNECT asked
	clientID      string
	host          *hub.VirtualHost
	access        *auth.Access
	account       *budget.Account
	session       *hub.Session
	ended         func() // called once when the connection has ended
	maxSilence    int32  // seconds after which the client counts as gone; zero is never

	deadlineAt int32 // guarded by keepAlives.mu; the index in its heap, if the connection is there

	// Owned by the reader.
	in           input
	*incoming    // nil while the client has published nothing
	will         *will
	kept         *hub.KeptWill     // the will as stored in the log, if the session is not stored there
	clientReason *disconnectReason // nil before DISCONNECT
	done         []uint64          // tags of deliveries that were acknowledged since the last flush
	returned     []queueDelivery   // deliveries of queues, likewise
	released     []release         // PUBRECs since the last flush
	silent       int64             // seconds that the reader has waited for the peer since the last whole packet
	waits        idle.Waits

	// Shared with other goroutines.
	live     atomic.Bool // CONNACK is in the outbox, deliveries may follow. [MQTT-3.2.0-1]
	sends    atomic.Bool // the client has published
	parking  idle.State  // see park.go
	inFlight int32       // deliveries that may wait for their acknowledgement; set by CONNECT
	// heard is the second of keepAlives from which the peer counts as silent while the reader waits for it, and zero while it does not.
	heard atomic.Int64

	queues queueConsumers
	flow   atomic.Pointer[queue.Flow] // of all consumers, nil while there are none but the session's; set under queues.changing

	authentication authentication

	// Shared, each with its own synchronisation.
	outgoing     outgoing
	replay       replay
	presence     presence
	blockage     hub.Blockage
	tasks        sync.WaitGroup  // started by spawn
	backpressure endpoint.Signal // the outbox has room again

	end endpoint.Ending // begun by Stop
}

// since returns when the connection was accepted.
func (c *connection) since() time.Time { return c.endpoint.began.Add(c.accepted) }

func newConnection(e *Endpoint, conn net.Conn) *connection {
	c := &connection{
		endpoint: e,
		conn:     conn,
		origin:   e.hub.NewOrigin(),
		accepted: time.Since(e.began),
		limits:   e.hub.Limits(),
	}
	c.in.Buffer = endpoint.NewBuffer(conn)
	c.out = endpoint.NewOutbox(conn, outbox.Options{
		Limit:      c.limits.OutboxBytes,
		OnWritable: c.onWritable,
		OnError:    c.Stop,
		OnWrite:    e.wrote,
	})
	return c
}

// Stop ends the reader. Only the first cause is kept. It does not block.
func (c *connection) Stop(cause error) {
	endpoint.LogPanic(c.endpoint.logger, c, cause)
	if c.end.Begin(cause) {
		c.interrupt()
		c.Wake()
	}
}

// LogValue names the connection in the log.
func (c *connection) LogValue() slog.Value { return endpoint.LogValue(c, c.conn) }

// Cut closes the socket of a peer whose grace period is over.
func (c *connection) Cut() { c.conn.Close() } //nolint:errcheck // nothing depends on it

// Live reports whether the peer is authenticated.
func (c *connection) Live() bool { return c.live.Load() }

// interrupt wakes the reader from a read.
func (c *connection) interrupt() { endpoint.Interrupt(c.conn) }

// onWritable is called by the outbox's writer when there is room again.
func (c *connection) onWritable() {
	c.backpressure.Raise()
	c.replay.wake.Raise()
	if c.Live() {
		c.session.Resume()
		c.resumeQueues()
	}
}

// errEnd is the cause when a connection ends by DISCONNECT, or before it is established.
var errEnd = errors.New("connection ended")

func (c *connection) serve() {
	parked, err := false, c.begin()
	if err == nil && !c.end.Begun() {
		parked, err = c.run()
	}
	c.finishUnlessParked(parked, err)
}

// spawn runs a function that ends soon, or when the connection is stopped, in a goroutine that finish waits for.
func (c *connection) spawn(f func()) {
	c.tasks.Go(func() { // ends as f does
		defer crash.Contain(c)
		f()
	})
}

// begin accepts the client, and handles the packets that came with CONNECT.
func (c *connection) begin() error {
	defer crash.Contain(c)
	if err := c.accept(); err != nil {
		return err
	}
	return c.work()
}

// run reads and handles packets until the connection ends or is parked.
func (c *connection) run() (parked bool, err error) {
	defer crash.Contain(c)
	for {
		if parked, err = c.read(); parked || err != nil {
			return parked, err
		}
		if err = c.work(); err != nil {
			return false, err
		}
	}
}

// work handles all packets in the buffer, submits their batch, and then waits for limits and for the outbox.
func (c *connection) work() error {
	err := c.handleBuffered()
	c.submit()
	if err != nil {
		return err // it does not wait: the connection ends
	}
	c.in.trim()
	c.waitForLimits()
	return c.waitWritable()
}

// finishUnlessParked follows run. The caller no longer owns a parked connection.
func (c *connection) finishUnlessParked(parked bool, err error) {
	if parked {
		return
	}
	if c.end.Begun() {
		err = c.end.Cause()
	}
	c.finish(err)
	c.in.Release()
	c.account.Close()
	c.endpoint.connections.Remove(c)
	c.ended()
}

// handleBuffered handles every packet that the buffer holds.
func (c *connection) handleBuffered() error {
	packets, bytes := uint64(0), uint64(0)
	defer func() {
		stats := &c.endpoint.stats
		stats.PacketsIn.Add(packets)
		stats.BytesIn.Add(bytes)
		if c.incoming != nil {
			stats.PublishesIn.Add(c.published)
			c.published = 0
		}
	}()
	for {
		frame, err := c.in.next(c.limits.PacketBytes)
		if err != nil || frame == nil {
			return err
		}
		c.silent = 0
		err = c.handle(frame)
		var acks []byte
		if err == nil && len(frame) == plainAckBytes {
			acks = plainAcks(c.in.Unread())
			c.in.Take(len(acks))
			err = c.handlePlainAcks(acks)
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
		c.publisher.Wait()
	}
}

// submit passes the messages and acknowledgements of the packets since the last call to the hub. Nothing points into the
// buffer afterwards.
func (c *connection) submit() {
	c.out.Cork() // all responses go with one write
	c.submitPublishes()
	c.settle()
	if c.incoming != nil && len(c.completed) > 0 {
		c.finishReceived()
	}
	c.out.Uncork()
}

// waitWritable blocks the reader while its client does not read: no further packets are handled while responses
// fill the outbox.
func (c *connection) waitWritable() error {
	if !c.out.Full() {
		return nil
	}
	room, stopping := c.backpressure.Channel(), c.end.Done()
	for c.out.Full() {
		select {
		case <-room:
		case <-stopping:
			return c.end.Cause()
		}
	}
	return nil
}

// read waits for bytes, or parks the connection until there are some. The keep alive runs only while it waits: a slow
// broker is not the client's silence, and a partial packet does not reset it.
func (c *connection) read() (parked bool, err error) {
	c.beginSilence()
	ready := false
	if c.waits.Quiet() {
		if socket := c.in.idleSocket(); socket != nil {
			if ready, err = c.in.TryReceive(); !ready && err == nil && c.park(socket) {
				return true, nil
			}
		}
	}
	if !ready && err == nil {
		err = c.in.fill(&c.end)
	}
	c.waits.Add(uint32(c.endpoint.keepAlives.now.Load()))
	c.pauseSilence()
	return false, err
}

func (c *connection) handle(frame []byte) error {
	switch t := packet.TypeOf(frame); t {
	case packet.TypePublish:
		return c.handlePublish(frame)
	case packet.TypePuback:
		return c.handlePuback(frame)
	case packet.TypePubrec:
		return c.handlePubrec(frame)
	case packet.TypePubrel:
		return c.handlePubrel(frame)
	case packet.TypePubcomp:
		return c.handlePubcomp(frame)
	case packet.TypeSubscribe:
		return c.changeSubscriptions(frame, c.handleSubscribe)
	case packet.TypeUnsubscribe:
		return c.changeSubscriptions(frame, c.handleUnsubscribe)
	case packet.TypePingreq:
		return c.handlePingreq(frame)
	case packet.TypeDisconnect:
		return c.handleDisconnect(frame)
	case packet.TypeConnect:
		return protocolError("a second CONNECT") // [MQTT-3.1.0-2]
	case packet.TypeAuth:
		return c.handleAuth(frame)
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
	c.send(new(packet.Pingresp)) // [MQTT-3.12.4-1]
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

// send appends a packet to the outbox, unless it is larger than the client takes: that counts as sent. [MQTT5-3.1.2-24],
// [MQTT5-3.1.2-25]
func (c *connection) send(p packet.Packet) {
	c.out.Append(func(dst []byte) []byte { return c.appendPacket(dst, p) })
}

func (c *connection) appendPacket(dst []byte, p packet.Packet) []byte {
	c.endpoint.stats.PacketsOut.Add(1)
	at := len(dst)
	if dst = p.Append(dst, c.version); !c.outgoing.fits(len(dst) - at) {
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

// finish releases the resources of the connection, in this order: deliveries, the will, the outbox. After DISCONNECT, of
// either side, nothing is read or written. [MQTT-3.14.4-1], [MQTT-3.14.4-2]
func (c *connection) finish(err error) {
	crash.Each(c,
		func() { c.disconnect(err) },
		func() { c.Stop(errEnd) }, // ends the replay
		func() { c.endpoint.keepAlives.remove(c) },
	)
	if c.session != nil {
		c.finishSession(err)
	}
	crash.Each(c,
		func() {
			if c.host != nil {
				c.host.Disconnect(c.access)
			}
		},
		c.leavePoller,
		func() { c.record(err) },
		func() { c.live.Store(false) },          // the peer may have its side open for some time
		func() { c.out.Close(endpoint.Linger) }, // [MQTT5-3.14.4-2], [MQTT-4.8.0-1], [MQTT-4.8.0-2], [MQTT5-4.13.2-1]
		c.tasks.Wait,
	)
}

// finishSession gives up the session, and publishes the will.
func (c *connection) finishSession(err error) {
	if c.hadWill {
		c.endpoint.wills.add(c)
		defer c.endpoint.wills.remove(c)
	}
	crash.Each(c,
		func() {
			if c.incoming != nil {
				c.submitPublishes()
				c.publisher.Wait()
			}
		},
		func() { c.leaveQueues(err) },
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
	var malformed *packet.Error
	stats := &c.endpoint.stats
	switch {
	case errors.Is(err, errEnd), errors.Is(err, endpoint.ErrShutdown), errors.Is(err, errMoved), errors.As(err, new(refused)):
		c.log(slog.LevelDebug, "connection ended", nil)
	case errors.As(err, &malformed):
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
	attrs := []slog.Attr{slog.String("peer", address(c.conn)), slog.String("client", shortened(c.clientID, maxLoggedName))}
	if c.access != nil {
		attrs = append(attrs, slog.String("vhost", c.access.VirtualHost()), slog.String("user", c.access.User()))
	}
	if err != nil {
		if text := err.Error(); len(text) > maxLoggedError {
			attrs = append(attrs, slog.String("error", shortened(text, maxLoggedError)))
		} else {
			attrs = append(attrs, slog.Any("error", err))
		}
		if why := auth.Reason(err); why != err.Error() {
			attrs = append(attrs, slog.String("why", shortened(why, maxLoggedError)))
		}
	}
	c.endpoint.logger.LogAttrs(context.Background(), level, "mqtt: "+text, attrs...)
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

func address(conn net.Conn) string {
	if a := conn.RemoteAddr(); a != nil {
		return a.String()
	}
	return ""
}

// State describes the connection once it is authenticated.
func (c *connection) State() client.ConnectionState {
	return client.ConnectionState{
		ID:          c.origin,
		Protocol:    protocolName(c.version),
		VirtualHost: c.host.Name(),
		User:        c.access.User(),
		ClientID:    c.clientID,
		Peer:        address(c.conn),
		TLS:         endpoint.TLSState(c.conn) != nil,
		Since:       c.since(),
	}
}

func protocolName(v packet.Version) string {
	switch v {
	case packet.V31:
		return "MQTT 3.1"
	case packet.V311:
		return "MQTT 3.1.1"
	}
	return "MQTT 5.0"
}

// Displaced ends the connection because the client connected again, or its virtual host is deleted. [MQTT-3.1.4-2]
func (c *connection) Displaced() {
	defer crash.ContainCallback(c)
	if c.hadWill {
		c.endpoint.wills.add(c)
	}
	why := c.displacement()
	c.Stop(why)
	if cause := c.end.Cause(); errors.Is(cause, endpoint.ErrForced) { // its session is ended through the admin API
		c.emitDisconnected(cause)
	}
	c.emitDisconnected(why)
}

// displacement returns why the connection loses its session.
func (c *connection) displacement() error {
	if c.host.Deleted() {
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
	if c.version == packet.V5 || c.lostQueue() {
		c.Stop(fmt.Errorf("subscription is suspended: %w", why))
		return
	}
	c.log(slog.LevelInfo, "subscription is suspended", why)
}

// Withheld returns the credit of n withheld deliveries to the connection's flow.
func (c *connection) Withheld(n int) {
	defer crash.ContainCallback(c)
	c.giveFlow(n)
}

// Cancelled does nothing: the queue of a session is deleted only after its connection has ended.
func (c *connection) Cancelled(*hub.Consumer) {}
