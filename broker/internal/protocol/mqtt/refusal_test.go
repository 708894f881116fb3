package mqtt_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// resumable connects a client of version 5 with a persistent session.
func (b *broker) resumable(id string) *peer {
	b.Helper()
	p := b.pipe(id)
	p.version = packet.V5
	b.Cleanup(func() { p.Close() }) //nolint:errcheck // the test may have closed it
	p.send(&packet.Connect{Version: packet.V5, ClientID: id, Properties: packet.Properties{}.AppendNumber(packet.SessionExpiry, 3600)})
	if ack, err := p.read(); err != nil || ack.(*packet.Connack).Reason != packet.Success {
		b.Fatalf("%s got %v, %v", id, ack, err)
	}
	return p
}

func (c *trio) isolate(node int) {
	for other := range c.nodes {
		c.network.Cut(hubtest.Address(node), hubtest.Address(other))
		c.network.Cut(hubtest.Address(other), hubtest.Address(node))
	}
}

func exactlyOnce(id uint16, payload string) *packet.Publish {
	return &packet.Publish{Topic: []byte("t"), QoS: 2, PacketID: id, Payload: []byte(payload)}
}

// TestIdentifierOfARefusedMessageIsFreeOnEveryNode: a full queue refuses a message that a subscriber gets, and the node is lost.
func TestIdentifierOfARefusedMessageIsFreeOnEveryNode(t *testing.T) {
	withTrio(t, func(c *trio) {
		c.nodes[0].apply(object.Object{
			Key:  object.Key{Kind: object.KindTopicPolicy, VirtualHost: "/", Name: "full"},
			Spec: json.RawMessage(`{"queuePattern":"^q$","queueArguments":{"x-max-length":1,"x-overflow":"reject-publish"}}`),
		})
		c.nodes[0].queue("q", "t")
		c.client(0, "filler").publishAcknowledged("t", "filler", false)
		s, p := c.client(0, "s"), c.nodes[2].resumable("p")
		s.subscribe("t", 1)
		p.send(exactlyOnce(7, "first"))
		p.expect("pubrec 7 97")
		c.isolate(2)
		time.Sleep(10 * time.Second)
		p = c.nodes[1].resumable("p")
		p.send(exactlyOnce(7, "second"))
		p.expect("pubrec 7 97")
		if got := s.payloads(time.Second); !slices.Equal(got, []string{"first", "second"}) {
			c.Errorf("the subscriber has %q", got)
		}
		c.network.Heal()
	})
}

// TestNodeWithoutALeaseRefusesNoExchange: the message may be the repetition of one that is stored.
func TestNodeWithoutALeaseRefusesNoExchange(t *testing.T) {
	withTrio(t, func(c *trio) {
		c.nodes[2].hub.Node().HandOver(true)
		time.Sleep(time.Second)
		p := c.nodes[2].resumable("p")
		c.isolate(2)
		time.Sleep(15 * time.Second) // its tenure ends
		p.send(exactlyOnce(1, "x"))
		time.AfterFunc(time.Second, c.network.Heal)
		p.expect("disconnect 89")
	})
}

// TestOutageIsNoRefusal: the client would not repeat the message through another node.
func TestOutageIsNoRefusal(t *testing.T) {
	withTrio(t, func(c *trio) {
		p := c.clientV5(2, "p")
		c.isolate(2)
		time.Sleep(5 * time.Second)
		p.send(&packet.Publish{Topic: []byte("t"), QoS: 1, PacketID: 1})
		time.Sleep(9 * time.Second)
		p.expect("disconnect 89")
		c.network.Heal()
	})
}

// limited is a dialect that refuses all messages while it has an error.
type limited struct {
	homes
	refusal error
}

func (l *limited) Inbound(_ *auth.Access, topic string) (dialect.Inbound, error) {
	return dialect.Inbound{Topic: topic, Prepare: func(context.Context) error { return l.refusal }}, nil
}

// The client misses each answer, and repeats its message on the next connection.
func TestRepetitionAtALimitIsStoredOnce(t *testing.T) {
	for code, want := range map[errcode.Code]string{
		errcode.TooMany: "disconnect 97", errcode.TooFast: "disconnect 97", errcode.Unavailable: "disconnect 89",
	} {
		synctest.Test(t, func(t *testing.T) {
			b, limit := newBroker(t), new(limited)
			b.stop()
			b.dialect = limit
			b.start()
			s := b.connectedByPipe("s", 0)
			s.subscribe("t", 1)
			attempt := func(id uint16, refusal error) string {
				limit.refusal = refusal
				p := b.resumable("p")
				defer p.Close() //nolint:errcheck // a pipe
				p.send(exactlyOnce(id, fmt.Sprint(id)))
				return p.next()
			}
			reached := errcode.Errorf(code, "a limit is reached")
			got := []string{attempt(1, nil), attempt(1, reached), attempt(1, nil), attempt(2, reached)}
			if !slices.Equal(got, []string{"pubrec 1", want, "pubrec 1", "pubrec 2 97"}) {
				t.Errorf("with code %d the answers are %q", code, got)
			}
			if got := s.payloads(time.Second); !slices.Equal(got, []string{"1"}) {
				t.Errorf("with code %d the subscriber has %q", code, got)
			}
		})
	}
}
