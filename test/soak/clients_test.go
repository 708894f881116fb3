package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	amqp10 "github.com/Azure/go-amqp"
	"github.com/coder/websocket"
	"github.com/eclipse/paho.golang/packets"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

// publisher publishes durable messages to a queue, in one of the protocols.
type publisher interface {
	publish(group string, body []byte) error // returns when the message is confirmed
	close()
}

// consumer consumes from a queue, in one of the protocols.
type consumer interface {
	// next returns the next message; body is nil if none comes within a moment.
	next() (body []byte, settle func(accept bool) error, err error)
	returns() bool // whether the consumer can give back messages
	// flush returns when the broker has processed all settlements.
	flush() error
	close()
}

// moment is how long a consumer waits for a message.
const moment = 50 * time.Millisecond

// publisher connects a publisher to a queue that is bound to amq.topic with its name.
func (l *life) publisher(rng *rand.Rand, queue string) (publisher, error) {
	switch rng.IntN(3) {
	case 0:
		conn, err := l.amqp091(rng)
		if err != nil {
			return nil, err
		}
		p := &publisher091{conn: conn, queue: queue}
		if p.ch, err = conn.Channel(); err == nil {
			err = p.ch.Confirm(false)
		}
		return p, err
	case 1:
		conn, s, err := l.amqp10(rng)
		if err != nil {
			return nil, err
		}
		ctx, cancel := soon()
		defer cancel()
		defer l.track("attach a sender to " + queue)()
		sender, err := s.NewSender(ctx, "/queues/"+queue, nil)
		return &publisher10{conn, sender, l.track}, err
	}
	m, _, err := l.mqtt(rng, &packets.Connect{ClientID: fmt.Sprint("client-", rng.Uint64()), CleanStart: true})
	return &publisherMQTT{m, queue}, err
}

func (l *life) consumer(rng *rand.Rand, queue string) (consumer, error) {
	switch rng.IntN(3) {
	case 0:
		conn, err := l.amqp091(rng)
		if err != nil {
			return nil, err
		}
		c := &consumer091{conn: conn, prefetch: 1 + rng.IntN(50)}
		if c.ch, err = conn.Channel(); err != nil {
			return nil, err
		}
		if err := c.flush(); err != nil {
			return nil, err
		}
		c.deliveries, err = c.ch.Consume(queue, "", false, false, false, false, nil)
		return c, err
	case 1:
		conn, s, err := l.amqp10(rng)
		if err != nil {
			return nil, err
		}
		ctx, cancel := soon()
		defer cancel()
		defer l.track("attach a receiver to " + queue)()
		r, err := s.NewReceiver(ctx, "/queues/"+queue, &amqp10.ReceiverOptions{Credit: int32(1 + rng.IntN(50)), SettlementMode: amqp10.ReceiverSettleModeSecond.Ptr()})
		return &consumer10{conn, r, l.track}, err
	}
	m, _, err := l.mqtt(rng, &packets.Connect{ClientID: fmt.Sprint("client-", rng.Uint64()), CleanStart: true, Properties: &packets.Properties{ReceiveMaximum: some(uint16(1 + rng.IntN(50)))}})
	if err != nil {
		return nil, err
	}
	return &consumerMQTT{m}, m.subscribe(packets.SubOptions{Topic: "$queue/" + queue, QoS: 1})
}

// amqp10 connects with AMQP 1.0 over TCP, TLS or WebSocket.
func (l *life) amqp10(rng *rand.Rand) (*amqp10.Conn, *amqp10.Session, error) {
	ctx, cancel := soon()
	defer cancel()
	defer l.track("open and begin of AMQP 1.0")()
	options := &amqp10.ConnOptions{SASLType: amqp10.SASLTypePlain("guest", "guest"), TLSConfig: insecure}
	var conn *amqp10.Conn
	var err error
	switch scheme := []string{"amqp", "amqps", "ws", "wss"}[rng.IntN(4)]; scheme {
	case "amqp", "amqps":
		conn, err = amqp10.Dial(ctx, scheme+"://"+l.addresses[scheme], options)
	default:
		var ws *websocket.Conn
		if ws, _, err = websocket.Dial(ctx, scheme+"://"+l.addresses[scheme], &websocket.DialOptions{Subprotocols: []string{"amqp"}, HTTPClient: webClient}); err != nil {
			return nil, nil, err
		}
		ws.SetReadLimit(-1)
		conn, err = amqp10.NewConn(ctx, websocket.NetConn(context.Background(), ws, websocket.MessageBinary), options)
	}
	if err != nil {
		return nil, nil, err
	}
	s, err := conn.NewSession(ctx, nil)
	return conn, s, err
}

type publisher091 struct {
	conn  *request.Connection
	ch    *request.Channel
	queue string
}

func (p *publisher091) close() { p.conn.Close() } //nolint:errcheck // the broker may be gone

func (p *publisher091) publish(group string, body []byte) error {
	ctx, cancel := soon()
	defer cancel()
	c, err := p.ch.Publish("", p.queue, amqp.Publishing{DeliveryMode: amqp.Persistent, Headers: amqp.Table{"x-amqp-group-id": group}, Body: body})
	if err != nil {
		return err
	}
	if ack, err := c.Wait(ctx); err != nil || !ack {
		return fmt.Errorf("a message is confirmed: %v, %v", ack, err)
	}
	return nil
}

type publisher10 struct {
	conn   *amqp10.Conn
	sender *amqp10.Sender
	track  request.Tracker
}

func (p *publisher10) close() { close10(p.conn, p.track) }

func close10(conn *amqp10.Conn, track request.Tracker) {
	defer track("close of AMQP 1.0")()
	conn.Close() //nolint:errcheck // the broker may be gone
}

func (p *publisher10) publish(group string, body []byte) error {
	ctx, cancel := soon()
	defer cancel()
	m := amqp10.NewMessage(body)
	m.Header, m.Properties = &amqp10.MessageHeader{Durable: true}, &amqp10.MessageProperties{GroupID: &group}
	defer p.track("transfer to " + p.sender.Address())()
	return p.sender.Send(ctx, m, nil)
}

type publisherMQTT struct {
	*mqtt
	topic string
}

func (p *publisherMQTT) close() { p.end() }

func (p *publisherMQTT) publish(group string, body []byte) error {
	return p.mqtt.publish(&packets.Publish{Topic: p.topic, QoS: 1, Payload: body, Properties: &packets.Properties{User: []packets.User{{Key: "x-amqp-group-id", Value: group}}}})
}

type consumer091 struct {
	conn       *request.Connection
	ch         *request.Channel
	prefetch   int
	deliveries <-chan amqp.Delivery
}

func (c *consumer091) close()        { c.conn.Close() } //nolint:errcheck // the broker may be gone
func (c *consumer091) returns() bool { return true }
func (c *consumer091) flush() error  { return c.ch.Qos(c.prefetch, 0, false) } // which is answered behind the acknowledgements

func (c *consumer091) next() ([]byte, func(bool) error, error) {
	select {
	case d, ok := <-c.deliveries:
		if !ok {
			return nil, nil, amqp.ErrClosed
		}
		return d.Body, func(accept bool) error {
			if accept {
				return d.Ack(false)
			}
			return d.Nack(false, true)
		}, nil
	case <-time.After(moment):
		return nil, nil, nil
	}
}

type consumer10 struct {
	conn     *amqp10.Conn
	receiver *amqp10.Receiver
	track    request.Tracker
}

func (c *consumer10) close()        { close10(c.conn, c.track) }
func (c *consumer10) returns() bool { return true }
func (c *consumer10) flush() error  { return nil } // each delivery was settled by the broker

func (c *consumer10) next() ([]byte, func(bool) error, error) {
	ctx, cancel := context.WithTimeout(context.Background(), moment)
	defer cancel()
	m, err := c.receiver.Receive(ctx, nil)
	if errors.Is(err, context.DeadlineExceeded) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	return m.GetData(), func(accept bool) error {
		ctx, cancel := soon()
		defer cancel()
		defer c.track("disposition for " + c.receiver.Address())()
		if accept {
			return c.receiver.AcceptMessage(ctx, m)
		}
		return c.receiver.ReleaseMessage(ctx, m)
	}, nil
}

type consumerMQTT struct{ *mqtt }

func (c *consumerMQTT) close()        { c.end() }
func (c *consumerMQTT) returns() bool { return false }

// flush pings twice: the broker answers a PINGREQ before it settles the acknowledgements of the same read, and reads again
// after that.
func (c *consumerMQTT) flush() error {
	if err := c.ping(); err != nil {
		return err
	}
	return c.ping()
}

func (c *consumerMQTT) next() ([]byte, func(bool) error, error) {
	if len(c.came) == 0 {
		p, err := c.read(moment)
		if errors.Is(err, errLate) {
			return nil, nil, nil
		}
		if err != nil {
			return nil, nil, err
		}
		c.came = append(c.came, p)
	}
	p, ok := c.came[0].Content.(*packets.Publish)
	if !ok {
		return nil, nil, fmt.Errorf("%v comes", c.came[0])
	}
	c.came = c.came[1:]
	return p.Payload, func(bool) error {
		return c.send(&packets.Puback{PacketID: p.PacketID, Properties: &packets.Properties{}})
	}, nil
}
