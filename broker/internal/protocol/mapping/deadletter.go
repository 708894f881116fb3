package mapping

import (
	"slices"

	basic "github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
)

// A death is how often a message died in a queue for a reason.
type death struct {
	queue, reason, exchange string
	keys                    []string
	count                   uint64
	first, last             int64       // milliseconds since 1970
	fields                  basic.Table // of an entry of x-death, without the count; they are written back as they were read
}

// addDeath counts a death, and brings it to the front. Also are the message's further routing keys.
func addDeath(deaths []death, d hub.Death, also []string) []death {
	for i, old := range deaths {
		if old.queue == d.Queue && old.reason == d.Reason {
			old.count++
			old.last = d.At
			return slices.Concat([]death{old}, deaths[:i], deaths[i+1:])
		}
	}
	keys := append([]string{d.RoutingKey}, also...)
	return append([]death{{queue: d.Queue, reason: d.Reason, exchange: d.Exchange, keys: keys, count: 1, first: d.At, last: d.At}}, deaths...)
}

// withHistory returns a dead letter that answers questions about its deaths.
func withHistory(d hub.Dead, deaths []death) hub.Dead {
	d.Cycle = func(queue string) bool { return isCycle(deaths, queue) }
	d.DiedIn = func(queue string) bool {
		return slices.ContainsFunc(deaths, func(d death) bool { return d.queue == queue })
	}
	return d
}

// isCycle reports whether the message died in the queue before, and no consumer has rejected it since.
func isCycle(deaths []death, queue string) bool {
	for _, d := range deaths {
		if d.reason == hub.ReasonRejected {
			return false
		}
		if d.queue == queue {
			return true
		}
	}
	return false
}
