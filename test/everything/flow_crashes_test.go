package everything

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func init() { flows["crashes"] = crashes }

// crashes has consumers that crash until the messages of a quorum queue are beyond its implicit delivery limit.
func crashes(f *flow) {
	queue := f.queue("queue", object.Arguments{"x-queue-type": "quorum"})
	aside, request := subQueue(queue), f.returning(queue)
	if f.setup.activeMQ {
		aside = "ActiveMQ.DLQ"
		request = f.moving(aside, queue)
	}
	f.enter(loading)
	stop := f.repeat(func(ctx context.Context) error {
		return f.with(ctx, f.setup.consumers, func(c client) error {
			err := c.subscribe(queue)
			if err == nil {
				_, err = c.receive()
				f.pause(sendInterval) // further deliveries come
			}
			return err
		})
	})
	f.publish(f.to(queue))
	f.await("crash", f.waitIn(aside))
	stop()
	f.keeps(f.waitIn(aside))
	f.enter(recovering)
	f.drain(queue, request)
}
