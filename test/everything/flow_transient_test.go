package everything

import (
	"github.com/turnstone-mq/turnstone/broker/object"
)

func init() { flows["transient"] = transient }

// transient has transient messages wait in a durable queue through the restart. Only a quorum queue must keep them through a kill.
func transient(f *flow) {
	kind := "quorum"
	if !f.atRest.kills {
		kind = choose(f, "classic", "classic", "quorum")
	}
	queue := f.queue("queue", object.Arguments{"x-queue-type": kind})
	model := f.to(queue)
	model.transient = true
	f.enter(resting)
	f.publish(model)
	f.keeps(f.waitIn(queue))
	f.drain(queue)
}
