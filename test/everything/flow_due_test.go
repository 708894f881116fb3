package everything

import (
	"github.com/turnstone-mq/turnstone/broker/object"
)

func init() { flows["due"] = due }

// due delays messages whose queue is full when they are due, or missing.
func due(f *flow) {
	exchange := f.exchange("exchange", "x-delayed-message", object.Arguments{"x-delayed-type": "fanout"})
	queue := f.queue("queue", object.Arguments{"x-max-length": 10, "x-overflow": "reject-publish"})
	keeper := object.UnroutedQueue
	if choose(f, "full", "missing") == "full" {
		keeper = queue
		f.bind(exchange, "", queue, nil)
	}
	f.enter(loading)
	f.publish(message{exchange: exchange, key: "later", headers: map[string]any{"x-delay": 300}}, "amqp091")
	f.keeps(f.waitIn(queue, subQueue(keeper)))
	f.enter(recovering)
	f.bind(exchange, "", queue, nil)
	f.drain(queue, f.returning(keeper))
}
