// Package amqp10 is the end of a link at a node of another AMQP 1.0 broker. Each source and each target has a connection of its own,
// with one session and one link. Package link calls it.
//
// It is built on package frame. The client library go-amqp decodes each message and encodes it anew, which changes the bare message
// (AMQP 1.0 part 3 §3.2). It also lets a peer choose the size of its buffers and the length of its loops.
package amqp10

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/stream"
)

// minInterval bounds how often a peer can ask for heartbeats.
const minInterval = 50 * time.Millisecond

// A client is an end.End.
type client struct{ end.Options }

// New returns the end at a node of AMQP 1.0.
func New(o end.Options) end.End { return &client{o} }

func (c *client) OpenSource(ctx context.Context, inbox *end.Inbox) (end.Source, error) {
	s := &source{inbox: inbox}
	err := c.connect(ctx, func(conn *connection) role {
		s.connection = conn
		s.wanted, s.stop = context.WithCancel(conn.stream.Context())
		return s
	})
	if err != nil {
		return nil, err
	}
	inbox.OnLocksEnding(s.giveBack)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.grantLocked()
	s.stream.Flush()
	return s, nil
}

func (c *client) OpenTarget(ctx context.Context, outcomes *end.Outcomes) (end.Target, error) {
	t := &target{outcomes: outcomes, room: end.NewSignal()}
	if err := c.connect(ctx, func(conn *connection) role { t.connection = conn; return t }); err != nil {
		return nil, err
	}
	return t, nil
}

// Close has nothing to do: each connection has ended with its source or target.
func (c *client) Close() {}

// connect attaches a link and starts its connection. Bind gives each attempt's connection to the link's role.
func (c *client) connect(ctx context.Context, bind func(*connection) role) error {
	var conn *connection
	err := c.Dialer.Dial(ctx, "amqp", func(_ context.Context, socket net.Conn, u *url.URL) error {
		conn = &connection{client: c, stream: stream.New(socket, c.Logger), maxFrame: frame.MinMax, interval: c.End.Heartbeat() / 2}
		conn.role = bind(conn)
		if err := conn.logIn(c.hostname(u)); err != nil {
			return err
		}
		return conn.open(c.hostname(u))
	})
	if err != nil {
		return err
	}
	conn.stream.Start(stream.Protocol{
		Size: frameSize, OnFrame: conn.handle, OnDrained: conn.role.onDrained, IsShort: conn.role.isShort, OnEnd: conn.onEnd,
		Heartbeat: frame.AppendHeartbeat(nil), Interval: conn.interval, Timeout: 2 * c.End.Heartbeat(), // 2 §2.4.5
	})
	return nil
}

// hostname returns the host to ask for. RabbitMQ and Turnstone take a virtual host in its place.
func (c *client) hostname(u *url.URL) string {
	vhost := c.End.VirtualHost
	if vhost == "" && strings.HasPrefix(u.Scheme, "amqp") {
		vhost = strings.TrimPrefix(u.Path, "/")
	}
	if vhost == "" {
		return u.Hostname()
	}
	return "vhost:" + mapping.Text(vhost)
}

// logIn runs SASL. 5 §5.3.2
func (c *connection) logIn(hostname string) error {
	e := c.client.End
	login := frame.SASLInit{Mechanism: "ANONYMOUS", InitialResponse: []byte{}, Hostname: hostname}
	if e.Username != "" || e.Password != "" {
		login.Mechanism, login.InitialResponse = "PLAIN", []byte("\x00"+e.Username+"\x00"+e.Password)
	} else if e.TLS.Certificate != "" {
		login.Mechanism = "EXTERNAL"
	}
	if err := c.stream.Write(frame.Version10(frame.ProtocolSASL).Append(nil)); err != nil {
		return err
	}
	if err := c.expectHeader(frame.ProtocolSASL); err != nil {
		return err
	}
	var offer frame.SASLMechanisms
	if err := c.expect(&offer); err != nil {
		return err
	}
	if !slices.Contains(offer.Mechanisms, login.Mechanism) {
		return fmt.Errorf("the peer has no login by %s, only by %.200q", login.Mechanism, strings.Join(offer.Mechanisms, " "))
	}
	if err := c.write(nil, maxFrameBytes, &login); err != nil { // brokers take tokens beyond the 512 bytes of 5 §5.3.1
		return err
	}
	var outcome frame.SASLOutcome
	if err := c.expect(&outcome); err != nil {
		return err
	}
	if outcome.Code != frame.SASLOk {
		return fmt.Errorf("the peer has refused the login by %s (%v): check username and password", login.Mechanism, outcome.Code)
	}
	return nil
}

// open opens the connection, begins the session and attaches the link.
func (c *connection) open(hostname string) error {
	name := "turnstone-" + c.client.Identity
	open := frame.Open{
		ContainerID: name, Hostname: hostname, MaxFrameSize: maxFrameBytes, IdleTimeout: uint32(c.client.End.Heartbeat().Milliseconds()),
		Properties: frame.AppendString(frame.AppendSymbol(nil, "connection_name"), mapping.Text(c.client.Name())),
	}
	if err := c.write(frame.Version10(frame.ProtocolAMQP).Append(nil), maxFrameBytes, &open); err != nil {
		return err
	}
	if err := c.expectHeader(frame.ProtocolAMQP); err != nil {
		return err
	}
	if err := c.expect(&open); err != nil {
		return err
	}
	c.maxFrame = int(min(max(open.MaxFrameSize, frame.MinMax), maxFrameBytes))
	if open.IdleTimeout > 0 {
		c.interval = max(min(c.interval, time.Duration(open.IdleTimeout)*time.Millisecond/2), minInterval)
	}
	begin, attach := frame.Begin{IncomingWindow: window, OutgoingWindow: window, HandleMax: math.MaxUint32}, c.role.attach()
	attach.Name = name
	if err := c.write(nil, c.maxFrame, &begin, &attach); err != nil {
		return err
	}
	if err := c.expect(&begin); err != nil {
		return err
	}
	c.nextIncoming, c.peerWindow = begin.NextOutgoingID, begin.IncomingWindow
	role := attach.Role
	if err := c.expect(&attach); err != nil {
		return err
	}
	if role == frame.Receiver && attach.Source == nil || role == frame.Sender && attach.Target == nil { // 2 §2.6.3
		return fmt.Errorf("attach to %.200q: %w", c.client.End.Address, c.expect(nil))
	}
	c.peerMaxMessage = attach.MaxMessageSize
	if role == frame.Receiver {
		c.deliveryCount = attach.InitialDeliveryCount.Value
	}
	return nil
}

// write writes frames of the handshake behind some bytes.
func (c *connection) write(dst []byte, maxSize int, all ...frame.Performative) (err error) {
	for _, p := range all {
		if dst, err = frame.AppendFrame(dst, 0, p, maxSize); err != nil {
			return fmt.Errorf("write %v: %w", p.Descriptor(), err)
		}
	}
	return c.stream.Write(dst)
}

func (c *connection) expectHeader(id frame.ProtocolID) error {
	b, err := c.stream.Next(func([]byte) (int, error) { return frame.ProtocolHeaderSize, nil })
	if err != nil {
		return err
	}
	if h, _, err := frame.ReadProtocolHeader(b); err != nil || h != frame.Version10(id) {
		return errors.New("the peer does not speak AMQP 1.0 with SASL")
	}
	return nil
}

// expect reads a performative of the handshake; with nil it waits for the peer's error.
func (c *connection) expect(p frame.Performative) error {
	for {
		b, err := c.stream.Next(frameSize)
		if err != nil {
			return err
		}
		code, body, err := performative(b)
		switch {
		case err != nil:
			return err
		case p != nil && code == p.Descriptor():
			return p.Decode(body, limits)
		case code == 0:
		case code == frame.CodeFlow:
			if err := c.handleFlow(body); err != nil {
				return err
			}
		default:
			return ending(code, body)
		}
	}
}
