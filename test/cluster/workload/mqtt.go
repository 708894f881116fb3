package workload

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
	"github.com/turnstone-mq/turnstone/test/kit/packets"
)

// A connMQTT is a connection of MQTT 3.1.1 or 5. It uses a codec alone: a client library would send messages again, and hide
// errors. One goroutine may read while another writes.
type connMQTT struct {
	*session
	version  packet.Version
	input    packets.Reader
	packetID uint16
	// onPublish gets the messages that come while the client waits for another packet.
	onPublish func(*packet.Publish) error
}

// cleanStart returns the CONNECT of a new session that ends with its connection, in a random version.
func (s *session) cleanStart(clientID string) packet.Connect {
	return packet.Connect{Version: []packet.Version{packet.V311, packet.V5}[s.random.IntN(2)], CleanStart: true, ClientID: clientID}
}

// uniqueID returns a client id that no other connection has.
func (s *session) uniqueID() string { return fmt.Sprint("client-", s.ID) }

// withExpiry returns a CONNECT of version 5 whose session outlives the connection.
func withExpiry(connect packet.Connect, expiry time.Duration) packet.Connect {
	connect.Version, connect.Properties = packet.V5, packet.Properties{}.AppendNumber(packet.SessionExpiry, uint32(expiry.Seconds()))
	return connect
}

// dialMQTT waits for CONNACK as long as the socket is open: a CONNECT that was given up could take over a later connection.
func dialMQTT(s *session, connect packet.Connect) (*connMQTT, error) {
	c := &connMQTT{session: s, version: connect.Version, onPublish: func(p *packet.Publish) error { return unexpected(p) }}
	connect.Username, connect.Password = []byte(brokers.User), []byte(brokers.Password)
	ack, err := ask[*packet.Connack](c, "CONNECT "+connect.ClientID, &connect)
	if err != nil {
		return nil, err
	}
	if ack.Reason != packet.Success {
		return nil, refusal("CONNACK", ack.Reason, ack.Properties)
	}
	s.history.Accept(history.Connack{Connection: s.Connection, ClientID: connect.ClientID, CleanStart: connect.CleanStart, Present: ack.SessionPresent})
	return c, nil
}

func unexpected(p packet.Packet) error { return fmt.Errorf("unexpected %T %.100s", p, fmt.Sprint(p)) }

func refusal(name string, reason packet.ReasonCode, properties packet.Properties) error {
	text, _ := properties.Get(packet.ReasonString)
	return fmt.Errorf("%s has reason %#x %s", name, uint8(reason), text.Bytes)
}

func (c *connMQTT) nextID() uint16 {
	c.packetID = c.packetID%65535 + 1
	return c.packetID
}

func (c *connMQTT) write(p packet.Packet) error {
	defer c.track("the write of a packet")()
	if _, err := c.socket.Write(p.Append(nil, c.version)); err != nil {
		return fmt.Errorf("send %T: %w", p, err)
	}
	return nil
}

// read returns the next packet, or nil at a deadline unless that is zero. DISCONNECT is an error.
func (c *connMQTT) read(deadline time.Time) (packet.Packet, error) {
	p, err := c.input.Read(c.socket, c.version, func() error { return c.socket.SetReadDeadline(deadline) })
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, nil
	}
	if d, ok := p.(*packet.Disconnect); ok {
		return nil, refusal("DISCONNECT", d.Reason, d.Properties)
	}
	return p, err
}

// readUntil passes packets to a function until a deadline.
func (c *connMQTT) readUntil(deadline time.Time, handle func(packet.Packet) error) error {
	for {
		p, err := c.read(deadline)
		if p == nil {
			return err
		}
		if err := handle(p); err != nil {
			return err
		}
	}
}

// handleMessage handles a packet that must be a message, or its PUBREL.
func (c *connMQTT) handleMessage(p packet.Packet) error {
	switch p := p.(type) {
	case *packet.Publish:
		return c.onPublish(p)
	case *packet.Pubrel:
		return c.write(&packet.Pubcomp{PacketID: p.PacketID})
	}
	return unexpected(p)
}

// await returns the next packet but for messages, which must have type P. It answers the request with a name.
func await[P packet.Packet](c *connMQTT, name string) (want P, _ error) {
	defer c.track(name)()
	for {
		p, err := c.read(time.Time{})
		if reply, ok := p.(P); ok {
			return reply, nil
		}
		if err == nil {
			err = c.handleMessage(p)
		}
		if err != nil {
			return want, fmt.Errorf("await %T: %w", want, err)
		}
	}
}

// ask sends a packet, and awaits the response.
func ask[P packet.Packet](c *connMQTT, name string, p packet.Packet) (none P, _ error) {
	if err := c.write(p); err != nil {
		return none, err
	}
	return await[P](c, name)
}

func (c *connMQTT) awaitPuback(id uint16) error {
	switch ack, err := await[*packet.Puback](c, "PUBLISH"); {
	case err != nil:
		return err
	case ack.PacketID != id: // [MQTT-4.6.0-2]
		return unexpected(ack)
	case ack.Reason >= packet.Failure:
		return refusal("PUBACK", ack.Reason, ack.Properties)
	}
	return nil
}

// publishAndWait publishes a message with QoS 1.
func (c *connMQTT) publishAndWait(p packet.Publish) error {
	p.QoS, p.PacketID = 1, c.nextID()
	if err := c.write(&p); err != nil {
		return err
	}
	return c.awaitPuback(p.PacketID)
}

func (c *connMQTT) subscribe(filter string, qos uint8) error {
	ack, err := ask[*packet.Suback](c, "SUBSCRIBE "+filter, &packet.Subscribe{PacketID: c.nextID(), Subscriptions: []packet.Subscription{{Filter: filter, QoS: qos}}})
	if err == nil && ack.Reasons[0] != packet.ReasonCode(qos) {
		err = refusal("SUBACK", ack.Reasons[0], ack.Properties)
	}
	return err
}

func (c *connMQTT) unsubscribe(filter string) error {
	ack, err := ask[*packet.Unsuback](c, "UNSUBSCRIBE "+filter, &packet.Unsubscribe{PacketID: c.nextID(), Filters: []string{filter}})
	if err == nil && c.version == packet.V5 && ack.Reasons[0] != packet.Success {
		err = refusal("UNSUBACK", ack.Reasons[0], ack.Properties)
	}
	return err
}

// arrive records a message.
func (c *connMQTT) arrive(subscriber string, p *packet.Publish) {
	c.history.Arrive(history.Arrival{ID: decodeBody(p.Payload), Connection: c.Connection, Subscriber: subscriber, Dup: p.Dup})
}

// accept records a message of QoS 0 or 1, and acknowledges it.
func (c *connMQTT) accept(subscriber string, p *packet.Publish) error {
	if c.arrive(subscriber, p); p.QoS == 0 {
		return nil
	}
	if p.QoS == 2 {
		return c.write(&packet.Pubrec{PacketID: p.PacketID})
	}
	return c.write(&packet.Puback{PacketID: p.PacketID})
}

func (c *connMQTT) close() error {
	c.end()
	return c.write(&packet.Disconnect{})
}

// A senderMQTT publishes with QoS 0 or 1 in a clean session.
type senderMQTT struct {
	*connMQTT
	route route
}

func openMQTT(s *session, r route) (sender, error) {
	c, err := dialMQTT(s, s.cleanStart(s.uniqueID()))
	return senderMQTT{c, r}, err
}

func (c senderMQTT) send(body []byte, _ uint8) (outcome, error) {
	p := &packet.Publish{QoS: c.route.qos, Topic: []byte(c.route.key), Payload: body}
	if p.QoS == 0 {
		return func() (history.Outcome, error) { return history.Unknown, nil }, c.write(p)
	}
	p.PacketID = c.nextID()
	return func() (history.Outcome, error) { return history.Accepted, c.awaitPuback(p.PacketID) }, c.write(p)
}
