package publish

import (
	"slices"
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/internal/model/known"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A client's message with a known header is refused unless the broker obeys the header. Messages that the broker passes on were confirmed
// before, so their headers are only data.

// demands are the headers of a message that need a setting of its queues. Each is empty if the message has none.
type demands struct{ schedule, deduplication string }

// checkHeaders refuses the headers that no queue can obey, and returns those that depend on the queues.
func (p *Publisher) checkHeaders(a router.Attributes) (d demands, err error) {
	if p.access == internal || p.relays || p.undelayed {
		return d, nil
	}
	header := func(name string) any {
		v, _ := a.Header(name)
		return v
	}
	switch delay := header(known.ScheduledDelay); {
	case known.Asks(header(known.SchedulerAction)):
		return d, errcode.Errorf(errcode.Invalid, "the header %s is not supported, since delayed messages cannot be listed or removed: "+
			"schedule them in a queue with the argument %s", known.SchedulerAction, object.Scheduling)
	case known.Asks(header(known.ScheduledCron)) || milliseconds(header(known.ScheduledRepeat)) != 0:
		return d, errcode.Errorf(errcode.Invalid, "a message cannot be repeated: remove %s and %s, and use %s for one delivery",
			known.ScheduledCron, known.ScheduledRepeat, known.ScheduledDelay)
	case isOtherText(delay):
		return d, errcode.Errorf(errcode.Invalid, "the header %s must be a number of milliseconds", known.ScheduledDelay)
	case milliseconds(delay) > 0 && !p.host.Conventions.SchedulesByHeaders:
		return d, errcode.Errorf(errcode.Invalid, "the header %s needs ActiveMQ's defaults: add vhost '%s' to activemq.virtualHosts",
			known.ScheduledDelay, p.host.Name())
	}
	for _, name := range [...]string{known.ScheduledDelivery, known.Due} {
		if v := header(name); isOtherText(v) {
			return d, errcode.Errorf(errcode.Invalid, "the header %s must be a number of milliseconds since 1970", name)
		} else if milliseconds(v) > p.host.Node.Now() {
			d.schedule = name
		}
	}
	for _, name := range [...]string{known.Deduplication, known.DuplicateID} {
		if known.Asks(header(name)) {
			d.deduplication = name
		}
	}
	return d, nil
}

// isOtherText reports whether a value is a text that is neither empty nor a whole number.
func isOtherText(v any) bool {
	text, _ := v.(string)
	if text == "" {
		return false
	}
	_, err := strconv.ParseInt(text, 10, 64)
	return err != nil
}

// checkDemands refuses a message whose headers none of its queues obeys. One is enough: a further subscriber must not stop a publisher.
func (p *Publisher) checkDemands(r *Route, d demands) error {
	for _, need := range [...]struct{ header, argument string }{{d.schedule, object.Scheduling}, {d.deduplication, object.DuplicateWindow}} {
		heeds := func(to destination) bool { return p.host.Heeds(to.Queue, need.argument) }
		if need.header != "" && len(r.to) > 0 && !slices.ContainsFunc(r.to, heeds) {
			return errcode.Errorf(errcode.Invalid, "the header %s needs a durable queue with the argument %s: give it to queue '%s', or remove the header",
				need.header, need.argument, r.to[0].Queue.Name())
		}
	}
	return nil
}
