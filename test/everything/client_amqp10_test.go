package everything

import (
	"context"
	"fmt"
	"net"

	"github.com/Azure/go-amqp"
)

func init() { protocols["amqp10"] = protocol{"amqp", open10} }

type client10 struct {
	session  *amqp.Session
	sender   *amqp.Sender
	receiver *amqp.Receiver
}

func open10(socket net.Conn, l login) (client, error) {
	conn, err := amqp.NewConn(context.Background(), socket, &amqp.ConnOptions{SASLType: amqp.SASLTypePlain(l.user, l.password), IdleTimeout: -1})
	if err != nil {
		return nil, err
	}
	session, err := conn.NewSession(context.Background(), nil)
	return &client10{session: session}, err
}

// send keeps the target of the first message.
func (c *client10) send(m message) (err error) {
	if c.sender == nil {
		address := "/exchanges/amq.topic/" + m.key
		if m.toQueue {
			address = "/queues/" + m.key
		}
		if c.sender, err = c.session.NewSender(context.Background(), address, nil); err != nil {
			return err
		}
	}
	receipt, err := c.sender.SendWithReceipt(context.Background(), &amqp.Message{Header: &amqp.MessageHeader{Durable: !m.transient}, Data: [][]byte{[]byte(m.body)}}, nil)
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
