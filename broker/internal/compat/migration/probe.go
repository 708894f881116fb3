package migration

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

var errVersion = errors.New("the old broker refuses the version of MQTT")

// A probe is an MQTT connection that reads retained messages.
type probe struct {
	conn    net.Conn
	in      *bufio.Reader
	version packet.Version
}

// connect returns a probe that has logged in.
func (m *mosquittoBroker) connect(ctx context.Context) (*probe, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	dial := new(net.Dialer).DialContext
	if m.url.Scheme == "mqtts" {
		dial = (&tls.Dialer{Config: m.tls}).DialContext
	}
	conn, err := dial(ctx, "tcp", net.JoinHostPort(m.url.Hostname(), object.LinkPort(m.url)))
	if err != nil {
		return nil, connectionError(err)
	}
	const keepAliveSeconds = 600
	p := &probe{conn, bufio.NewReader(conn), m.version}
	login := &packet.Connect{Version: m.version, CleanStart: true, KeepAlive: keepAliveSeconds, ClientID: "migrate" + rand.Text()[:16]}
	if m.user != "" {
		login.Username, login.Password = []byte(m.user), []byte(m.password)
	}
	if err := p.ask(ctx, login, packet.TypeConnack, m.checkConnack); err != nil {
		p.close()
		return nil, fmt.Errorf("log in at %s: %w", m.url.Host, err)
	}
	return p, nil
}

// retained subscribes to a filter, also once more, and calls a function for its retained messages. They precede the answer to a ping.
func (p *probe) retained(ctx context.Context, filter string, each func(topic string, payload []byte)) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	read := func(raw []byte) error {
		if packet.TypeOf(raw) != packet.TypePublish {
			return nil
		}
		var m packet.Publish
		err := m.Decode(raw, p.version)
		if err == nil && m.Retain {
			each(string(m.Topic), m.Payload)
		}
		return err
	}
	err := p.ask(ctx, &packet.Subscribe{PacketID: 1, Subscriptions: []packet.Subscription{{Filter: filter}}}, packet.TypeSuback, read)
	if err == nil {
		err = p.ask(ctx, new(packet.Pingreq), packet.TypePingresp, read)
	}
	if err != nil {
		return fmt.Errorf("read %s at the old broker: %w", filter, err)
	}
	return nil
}

// ask sends a packet, and calls a function for each packet up to the answer.
func (p *probe) ask(ctx context.Context, request packet.Packet, answer packet.Type, each func(raw []byte) error) error {
	answered := make(chan struct{})
	defer close(answered)
	crash.Go(func() { // ends with the answer, or when ctx does
		select {
		case <-answered:
		case <-ctx.Done():
			if !syncs.Closed(answered) {
				p.conn.Close() //nolint:errcheck // it only ends the reads
			}
		}
	})
	_, err := p.conn.Write(request.Append(nil, p.version))
	for raw := []byte{0}; err == nil && packet.TypeOf(raw) != answer; {
		if raw, err = readPacket(p.in); err == nil {
			err = each(raw)
		}
	}
	if err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return nil
}

func (p *probe) close() {
	p.conn.Write(new(packet.Disconnect).Append(nil, p.version)) //nolint:errcheck // it only keeps a warning out of the broker's log
	p.conn.Close()                                              //nolint:errcheck // nothing is left to write
}

func (m *mosquittoBroker) checkConnack(raw []byte) error {
	if bytes.Equal(raw, (&packet.Connack{Reason: packet.UnsupportedVersion}).Append(nil, packet.V311)) { // [MQTT-3.1.2-2]
		return errVersion
	}
	var c packet.Connack
	switch err := c.Decode(raw, m.version); {
	case err != nil:
		return err
	case c.Reason == packet.UnsupportedVersion:
		return errVersion
	case c.Reason != packet.Success:
		return fmt.Errorf("the old broker refuses the user %q with the reason %#x: check the name and the password", m.user, uint8(c.Reason))
	}
	return nil
}

// readPacket returns the bytes of the next packet. Its buffer grows with what arrives.
func readPacket(in *bufio.Reader) ([]byte, error) {
	const maxPacket = 1<<28 + 4
	for n := 2; ; n++ {
		head, err := in.Peek(n)
		if err != nil {
			return nil, err
		}
		size, err := packet.Next(head, maxPacket)
		if err != nil {
			return nil, err
		}
		if size > 0 {
			var b bytes.Buffer
			_, err := io.CopyN(&b, in, int64(size))
			return b.Bytes(), err
		}
	}
}
