package fleet

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/test/kit/packets"
)

// The kinds of sessions.
const (
	Clean      = true
	Persistent = false
)

const (
	version = packet.V311
	// responseTimeout is how long the response to a request may take after its PUBACK.
	responseTimeout = 5 * time.Second
)

var errNoResponse = errors.New("the request is acknowledged, but has no response")

// A Conn is a device's connection of MQTT 3.1.1 with mutual TLS. It sends nothing twice. One goroutine has it at a time.
type Conn struct {
	broker   Broker
	raw      net.Conn
	socket   *tls.Conn
	input    packets.Reader
	output   []byte // acknowledgements, which go with the next write or before the next read
	packetID uint16
	present  bool // the session
}

// Connect connects, and waits for CONNACK. The error of a negative one is a *Refusal.
func Connect(b Broker, certificate tls.Certificate, clientID string, clean bool) (*Conn, error) {
	raw, err := b.Dial()
	if err != nil {
		return nil, err
	}
	c := &Conn{broker: b, raw: raw, socket: tls.Client(raw, &tls.Config{
		InsecureSkipVerify: true, //nolint:gosec // it is the test's own broker
		Certificates:       []tls.Certificate{certificate}, CurvePreferences: []tls.CurveID{tls.X25519},
	})}
	name := "CONNECT " + clientID
	ack, err := ask[*packet.Connack](c, name, &packet.Connect{Version: version, CleanStart: clean, ClientID: clientID})
	if err == nil && ack.Reason != packet.Success {
		err = &Refusal{Request: name, Status: statusOfConnack[ack.Reason], Message: fmt.Sprintf("reason %#x", uint8(ack.Reason))}
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	c.present = ack.SessionPresent
	return c, nil
}

var statusOfConnack = map[packet.ReasonCode]int{
	packet.ServerUnavailable: http.StatusServiceUnavailable, packet.BadUserNameOrPassword: http.StatusForbidden, packet.NotAuthorized: http.StatusForbidden,
}

// Close closes the socket, without DISCONNECT. Any goroutine may call it.
func (c *Conn) Close() { c.raw.Close() } //nolint:errcheck // the broker may have closed it

func (c *Conn) nextID() uint16 {
	c.packetID = c.packetID%65535 + 1
	return c.packetID
}

func (c *Conn) flush() error {
	if len(c.output) == 0 {
		return nil
	}
	_, err := c.socket.Write(c.output)
	c.output = c.output[:0]
	return err
}

// read sends what is to be sent, and returns the next packet. A message is acknowledged with the next write, so after the caller has seen it.
func (c *Conn) read() (packet.Packet, error) {
	p, err := c.input.Read(c.socket, version, c.flush)
	if m, ok := p.(*packet.Publish); ok && m.QoS > 0 {
		c.output = (&packet.Puback{PacketID: m.PacketID}).Append(c.output, version)
	}
	return p, err
}

// ask sends a packet and waits for its answer. It drops the messages that come meanwhile.
func ask[T packet.Packet](c *Conn, name string, p packet.Packet) (answer T, _ error) {
	defer c.broker.track(name)()
	for c.output = p.Append(c.output, version); ; {
		p, err := c.read()
		if err != nil {
			return answer, fmt.Errorf("%s: %w", name, err)
		}
		if answer, ok := p.(T); ok {
			return answer, nil
		}
	}
}

// Subscribe subscribes, and waits for SUBACK.
func (c *Conn) Subscribe(qos uint8, filters ...string) error {
	p := &packet.Subscribe{PacketID: c.nextID()}
	for _, f := range filters {
		p.Subscriptions = append(p.Subscriptions, packet.Subscription{Filter: f, QoS: qos})
	}
	ack, err := ask[*packet.Suback](c, "SUBSCRIBE", p)
	if err == nil && slices.Max(ack.Reasons) > packet.ReasonCode(qos) {
		err = fmt.Errorf("the subscriptions to %q get %#x", filters, ack.Reasons)
	}
	return err
}

func (c *Conn) ping() error {
	_, err := ask[*packet.Pingresp](c, "PINGREQ", &packet.Pingreq{})
	return err
}

// Request publishes a JSON object with QoS 1, and returns the response that has its client token. Members are the object's other members,
// as text. The error of a rejection is a *Refusal.
func (c *Conn) Request(topic, token, members string) (response []byte, err error) {
	name, quoted := "a request to "+topic, strconv.Quote(token)
	defer c.broker.track(name)()
	if members != "" {
		members += ","
	}
	request := &packet.Publish{QoS: 1, PacketID: c.nextID(), Topic: []byte(topic), Payload: []byte("{" + members + `"clientToken":` + quoted + "}")}
	c.output = request.Append(c.output, version)
	var answer *packet.Publish
	for acknowledged := false; !acknowledged || answer == nil; {
		p, err := c.read()
		switch p := p.(type) {
		case *packet.Puback:
			if acknowledged = true; answer == nil {
				err = c.socket.SetReadDeadline(time.Now().Add(responseTimeout))
				defer c.socket.SetReadDeadline(time.Time{}) //nolint:errcheck // the next read fails too
			}
		case *packet.Publish:
			if bytes.HasPrefix(p.Topic, request.Topic) && bytes.Contains(p.Payload, []byte(quoted)) {
				answer = p
			}
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = errNoResponse
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	if strings.HasSuffix(string(answer.Topic), "/rejected") {
		return nil, rejection(name, answer.Payload)
	}
	return answer.Payload, nil
}

// rejection reads a message whose code is a number for shadows, and a name for jobs.
func rejection(request string, payload []byte) error {
	var body struct{ Code any }
	r := &Refusal{Request: request, Status: http.StatusBadRequest, Message: string(payload)}
	if err := json.Unmarshal(payload, &body); err != nil {
		return fmt.Errorf("the rejection of %s: %w", request, err)
	}
	switch code := body.Code.(type) {
	case float64:
		r.Status = int(code)
	case string:
		if r.Code = code; code == "InternalError" || code == "RequestThrottled" {
			r.Status = http.StatusServiceUnavailable
		}
	}
	return r
}
