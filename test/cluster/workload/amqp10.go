package workload

import (
	"context"
	"errors"
	"fmt"

	"github.com/Azure/go-amqp"

	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

// A conn10 is a connection of AMQP 1.0 with one session. Its calls have no deadline: they end when the socket is closed.
type conn10 struct {
	conn     *amqp.Conn
	session  *amqp.Session
	sender   *amqp.Sender
	receiver *amqp.Receiver
	track    request.Tracker
}

func dial10(s *session, queue string) (c *conn10, err error) {
	c = &conn10{track: s.track}
	defer c.track("open, begin and attach")()
	options := &amqp.ConnOptions{SASLType: amqp.SASLTypePlain(brokers.User, brokers.Password), IdleTimeout: -1, WriteTimeout: brokers.WaitTimeout}
	if c.conn, err = amqp.NewConn(context.Background(), s.socket, options); err != nil {
		return nil, fmt.Errorf("open: %w", err)
	}
	if c.session, err = c.conn.NewSession(context.Background(), nil); err != nil {
		return nil, fmt.Errorf("begin: %w", err)
	}
	if c.sender, err = c.session.NewSender(context.Background(), "/queues/"+queue, nil); err != nil {
		return nil, fmt.Errorf("attach a sender: %w", err)
	}
	return c, nil
}

func open10(s *session, r route) (sender, error) { return dial10(s, r.key) }

func subscribe10(s *session, queue string) (receiver, error) {
	c, err := dial10(s, queue)
	if err != nil {
		return nil, err
	}
	defer c.track("attach a receiver")()
	if c.receiver, err = c.session.NewReceiver(context.Background(), "/queues/"+queue, &amqp.ReceiverOptions{Credit: prefetch}); err != nil {
		return nil, fmt.Errorf("attach a receiver: %w", err)
	}
	return c, nil
}

// close ends the session first, since the library does not wait for the broker when it closes a connection.
func (c *conn10) close() error {
	defer c.track("end and close")()
	if err := c.session.Close(context.Background()); err != nil {
		return fmt.Errorf("end: %w", err)
	}
	return c.conn.Close()
}

func (c *conn10) send(body []byte, priority uint8) (outcome, error) {
	m := &amqp.Message{Header: &amqp.MessageHeader{Durable: true, Priority: priority}, Data: [][]byte{body}}
	defer c.track("the credit for a transfer")()
	receipt, err := c.sender.SendWithReceipt(context.Background(), m, nil)
	if err != nil {
		return nil, fmt.Errorf("transfer: %w", err)
	}
	return func() (history.Outcome, error) {
		defer c.track("transfer")()
		state, err := receipt.Wait(context.Background())
		switch state.(type) {
		case *amqp.StateAccepted:
			return history.Accepted, nil
		case *amqp.StateRejected, *amqp.StateReleased:
			return history.Refused, nil
		}
		return history.Unknown, errors.Join(fmt.Errorf("the outcome is %v", state), err)
	}, nil
}

func (c *conn10) receive(ctx context.Context) (*incoming, error) {
	ctx, cancel := context.WithTimeout(ctx, receiveTimeout)
	defer cancel()
	m, err := c.receiver.Receive(ctx, nil)
	if err != nil {
		if errors.Is(err, ctx.Err()) {
			return nil, nil
		}
		return nil, fmt.Errorf("receive: %w", err)
	}
	return &incoming{m.GetData(), m.Header == nil || !m.Header.FirstAcquirer, func(how history.Settlement) error {
		defer c.track("disposition")()
		switch how {
		case history.Requeued:
			return c.receiver.ReleaseMessage(context.Background(), m)
		case history.Rejected:
			return c.receiver.RejectMessage(context.Background(), m, nil)
		}
		return c.receiver.AcceptMessage(context.Background(), m)
	}}, nil
}
