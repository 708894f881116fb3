package workload

import (
	"context"
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
	"github.com/turnstone-mq/turnstone/test/kit/amqp10"
)

// A transactor is a connection that publishes to all ledgers in transactions.
type transactor interface {
	// transact runs the transaction of a record, and commits it or rolls it back.
	transact(record *history.Publish, commit bool) error
	close() error
}

// transact returns the role of a client that commits most of its transactions.
func transact(open func(*session) (transactor, error)) role {
	return func(ctx context.Context, s *session) error {
		t, err := open(s)
		if err != nil {
			return err
		}
		for s.pause(ctx, maxPublishPause) {
			record := s.history.Publish(history.Publish{ID: s.nextMessage(), Connection: s.Connection, Queues: ledgers, Transaction: true})
			commit := s.random.IntN(5) > 0
			if !commit {
				record.Outcome = history.Refused // with a response or without
			}
			if err := t.transact(record, commit); err != nil {
				return err
			}
			if record.Answered = s.history.Now(); commit {
				record.Outcome = history.Accepted
			}
		}
		s.end()
		return t.close()
	}
}

func transactor091(s *session) (transactor, error) {
	c, err := dial091(s)
	if err != nil {
		return nil, err
	}
	return c, c.explain("select transactions", c.channel.Tx())
}

// transact also acknowledges a message of the queue orders, if it commits.
func (c *conn091) transact(record *history.Publish, commit bool) error {
	for _, queue := range record.Queues {
		if _, err := c.channel.Publish("", queue, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: encodeBody(record.ID)}); err != nil {
			return c.explain("publish", err)
		}
	}
	if !commit {
		return c.explain("roll back", c.channel.TxRollback())
	}
	got, ok, err := c.channel.Get(orders, false)
	if err != nil {
		return c.explain("get", err)
	}
	if ok {
		d := c.record(orders, c.incoming(got))
		record.Acknowledges = d.record
		if err := d.settle(c.session, history.Acked); err != nil {
			return err
		}
	}
	return c.explain("commit", c.channel.TxCommit())
}

// A coordinated is a connection of AMQP 1.0 in frames, since go-amqp has no transactions. The handle of a link is the index of its ledger.
type coordinated struct {
	*amqp10.Client
	coordinator uint32 // the handle
}

func transactor10(s *session) (transactor, error) {
	client, err := amqp10.Open(s.track.Socket(s.socket, "an AMQP 1.0 frame"), s.uniqueID())
	if err != nil {
		return nil, fmt.Errorf("open: %w", err)
	}
	c := coordinated{client, uint32(len(ledgers))}
	links := []*frame.Attach{{Name: "coordinator", Handle: c.coordinator, Role: frame.Sender, Coordinator: &frame.Coordinator{}}}
	for i, queue := range ledgers {
		target := &frame.Target{Address: "/queues/" + queue, ExpiryPolicy: frame.ExpireSessionEnd}
		links = append(links, &frame.Attach{Name: queue, Handle: uint32(i), Role: frame.Sender, Target: target})
	}
	for _, link := range links {
		if _, err := c.Attach(link); err != nil {
			return nil, fmt.Errorf("attach %s: %w", link.Name, err)
		}
	}
	return c, nil
}

func (c coordinated) transact(record *history.Publish, commit bool) error {
	var declared frame.Declared
	state, err := c.control(new(frame.Declare).Append(nil))
	if err == nil {
		err = declared.Decode(state)
	}
	if err != nil {
		return fmt.Errorf("declare: %w", err)
	}
	within := (&frame.TransactionalState{TxnID: declared.TxnID}).State()
	for i := range record.Queues {
		if _, err := c.Ask(frame.Transfer{Handle: uint32(i), DeliveryTag: []byte("m"), State: within, Payload: amqp10.Message(encodeBody(record.ID))}); err != nil {
			return fmt.Errorf("transfer: %w", err)
		}
	}
	if state, err = c.control((&frame.Discharge{TxnID: declared.TxnID, Fail: !commit}).Append(nil)); err != nil {
		return fmt.Errorf("discharge: %w", err)
	}
	if state.Code != frame.CodeAccepted {
		return fmt.Errorf("the outcome of the discharge is %q", state.Append(nil))
	}
	return nil
}

// control sends an encoded declare or discharge to the coordinator, and returns the outcome.
func (c coordinated) control(encoded []byte) (frame.State, error) {
	value, _, err := frame.ReadValue(encoded, frame.Limits{Depth: 10, Elements: 100})
	if err != nil {
		return frame.State{}, err
	}
	return c.Ask(frame.Transfer{Handle: c.coordinator, DeliveryTag: []byte("c"), Payload: frame.AppendValue(nil, value)})
}

func (c coordinated) close() error {
	c.Send(&frame.Close{})
	return c.Flush()
}
