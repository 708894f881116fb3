package everything

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/test/kit/packets"
)

func init() {
	for name, version := range map[string]packet.Version{"mqtt311": packet.V311, "mqtt5": packet.V5} {
		protocols[name] = protocol{"mqtt", cleanMQTT(version, 1, "")}
		protocols[name+"-qos2"] = protocol{"mqtt", cleanMQTT(version, 2, "")}
	}
	for name, prefix := range map[string]string{"adafruit-io": "", "aws-iot": "", "watson-iot": "a:000000:"} {
		open := cleanMQTT(packet.V311, 1, prefix)
		protocols[name] = protocol{"iot", func(socket net.Conn, _ login) (client, error) { return open(socket, application) }}
	}
}

// cleanMQTT returns a function that opens a clean session, whose client id has a prefix and whose messages have a QoS.
func cleanMQTT(version packet.Version, qos uint8, prefix string) func(net.Conn, login) (client, error) {
	return func(socket net.Conn, l login) (client, error) {
		c, err := openMQTT(socket, l, packet.Connect{Version: version, CleanStart: true, ClientID: prefix + rand.Text()})
		c.qos = qos
		return c, err
	}
}

// A clientMQTT uses the codec alone, since a library would send messages again.
type clientMQTT struct {
	socket   net.Conn
	input    packets.Reader
	version  packet.Version
	qos      uint8 // of the messages that it sends
	packetID uint16
	early    []*packet.Publish // messages that came before an awaited packet
}

func openMQTT(socket net.Conn, l login, connect packet.Connect) (*clientMQTT, error) {
	c := &clientMQTT{socket: socket, version: connect.Version}
	connect.Username, connect.Password = []byte(l.user), []byte(l.password)
	ack, err := ask[*packet.Connack](c, &connect)
	if err == nil && ack.Reason != packet.Success {
		err = fmt.Errorf("CONNACK has the reason %#x", uint8(ack.Reason))
	}
	return c, err
}

// inSession uses a connection to the persistent session of a client id.
func (f *flow) inSession(ctx context.Context, id string, l login, use func(*clientMQTT) error) error {
	return f.connect(ctx, "mqtt", func(socket net.Conn) error {
		const expirySeconds = 3600
		c, err := openMQTT(socket, l, packet.Connect{Version: packet.V5, ClientID: id, Properties: packet.Properties{}.AppendNumber(packet.SessionExpiry, expirySeconds)})
		if err != nil {
			return err
		}
		return use(c)
	})
}

func (c *clientMQTT) write(p packet.Packet) error {
	_, err := c.socket.Write(p.Append(nil, c.version))
	return err
}

func (c *clientMQTT) read() (packet.Packet, error) {
	return c.input.Read(c.socket, c.version, nil)
}

// ask sends a packet, and returns the response.
func ask[P packet.Packet](c *clientMQTT, request packet.Packet) (none P, err error) {
	for err = c.write(request); err == nil; {
		var p packet.Packet
		if p, err = c.read(); err != nil {
			break
		}
		if response, ok := p.(P); ok {
			return response, nil
		}
		m, ok := p.(*packet.Publish)
		if !ok {
			return none, fmt.Errorf("got %T %v, want %T", p, p, none)
		}
		c.early = append(c.early, m)
	}
	return none, err
}

func (c *clientMQTT) send(m message) error {
	c.packetID++
	p := &packet.Publish{QoS: c.qos, PacketID: c.packetID, Topic: []byte(m.key), Payload: []byte(m.body)}
	if c.qos == 2 {
		if err := c.offer(p); err != nil {
			return err
		}
		return c.release(p.PacketID)
	}
	ack, err := ask[*packet.Puback](c, p)
	if err == nil && ack.Reason >= packet.Failure {
		return fmt.Errorf("PUBACK has the reason %#x", uint8(ack.Reason))
	}
	return err
}

// errRefused means that a PUBREC has refused a message, which ends its exchange.
var errRefused = errors.New("PUBREC refuses the message")

// offer is the first half of an exchange of QoS 2.
func (c *clientMQTT) offer(p *packet.Publish) error {
	ack, err := ask[*packet.Pubrec](c, p)
	if err == nil && ack.Reason >= packet.Failure {
		return fmt.Errorf("%w with the reason %#x", errRefused, uint8(ack.Reason))
	}
	return err
}

// release is the second half of an exchange of QoS 2.
func (c *clientMQTT) release(packetID uint16) error {
	_, err := ask[*packet.Pubcomp](c, &packet.Pubrel{PacketID: packetID})
	return err
}

func (c *clientMQTT) subscribe(queue string) error { return c.subscribeTo("$queue/"+queue, 1) }

func (c *clientMQTT) subscribeTo(filter string, qos uint8) error {
	c.packetID++
	ack, err := ask[*packet.Suback](c, &packet.Subscribe{PacketID: c.packetID, Subscriptions: []packet.Subscription{{Filter: filter, QoS: qos}}})
	if err == nil && uint8(ack.Reasons[0]) != qos {
		return fmt.Errorf("SUBACK has the reason %#x", uint8(ack.Reasons[0]))
	}
	return err
}

func (c *clientMQTT) receive() (delivery, error) {
	if len(c.early) == 0 {
		p, err := c.read()
		m, ok := p.(*packet.Publish)
		if err != nil || !ok {
			return delivery{}, fmt.Errorf("got %T %v, want a message: %v", p, p, err)
		}
		c.early = append(c.early, m)
	}
	m := c.early[0]
	c.early = c.early[1:]
	if m.QoS == 0 {
		return delivery{body: string(m.Payload), accept: func() error { return nil }}, nil
	}
	return delivery{body: string(m.Payload), accept: func() error { return c.write(&packet.Puback{PacketID: m.PacketID}) }}, nil
}
