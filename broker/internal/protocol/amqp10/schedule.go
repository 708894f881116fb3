package amqp10

import (
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
)

// waitsInQueue reports whether the delayed message that was scanned goes to just one queue, which keeps it until its time. A queue
// knows only points in time, so a message with a relative delay waits before it is routed.
func (l *incoming) waitsInQueue(r *hub.Route) bool {
	c := l.session.conn
	annotations := c.scan.Sections.MessageAnnotations.Map()
	delay, _ := annotations.Lookup("x-opt-delivery-delay")
	also, _ := mapping.ExtraKeysAMQP10(annotations) // the route was made of them
	return r.Exchange == "" && len(also) == 0 && mapping.Milliseconds(delay) <= 0 && c.Host.Queues.Schedules(r.Key)
}

// checkSchedule refuses the annotations with which ActiveMQ repeats a message.
func checkSchedule(annotations frame.Map) error {
	if len(annotations) == 0 {
		return nil
	}
	repeat, _ := annotations.Lookup("x-opt-delivery-repeat")
	cron, _ := annotations.Lookup("x-opt-delivery-cron")
	if text, _ := cron.Bytes(); len(text) > 0 || mapping.Milliseconds(repeat) != 0 {
		return errcode.Errorf(errcode.Invalid, "a message cannot be repeated: remove x-opt-delivery-cron and x-opt-delivery-repeat, and use x-opt-delivery-delay for one delivery")
	}
	return nil
}
