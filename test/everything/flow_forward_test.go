package everything

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func init() { flows["forward"] = forward }

// forward has a work queue that holds scheduled messages, and forwards to an exchange without a binding.
func forward(f *flow) {
	exchange, target := f.exchange("exchange", "fanout", nil), f.queue("target", nil)
	source := f.queue("source", object.Arguments{"x-scheduling": true, "x-forward-exchange": exchange})
	f.enter(loading)
	f.publish(message{key: source, toQueue: true, headers: map[string]any{"x-due": time.Now().Add(time.Second).UnixMilli()}}, "amqp091")
	f.keeps(f.waitIn(subQueue(source)))
	f.enter(recovering)
	f.bind(exchange, "", target, nil)
	f.drain(target, f.returning(source))
}
