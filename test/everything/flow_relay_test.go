package everything

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func init() { flows["relay"] = relay }

// relay has a client that takes messages from one queue and sends them to another in transactions. Each must arrive exactly once.
func relay(f *flow) {
	source := f.queue("source", object.Arguments{"x-delivery-limit": 1_000_000}) // each connection leaves deliveries behind
	target := f.queue("target", nil)
	model := f.to(target)
	f.enter(loading)
	stop := f.repeat(func(ctx context.Context) error {
		return f.with(ctx, []string{"amqp091-tx", "stomp-tx"}, func(c client) error { return relayOnce(c.(committing).transactor, source, model) })
	})
	f.publish(f.to(source))
	f.enter(recovering)
	f.drain(target)
	stop()
	f.drain(target) // a message without a confirmation may have come last
	f.countsReceived(target)
}

// relayOnce rolls a message back that the account does not know, and then relays a few messages like a model.
func relayOnce(c transactor, source string, model message) error {
	const messages = 6 // no rate ends the connection for so few
	model.body = "rolled back"
	if err := c.send(model); err != nil {
		return err
	}
	if err := c.rollBack(); err != nil {
		return err
	}
	if err := c.subscribe(source); err != nil {
		return err
	}
	for range messages {
		d, err := c.receive()
		if err != nil {
			return err
		}
		model.body = d.body
		if err := d.accept(); err != nil {
			return err
		}
		if err := (committing{c}).send(model); err != nil {
			return err
		}
	}
	return nil
}
