// Package reserved knows the names that are no queues of applications, so that the wildcards of ActiveMQ match none of them,
// in the names of consumers or in imported rights.
package reserved

import (
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// Forward begins the names of imported exchanges and queues that only pass messages on.
const Forward = "forward/"

// Prefixes begin the names of the built-in exchanges, and of the queues of subscriptions, temporary destinations and rules.
var Prefixes = []string{
	"amq.", "amqp-shared", "amqp-subscription/", "jms-subscription/", "mqtt-subscription-", "openwire-subscription-", "stomp-subscription-",
	"temp-queue/", "temp-topic/", object.RuleQueuePrefix, Forward,
}

// Is reports whether a name has one of the Prefixes.
func Is(name string) bool {
	return slices.ContainsFunc(Prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}
