package mqtt

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// An observer is a client that sends exactly the packets that it is given, and describes the responses.
type observer struct {
	t       *testing.T
	conn    net.Conn
	in      *bufio.Reader
	version packet.Version
	connack packet.Connack
	// greeting describes the response to CONNECT.
	greeting string
}

func observe(t *testing.T, conn net.Conn, c packet.Connect) *observer {
	t.Helper()
	t.Cleanup(func() { conn.Close() }) //nolint:errcheck // it may be closed
	process.Check(t, conn.SetDeadline(time.Now().Add(waitTimeout)))
	o := &observer{t: t, conn: conn, in: bufio.NewReader(conn), version: c.Version}
	o.greeting = o.ask(&c)
	return o
}

func (o *observer) send(packets ...packet.Packet) {
	var all []byte
	for _, p := range packets {
		all = p.Append(all, o.version)
	}
	o.conn.Write(all) //nolint:errcheck // the next read reports a closed connection
}

// ask sends packets, and describes the next response.
func (o *observer) ask(packets ...packet.Packet) string {
	o.t.Helper()
	o.send(packets...)
	return o.next()
}

func (o *observer) next() string {
	o.t.Helper()
	switch p := o.read().(type) {
	case nil:
		return "closed"
	case *packet.Connack:
		o.connack = *p
		return fmt.Sprintf("CONNACK %#02x", uint8(p.Reason))
	case *packet.Publish:
		return fmt.Sprintf("%s=%s QoS %d", p.Topic, p.Payload, p.QoS)
	case *packet.Puback:
		return "PUBACK " + verdict(p.Reason)
	case *packet.Pubrec:
		return "PUBREC " + verdict(p.Reason)
	case *packet.Suback:
		return fmt.Sprintf("SUBACK %#02x", uint8(p.Reasons[0]))
	case *packet.Disconnect:
		return fmt.Sprintf("DISCONNECT %#02x", uint8(p.Reason))
	default:
		return fmt.Sprintf("%T", p)
	}
}

func verdict(r packet.ReasonCode) string {
	if r < 0x80 {
		return "accepts"
	}
	return "refuses"
}

// read returns the next packet, or nil at the end of the connection.
func (o *observer) read() packet.Packet {
	o.t.Helper()
	var whole []byte
	for size := 0; size == 0; {
		b, err := o.in.ReadByte()
		if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
			o.t.Fatal(err)
		} else if err != nil {
			return nil
		}
		whole = append(whole, b)
		if size = process.Must(packet.Next(whole, 1<<28)); size > 0 {
			rest := make([]byte, size-len(whole))
			process.Must(io.ReadFull(o.in, rest))
			whole = append(whole, rest...)
		}
	}
	p := packet.New(packet.TypeOf(whole))
	process.Check(o.t, p.Decode(whole, o.version))
	return p
}

func (o *observer) subscribe(filter string, qos uint8) string {
	o.t.Helper()
	return o.ask(&packet.Subscribe{PacketID: 1, Subscriptions: []packet.Subscription{{Filter: filter, QoS: qos}}})
}

// publish sends a message of QoS 1.
func (o *observer) publish(topic, payload string) string {
	o.t.Helper()
	return o.ask(&packet.Publish{Topic: []byte(topic), Payload: []byte(payload), QoS: 1, PacketID: 1})
}

// leave disconnects, and waits until the broker has closed the connection.
func (o *observer) leave() {
	o.t.Helper()
	for o.send(&packet.Disconnect{}); o.read() != nil; {
	}
}
