package object

import "strings"

// SubscriptionInfix stands between the names of a topic and of its subscription, in the name of the subscription's queue.
const SubscriptionInfix = "/Subscriptions/"

// ServiceBusArguments returns the arguments with which the administration API of Service Bus creates the queue or subscription of a name.
func ServiceBusArguments(name string) Arguments {
	a := Arguments{LockDuration: int64(60_000), "x-delivery-limit": int64(9), DeadLetterQueue: true, DeadLetterExpired: false}
	if !strings.Contains(name, SubscriptionInfix) {
		a[Scheduling], a["x-max-length-bytes"], a["x-overflow"] = true, int64(1<<30), "reject-publish"
	}
	return a
}
