package e2e_test

import (
	"context"
	"errors"
	"fmt"

	amqp10 "github.com/Azure/go-amqp"
	mqtt "github.com/eclipse/paho.mqtt.golang"
	amqp "github.com/rabbitmq/amqp091-go"
)

// publisher is a client that publishes: publish returns when the broker has confirmed the message.
type publisher interface {
	publish(ctx context.Context, body string) error
	close()
}

// protocols are how a publisher connects.
var protocols = map[string]func(listener, account) (publisher, error){"AMQP": publishAMQP, "MQTT": publishMQTT}

// amqpPublisher publishes persistent messages to the topic exchange; one that reaches no queue is not confirmed to the test.
type amqpPublisher struct {
	conn     *amqp.Connection
	channel  *amqp.Channel
	returned chan amqp.Return
}

func publishAMQP(l listener, credentials account) (publisher, error) {
	conn, err := l.amqp(credentials)
	if err != nil {
		return nil, err
	}
	p := &amqpPublisher{conn: conn, returned: make(chan amqp.Return, 1)}
	if p.channel, err = conn.Channel(); err == nil {
		err = p.channel.Confirm(false)
	}
	if err != nil {
		p.close()
		return nil, err
	}
	p.channel.NotifyReturn(p.returned)
	return p, nil
}

func (p *amqpPublisher) publish(ctx context.Context, body string) error {
	confirm, err := p.channel.PublishWithDeferredConfirmWithContext(ctx, "amq.topic", "plant.amqp", true, false, amqp.Publishing{
		DeliveryMode: amqp.Persistent, Body: []byte(body),
	})
	if err != nil {
		return err
	}
	acked, err := confirm.WaitContext(ctx)
	if err == nil && !acked {
		err = errors.New("refused, or the connection ended before the confirm")
	}
	select {
	case r, ok := <-p.returned: // the broker returns a message before it confirms it
		if ok {
			return fmt.Errorf("returned: %d %s", r.ReplyCode, r.ReplyText)
		}
	default:
	}
	return err
}

func (p *amqpPublisher) close() { p.conn.Close() } //nolint:errcheck // it may have ended by itself

// mqttPublisher publishes with QoS 1.
type mqttPublisher struct{ client mqtt.Client }

func publishMQTT(l listener, credentials account) (publisher, error) {
	c, err := l.mqtt(credentials)
	return mqttPublisher{c}, err
}

func (p mqttPublisher) publish(ctx context.Context, body string) error {
	return done(ctx, p.client.Publish("plant/mqtt", 1, false, body))
}

// done waits for the end of a request of MQTT.
func done(ctx context.Context, t mqtt.Token) error {
	select {
	case <-t.Done():
		return t.Error()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (p mqttPublisher) close() {
	const quiesceMillis = 0 // everything was confirmed
	p.client.Disconnect(quiesceMillis)
}

// amqp10Publisher sends durable messages to the topic exchange.
type amqp10Publisher struct {
	conn   *amqp10.Conn
	sender *amqp10.Sender
}

func publishAMQP10(l listener, credentials account) (publisher, error) {
	ctx, cancel := context.WithTimeout(context.Background(), dialTimeout)
	defer cancel()
	conn, err := amqp10.Dial(ctx, "amqps://"+l.address(portAMQPS), &amqp10.ConnOptions{
		SASLType: amqp10.SASLTypePlain(credentials.user, credentials.password), TLSConfig: l.tls(), IdleTimeout: heartbeat,
	})
	if err != nil {
		return nil, err
	}
	p := amqp10Publisher{conn: conn}
	session, err := conn.NewSession(ctx, nil)
	if err == nil {
		p.sender, err = session.NewSender(ctx, "/exchanges/amq.topic/plant.amqp10", nil)
	}
	if err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

func (p amqp10Publisher) publish(ctx context.Context, body string) error {
	receipt, err := p.sender.SendWithReceipt(ctx, &amqp10.Message{Header: &amqp10.MessageHeader{Durable: true}, Data: [][]byte{[]byte(body)}}, nil)
	if err != nil {
		return err
	}
	state, err := receipt.Wait(ctx)
	if _, accepted := state.(*amqp10.StateAccepted); err == nil && !accepted {
		err = fmt.Errorf("outcome %T", state)
	}
	return err
}

func (p amqp10Publisher) close() { p.conn.Close() } //nolint:errcheck // it may have ended by itself
