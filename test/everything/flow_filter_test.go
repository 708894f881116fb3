package everything

import (
	"github.com/turnstone-mq/turnstone/broker/object"
)

func init() { flows["filter"] = filter }

// filter publishes through a binding whose filter or action divides by zero.
func filter(f *flow) {
	queue, topic := f.queue("queue", nil), f.own("topic")
	f.bind("amq.topic", topic, queue, choose(f,
		object.Arguments{"x-filter-sql": "1 / sys.DeliveryCount = 1"},
		object.Arguments{"x-action-sql": "SET share = 1 / sys.DeliveryCount"},
	))
	f.enter(loading)
	f.publish(message{key: topic})
	f.keeps(f.waitIn(subQueue(queue)))
	f.enter(recovering)
	f.drain(queue, f.returning(queue))
}
