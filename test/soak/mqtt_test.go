package soak

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"time"

	"github.com/coder/websocket"
	"github.com/eclipse/paho.golang/packets"

	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

// mqtt is a connection of MQTT 5, which belongs to one goroutine. It sends no acknowledgement by itself: the model must know when that happens.
type mqtt struct {
	net.Conn
	track  request.Tracker               // adds the client id
	in     <-chan *packets.ControlPacket // closed with the connection; failed says why
	failed error
	packet uint16                   // identifier of the last packet
	came   []*packets.ControlPacket // PUBLISH, and PUBREL, that came while something else was awaited
}

// mqtt connects over TCP, TLS or WebSocket. The session is there or not, as CONNACK says.
func (l *life) mqtt(rng *rand.Rand, c *packets.Connect) (m *mqtt, present bool, err error) {
	track := func(name string) func() { return l.track(name + " of client " + c.ClientID) }
	defer track("CONNECT")()
	conn, err := l.mqttSocket(rng)
	if err != nil {
		return nil, false, err
	}
	in := make(chan *packets.ControlPacket, 1<<16)
	m = &mqtt{Conn: conn, track: track, in: in, packet: uint16(rng.IntN(1 << 16))}
	go m.receive(in) // ends with the connection
	c.ProtocolName, c.ProtocolVersion = "MQTT", 5
	if c.Properties == nil {
		c.Properties = &packets.Properties{}
	}
	if err := m.send(c); err != nil {
		m.end()
		return nil, false, err
	}
	p, err := m.read(clientTimeout)
	if err != nil {
		m.end()
		return nil, false, err
	}
	ack, ok := p.Content.(*packets.Connack)
	if !ok || ack.ReasonCode != 0 {
		m.end()
		return nil, false, fmt.Errorf("client %s is not let in: %v", c.ClientID, p)
	}
	return m, ack.SessionPresent, nil
}

func (l *life) mqttSocket(rng *rand.Rand) (net.Conn, error) {
	ctx, cancel := soon()
	defer cancel()
	schemes := []string{"mqtt", "mqtts", "ws", "wss"}
	switch scheme := schemes[rng.IntN(len(schemes))]; scheme {
	case "mqtt":
		return new(net.Dialer).DialContext(ctx, "tcp", l.addresses[scheme])
	case "mqtts":
		return (&tls.Dialer{Config: insecure}).DialContext(ctx, "tcp", l.addresses[scheme])
	default:
		ws, _, err := websocket.Dial(ctx, scheme+"://"+l.addresses[scheme]+"/mqtt", &websocket.DialOptions{Subprotocols: []string{"mqtt"}, HTTPClient: webClient})
		if err != nil {
			return nil, err
		}
		ws.SetReadLimit(-1)
		return websocket.NetConn(context.Background(), ws, websocket.MessageBinary), nil
	}
}

var webClient = &http.Client{Transport: &http.Transport{TLSClientConfig: insecure, DisableKeepAlives: true}}

// send writes a packet in one piece.
func (m *mqtt) send(p packets.Packet) error {
	defer m.track("the write of a packet")()
	out := bufio.NewWriterSize(m.Conn, 64<<10)
	if _, err := p.WriteTo(out); err != nil {
		return err
	}
	return out.Flush()
}

// receive reads packets until the connection ends.
func (m *mqtt) receive(in chan<- *packets.ControlPacket) {
	defer close(in)
	for buffered := bufio.NewReaderSize(m.Conn, 64<<10); ; {
		p, err := packets.ReadPacket(buffered)
		if err != nil {
			m.failed = err
			return
		}
		in <- p
	}
}

// errLate is the error of a read without a packet in time.
var errLate = errors.New("nothing comes")

// read waits for a packet, for so long.
func (m *mqtt) read(timeout time.Duration) (*packets.ControlPacket, error) {
	select {
	case p, ok := <-m.in:
		if !ok {
			return nil, m.failed
		}
		if d, ok := p.Content.(*packets.Disconnect); ok {
			return nil, fmt.Errorf("the broker disconnects: %v", d)
		}
		return p, nil
	case <-time.After(timeout):
		return nil, errLate
	}
}

// nextPacket is read, but begins with the packets that await has kept.
func (m *mqtt) nextPacket(timeout time.Duration) (p *packets.ControlPacket, err error) {
	if len(m.came) == 0 {
		return m.read(timeout)
	}
	p, m.came = m.came[0], m.came[1:]
	return p, nil
}

// answer is nextPacket for a packet that the broker owes.
func (m *mqtt) answer(name string) (*packets.ControlPacket, error) {
	defer m.track(name)()
	return m.nextPacket(clientTimeout)
}

// requestOf has the names of requests by the types of their answers.
var requestOf = map[byte]string{
	packets.PUBACK: "PUBLISH", packets.PUBREC: "PUBLISH", packets.PUBREL: "PUBREC", packets.PUBCOMP: "PUBREL",
	packets.SUBACK: "SUBSCRIBE", packets.UNSUBACK: "UNSUBSCRIBE", packets.PINGRESP: "PINGREQ",
}

// await reads until a packet with an identifier comes. Packets that concern deliveries are kept.
func (m *mqtt) await(kind byte, id uint16) (*packets.ControlPacket, error) {
	defer m.track(requestOf[kind])()
	for {
		p, err := m.read(clientTimeout)
		switch {
		case err != nil:
			return nil, fmt.Errorf("waiting for packet %d of type %d: %w", id, kind, err)
		case p.Type == kind && p.PacketID() == id:
			return p, nil
		case p.Type == packets.PUBLISH, p.Type == packets.PUBREL:
			m.came = append(m.came, p)
		default:
			return nil, fmt.Errorf("packet %d of type %d comes, not %d of type %d: %v", p.PacketID(), p.Type, id, kind, p)
		}
	}
}

// next is the identifier of the next packet.
func (m *mqtt) next() uint16 {
	if m.packet++; m.packet == 0 {
		m.packet++
	}
	return m.packet
}

// publish publishes a message of any QoS and waits until the exchange is over.
func (m *mqtt) publish(p *packets.Publish) error {
	if p.Properties == nil {
		p.Properties = &packets.Properties{}
	}
	if p.QoS > 0 {
		p.PacketID = m.next()
	}
	if err := m.send(p); err != nil {
		return err
	}
	switch p.QoS {
	case 0:
		return nil
	case 1:
		a, err := m.await(packets.PUBACK, p.PacketID)
		if err != nil {
			return err
		}
		return refusal(a.Content.(*packets.Puback).ReasonCode)
	}
	a, err := m.await(packets.PUBREC, p.PacketID)
	if err != nil {
		return err
	}
	if err := refusal(a.Content.(*packets.Pubrec).ReasonCode); err != nil {
		return err
	}
	if err := m.send(&packets.Pubrel{PacketID: p.PacketID, Properties: &packets.Properties{}}); err != nil {
		return err
	}
	_, err = m.await(packets.PUBCOMP, p.PacketID)
	return err
}

// refused is the reason code of an answer that refuses.
type refused byte

func (r refused) Error() string { return fmt.Sprintf("refused with %#x", byte(r)) }

func refusal(code byte) error {
	if code >= 0x80 {
		return refused(code)
	}
	return nil
}

// subscribe subscribes, and waits for that.
func (m *mqtt) subscribe(options ...packets.SubOptions) error {
	id := m.next()
	if err := m.send(&packets.Subscribe{PacketID: id, Subscriptions: options, Properties: &packets.Properties{}}); err != nil {
		return err
	}
	a, err := m.await(packets.SUBACK, id)
	if err != nil {
		return err
	}
	for i, code := range a.Content.(*packets.Suback).Reasons {
		if code != options[i].QoS {
			return fmt.Errorf("subscription to %s with QoS %d is answered with %#x", options[i].Topic, options[i].QoS, code)
		}
	}
	return nil
}

func (m *mqtt) unsubscribe(filters ...string) error {
	id := m.next()
	if err := m.send(&packets.Unsubscribe{PacketID: id, Topics: filters, Properties: &packets.Properties{}}); err != nil {
		return err
	}
	_, err := m.await(packets.UNSUBACK, id)
	return err
}

// ping waits until the broker has answered all that was sent before.
func (m *mqtt) ping() error {
	if err := m.send(&packets.Pingreq{}); err != nil {
		return err
	}
	_, err := m.await(packets.PINGRESP, 0)
	return err
}

// end closes the connection without a word.
func (m *mqtt) end() { m.Close() } //nolint:errcheck // the broker may have closed it

// some is a property that is there.
func some[T any](v T) *T { return &v }
