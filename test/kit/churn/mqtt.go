package churn

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/test/kit/packets"
)

const (
	// longExpiry is the expiry of persistent sessions in seconds, which no test reaches.
	longExpiry = 1 << 20
)

// A connMQTT is a connection of MQTT 5 with one request at a time.
type connMQTT struct {
	*visit
	socket  net.Conn
	input   packets.Reader
	connack *packet.Connack
	came    []string // the payloads of messages
}

// greet sends CONNECT, and returns the connection whatever the reason code of CONNACK is.
func (v *visit) greet(clientID string, expiry uint32, user, password string) (_ *connMQTT, err error) {
	c := &connMQTT{visit: v}
	if c.socket, err = v.dial(v.DialMQTT); err != nil {
		return nil, err
	}
	c.connack, err = ask[*packet.Connack](c, "CONNECT "+clientID, &packet.Connect{
		Version: packet.V5, ClientID: clientID, Username: []byte(user), Password: []byte(password),
		Properties: packet.Properties{}.AppendNumber(packet.SessionExpiry, expiry),
	})
	return c, err
}

// connectMQTT continues a session, or begins one.
func (v *visit) connectMQTT(clientID string, expiry uint32) (*connMQTT, error) {
	c, err := v.greet(clientID, expiry, v.User, v.Password)
	if err != nil {
		return nil, err
	}
	return c, refusal("CONNECT", c.connack.Reason)
}

func refusal(name string, reason packet.ReasonCode) error {
	if reason < packet.Failure {
		return nil
	}
	return fmt.Errorf("%s has reason %#x", name, uint8(reason))
}

func (c *connMQTT) write(p packet.Packet) error {
	_, err := c.socket.Write(p.Append(nil, packet.V5))
	return err
}

// read returns the next packet. It records and acknowledges a message.
func (c *connMQTT) read() (packet.Packet, error) {
	p, err := c.input.Read(c.socket, packet.V5, nil)
	if err != nil {
		return nil, err
	}
	switch p := p.(type) {
	case *packet.Disconnect:
		return nil, fmt.Errorf("the broker disconnects with reason %#x", uint8(p.Reason))
	case *packet.Publish:
		if c.came = append(c.came, string(p.Payload)); p.QoS > 0 {
			return p, c.write(&packet.Puback{PacketID: p.PacketID})
		}
	}
	return p, nil
}

// ask sends a packet and returns the answer, which is the next packet but for messages.
func ask[P packet.Packet](c *connMQTT, name string, p packet.Packet) (none P, _ error) {
	defer c.Track(name)()
	err := c.write(p)
	for err == nil {
		p, err = c.read()
		if answer, ok := p.(P); ok {
			return answer, nil
		}
		if _, ok := p.(*packet.Publish); !ok && err == nil {
			err = fmt.Errorf("unexpected %T", p)
		}
	}
	return none, fmt.Errorf("%s: %w", name, err)
}

func (c *connMQTT) subscribe(filter string, qos uint8) error {
	ack, err := ask[*packet.Suback](c, "SUBSCRIBE "+filter, &packet.Subscribe{PacketID: 1, Subscriptions: []packet.Subscription{{Filter: filter, QoS: qos}}})
	if err != nil {
		return err
	}
	return refusal("SUBACK", ack.Reasons[0])
}

func (c *connMQTT) unsubscribe(filter string) error {
	ack, err := ask[*packet.Unsuback](c, "UNSUBSCRIBE "+filter, &packet.Unsubscribe{PacketID: 1, Filters: []string{filter}})
	if err != nil {
		return err
	}
	return refusal("UNSUBACK", ack.Reasons[0])
}

func (c *connMQTT) publish(p packet.Publish) error {
	p.QoS, p.PacketID = 1, 1
	ack, err := ask[*packet.Puback](c, "PUBLISH "+string(p.Topic), &p)
	if err != nil {
		return err
	}
	return refusal("PUBACK", ack.Reason)
}

func (c *connMQTT) close() error {
	defer c.hangUp(c.socket)
	return c.write(&packet.Disconnect{})
}

// topic returns a member's topic. All members of a client have the same parent level.
func (c *Client) topic(member string) string { return c.Name + "/" + member }

// subscriptions are the filters of one session. The session also subscribes to their parent level, for markers.
type subscriptions struct {
	*connMQTT
	suffixes []suffix
	output   []byte
	requests []string // the names of those in output; the packet identifier is the index plus one
}

// A suffix ends a filter, and a topic that the filter matches.
type suffix struct{ filter, topic string }

// A set has exact filters or wildcards, never both: the broker keeps them in different tables, whose sizes would then vary.
var (
	exact     = []suffix{{"", ""}}
	wildcards = []suffix{{"/+", "/a"}, {"/#", "/a/b"}}
)

func openSubscriptions(suffixes []suffix) func(*visit) (set, error) {
	return func(v *visit) (set, error) {
		clientID, expiry := v.newName(), uint32(0)
		if v.lasting {
			clientID, expiry = v.Name, longExpiry
		}
		c, err := v.connectMQTT(clientID, expiry)
		if err != nil {
			return nil, err
		}
		if v.enrolled && !c.connack.SessionPresent {
			return nil, fmt.Errorf("session %s is gone", clientID)
		}
		v.enrolled = v.lasting
		return &subscriptions{connMQTT: c, suffixes: suffixes}, c.subscribe(v.Name, 1)
	}
}

// filter returns a member's filter, and a topic that it matches.
func (s *subscriptions) filter(member string) (filter, topic string) {
	end := s.suffixes[form(member, len(s.suffixes))]
	return s.topic(member) + end.filter, s.topic(member) + end.topic
}

func (s *subscriptions) add(member string) error {
	filter, _ := s.filter(member)
	s.requests = append(s.requests, "SUBSCRIBE "+filter)
	p := packet.Subscribe{PacketID: uint16(len(s.requests)), Subscriptions: []packet.Subscription{{Filter: filter, QoS: 1}}}
	s.output = p.Append(s.output, packet.V5)
	return nil
}

func (s *subscriptions) remove(member string) error {
	filter, _ := s.filter(member)
	s.requests = append(s.requests, "UNSUBSCRIBE "+filter)
	p := packet.Unsubscribe{PacketID: uint16(len(s.requests)), Filters: []string{filter}}
	s.output = p.Append(s.output, packet.V5)
	return nil
}

func (s *subscriptions) flush() error {
	requests, output := s.requests, s.output
	s.requests, s.output = nil, nil
	for i, name := range requests {
		if err := s.await(uint16(i+1), name, output); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		output = nil
	}
	return nil
}

// await sends packets, if there are any, and waits for the answer to one request. The broker answers in the order of the requests.
func (s *subscriptions) await(id uint16, name string, output []byte) error {
	defer s.Track(name)()
	if len(output) > 0 {
		if _, err := s.socket.Write(output); err != nil {
			return err
		}
	}
	for {
		p, err := s.read()
		if err != nil {
			return err
		}
		switch p := p.(type) {
		case *packet.Publish:
			continue
		case *packet.Suback:
			if p.PacketID == id {
				return refusal("SUBACK", p.Reasons[0])
			}
		case *packet.Unsuback:
			if p.PacketID == id {
				return refusal("UNSUBACK", p.Reasons[0])
			}
		}
		return fmt.Errorf("unexpected %T %v", p, p)
	}
}

func (s *subscriptions) check(held []string, removed string) error {
	return s.sample(held, removed, s.works)
}

// works reports whether a message to a member comes before a later marker.
func (s *subscriptions) works(member string) (bool, error) {
	_, topic := s.filter(member)
	probe, marker := s.newName(), s.newName()
	s.came = nil
	err := s.publish(packet.Publish{Topic: []byte(topic), Payload: []byte(probe)})
	if err == nil {
		err = s.publish(packet.Publish{Topic: []byte(s.Name), Payload: []byte(marker)})
	}
	defer s.Track("the delivery of an acknowledged message on " + s.Name)()
	for err == nil && !slices.Contains(s.came, marker) {
		_, err = s.read()
	}
	return slices.Contains(s.came, probe), err
}

// close leaves the session empty: a subscription is stored behind the acknowledgements.
func (s *subscriptions) close() error {
	if err := s.subscribe(s.Name, 1); err != nil {
		return err
	}
	return s.connMQTT.close()
}

// retainedTopics have their own names as messages.
type retainedTopics struct{ *connMQTT }

func openRetained(v *visit) (set, error) {
	c, err := v.connectMQTT(v.newName(), 0)
	return retainedTopics{c}, err
}

func (r retainedTopics) add(member string) error {
	return r.publish(packet.Publish{Retain: true, Topic: []byte(r.topic(member)), Payload: []byte(member)})
}

func (r retainedTopics) remove(member string) error {
	return r.publish(packet.Publish{Retain: true, Topic: []byte(r.topic(member))})
}

// check relies on a retained message being sent with SUBACK, and so before the response to a later UNSUBSCRIBE.
func (r retainedTopics) check(held []string, removed string) error {
	return r.sample(held, removed, func(member string) (bool, error) {
		r.came = nil
		err := r.subscribe(r.topic(member), 0)
		if err == nil {
			err = r.unsubscribe(r.topic(member))
		}
		return slices.Contains(r.came, member), err
	})
}

// sessions are persistent, have one subscription each, and no connection.
type sessions struct{ *visit }

func openSessions(v *visit) (set, error) { return sessions{v}, nil }

func (s sessions) add(member string) error {
	c, err := s.connectMQTT(member, longExpiry)
	if err == nil {
		err = c.subscribe(s.topic(member), 1)
	}
	if err != nil {
		return err
	}
	return c.close()
}

func (s sessions) remove(member string) error {
	err := s.Admin.EndSession(s.ctx, "/", member)
	if reply := new(admin.Error); errors.As(err, &reply) && reply.Status == http.StatusNotFound {
		return nil
	}
	return err
}

func (s sessions) check(held []string, removed string) error {
	return s.sample(held, removed, func(member string) (bool, error) {
		expiry := uint32(longExpiry)
		if member == removed {
			expiry = 0 // the question must leave no session behind
		}
		c, err := s.connectMQTT(member, expiry)
		if err != nil {
			return false, err
		}
		return c.connack.SessionPresent, c.close()
	})
}

func (sessions) close() error { return nil }
