package everything

import (
	"context"
	"fmt"
	"net"

	"github.com/Azure/go-amqp"
)

func init() {
	protocols["amqp10"] = protocol{"amqp", func(socket net.Conn, l login) (client, error) { return open10(socket, l, address10) }}
	protocols["servicebus"] = protocol{"sb", func(socket net.Conn, _ login) (client, error) {
		return open10(socket, login{application.user, applicationKey}, entityOf)
	}}
}

func address10(m message) string {
	if m.toQueue {
		return "/queues/" + m.key
	}
	return "/exchanges/amq.topic/" + m.key
}

// entityOf returns the address of a message in Service Bus. An exchange routes by the subject there.
func entityOf(m message) string {
	if m.toQueue {
		return m.key
	}
	return busTopic
}

type client10 struct {
	address  func(message) string
	session  *amqp.Session
	sender   *amqp.Sender
	receiver *amqp.Receiver
}

func open10(socket net.Conn, l login, address func(message) string) (client, error) {
	conn, err := amqp.NewConn(context.Background(), socket, &amqp.ConnOptions{SASLType: amqp.SASLTypePlain(l.user, l.password), IdleTimeout: -1})
	if err != nil {
		return nil, err
	}
	session, err := conn.NewSession(context.Background(), nil)
	return &client10{address: address, session: session}, err
}

// send keeps the target of the first message.
func (c *client10) send(m message) (err error) {
	if c.sender == nil {
		if c.sender, err = c.session.NewSender(context.Background(), c.address(m), nil); err != nil {
			return err
		}
	}
	receipt, err := c.sender.SendWithReceipt(context.Background(), &amqp.Message{
		Header: &amqp.MessageHeader{Durable: !m.transient}, Properties: &amqp.MessageProperties{Subject: &m.key}, Data: [][]byte{[]byte(m.body)},
	}, nil)
	if err != nil {
		return err
	}
	state, err := receipt.Wait(context.Background())
	if _, isAccepted := state.(*amqp.StateAccepted); !isAccepted && err == nil {
		return fmt.Errorf("the outcome is %T %v", state, state)
	}
	return err
}

func (c *client10) subscribe(queue string) (err error) {
	c.receiver, err = c.session.NewReceiver(context.Background(), "/queues/"+queue, &amqp.ReceiverOptions{Credit: prefetch})
	return err
}

func (c *client10) receive() (delivery, error) {
	ctx := context.Background()
	m, err := c.receiver.Receive(ctx, nil)
	if err != nil {
		return delivery{}, err
	}
	return delivery{string(m.GetData()), func() error { return c.receiver.AcceptMessage(ctx, m) }, func() error { return c.receiver.RejectMessage(ctx, m, nil) }}, nil
}
