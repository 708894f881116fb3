package mqtt

import (
	"errors"
	"fmt"
	"math"
	"net"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/stream"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

const (
	maxText = math.MaxUint16
	// maxPacketBytes is the protocol's bound of a remaining length. [MQTT 3.1.1 §2.2.3]
	maxPacketBytes = 1<<28 - 1
	// maxHeadBytes is the room for a message's topic and properties, and the bound of all other packets.
	maxHeadBytes = 256 << 10
)

// The payloads of the state topic.
const (
	stateUp   = "1"
	stateDown = "0"
)

// errVersion is how peers refuse the flag of a bridge: by the return code, or by closing the connection.
var errVersion = errors.New("the peer may not know this version of MQTT")

// A connection serves one source and one target at most.
type connection struct {
	client *client
	stream *stream.Conn
	// account counts the backlog, and the large message that is arriving. It is open from start until close.
	account *budget.Account

	// Set by the handshake.
	resumed        bool
	reportsState   bool
	keepAlive      time.Duration
	maxQoS         uint8
	mayRetain      bool
	maxPacketBytes int

	reading reading // owned by the reader

	mu     sync.Mutex // guards the rest
	closed bool
	in     incoming
	out    outgoing
}

func newConnection(c *client, socket net.Conn) *connection {
	return &connection{client: c, stream: stream.New(socket, c.Logger), in: newIncoming(), out: outgoing{room: end.NewSignal()}}
}

func (c *connection) handshake(connect *packet.Connect) error {
	if err := c.stream.Write(connect.Append(nil, connect.Version)); err != nil {
		return err
	}
	frame, err := c.stream.Next(c.size)
	if err != nil {
		return fmt.Errorf("%w; %w", err, errVersion)
	}
	var p packet.Connack
	if err := p.Decode(frame, connect.Version); err != nil && (p.Decode(frame, packet.V311) != nil || p.Reason == packet.Success) {
		return fmt.Errorf("read CONNACK: %w", err) // a peer without version 5 refuses in the form of its own version
	}
	if p.Reason == packet.UnsupportedVersion {
		return fmt.Errorf("%s: %w", describe(p.Reason, p.Properties), errVersion)
	} else if p.Reason != packet.Success {
		return fmt.Errorf("the peer has refused the connection: %s", describe(p.Reason, p.Properties))
	}
	c.resumed, c.reportsState, c.keepAlive = p.SessionPresent, connect.Will != nil, c.client.End.Heartbeat()
	if !c.resumed {
		c.client.missing.Store(nil)
	}
	if seconds := p.Properties.Number(packet.ServerKeepAlive, 0); seconds > 0 { // [MQTT5-3.2.2-21]; more pings do no harm
		c.keepAlive = min(c.keepAlive, time.Duration(seconds)*time.Second)
	}
	c.maxQoS = uint8(p.Properties.Number(packet.MaximumQoS, 2))                                                // [MQTT5-3.2.2-11]
	c.mayRetain = p.Properties.Number(packet.RetainAvailable, 1) == 1 && !c.client.End.MQTT.NoRetain           // [MQTT5-3.2.2-14]
	c.maxPacketBytes = int(min(p.Properties.Number(packet.MaximumPacketSize, maxPacketBytes), maxPacketBytes)) // [MQTT5-3.2.2-15]
	c.out.setWindows(connect.Version, int(p.Properties.Number(packet.ReceiveMaximum, math.MaxUint16)), c.client.Spec.InFlight())
	return nil
}

func (c *connection) start() {
	c.mu.Lock()
	if b := c.client.Budget; b != nil {
		c.account = b.OpenLane(budget.Keeping, c.client.Link.VirtualHost)
	}
	c.reportStateLocked(stateUp)
	c.mu.Unlock()
	c.stream.Start(stream.Protocol{
		Size: c.size, OnFrame: c.handle, OnDrained: c.deliver, IsShort: c.isShort, OnLarge: c.reserve, OnEnd: c.fail,
		Heartbeat: new(packet.Pingreq).Append(nil, c.client.version), Interval: c.keepAlive / 2, Timeout: 3 * c.keepAlive / 2,
	})
	if len(c.client.Filters) > 0 {
		c.stream.Spawn(c.feed)
		c.stream.Spawn(c.retryRefused)
	}
}

func (c *connection) size(src []byte) (int, error) {
	limit := int64(maxHeadBytes)
	if len(src) > 0 && packet.TypeOf(src) == packet.TypePublish {
		limit += min(c.client.MaxMessageBytes, maxPacketBytes)
	}
	n, err := packet.Next(src, int(limit))
	if err != nil {
		return 0, fmt.Errorf("read from the peer: %w", err)
	} else if n == 0 {
		return len(src) + 1, nil
	}
	return n, nil
}

func (c *connection) handle(frame []byte) (err error) {
	switch t := packet.TypeOf(frame); t {
	case packet.TypePublish:
		err = c.handlePublish(frame)
	case packet.TypePubrel:
		err = c.handlePubrel(frame)
	case packet.TypeSuback:
		err = c.handleSuback(frame)
	case packet.TypePuback, packet.TypePubrec, packet.TypePubcomp:
		err = c.handleAck(t, frame)
	case packet.TypeUnsuback:
		c.in.unsubscribed.Raise()
	case packet.TypePingresp:
	case packet.TypeDisconnect:
		c.enqueue(c.reading.batch)
		var p packet.Disconnect
		p.Decode(frame, c.client.version) //nolint:errcheck // the connection ends in any case
		return fmt.Errorf("the peer has ended the connection: %s", describe(p.Reason, p.Properties))
	default:
		return fmt.Errorf("the peer has sent an unexpected %v", t)
	}
	if _, ok := errors.AsType[*packet.Error](err); ok {
		return fmt.Errorf("the peer has sent an invalid %v: %w", packet.TypeOf(frame), err)
	}
	return err
}

// fail tells the source and the target that are open why the connection has ended.
func (c *connection) fail(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failLocked(cause)
}

func (c *connection) failLocked(cause error) {
	if c.in.inbox != nil {
		c.in.inbox.Fail(cause)
	}
	if c.out.outcomes != nil {
		c.out.outcomes.Fail(cause)
	}
}

func (c *connection) isUsableLocked() bool { return !c.closed && c.stream.Err() == nil }

// close sends DISCONNECT, and returns when the connection's goroutines have ended.
func (c *connection) close() {
	c.mu.Lock()
	if c.isUsableLocked() {
		c.failLocked(errors.New("the link's other direction has closed the connection that both share"))
		c.reportStateLocked(stateDown)
		c.stream.Finish(new(packet.Disconnect).Append(nil, c.client.version))
	}
	c.closed = true
	c.stopLocked()
	c.mu.Unlock()
	c.stream.Close()
	c.account.Close()
}

// reasonTexts are the reasons for which a peer commonly refuses or ends something. [MQTT 5 §2.4]
var reasonTexts = map[packet.ReasonCode]string{
	packet.Success: "normal disconnection", packet.Failure: "unspecified error", packet.MalformedPacket: "malformed packet",
	packet.ProtocolError: "protocol error", packet.ImplementationError: "implementation specific error",
	packet.UnsupportedVersion: "unsupported protocol version", packet.ClientIDNotValid: "client identifier not valid",
	packet.BadUserNameOrPassword: "bad user name or password", packet.NotAuthorized: "not authorized",
	packet.ServerUnavailable: "server unavailable", packet.ServerBusy: "server busy", packet.Banned: "banned",
	packet.ServerShuttingDown: "server shutting down", packet.KeepAliveTimeout: "keep alive timeout",
	packet.SessionTakenOver: "session taken over by a client with the same id", packet.TopicFilterInvalid: "topic filter invalid",
	packet.TopicNameInvalid: "topic name invalid", packet.PacketTooLarge: "packet too large", packet.MessageRateTooHigh: "message rate too high",
	packet.QuotaExceeded: "quota exceeded", packet.AdministrativeAction: "administrative action",
	packet.PayloadFormatInvalid: "payload format invalid", packet.RetainNotSupported: "retain not supported",
	packet.QoSNotSupported: "QoS not supported",
}

// describe returns a reason code and its reason string for an operator.
func describe(reason packet.ReasonCode, p packet.Properties) string {
	text, known := reasonTexts[reason]
	if !known {
		text = fmt.Sprintf("reason code %#x", uint8(reason))
	}
	if v, ok := p.Get(packet.ReasonString); ok {
		return fmt.Sprintf("%s: %.200q", text, v.Bytes)
	}
	return text
}
