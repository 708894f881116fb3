package everything

import (
	"context"
	"fmt"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func init() { flows["deletion"] = deletion }

// deletion asks the broker to delete all messages of a queue in one way, and expects the count of that fate.
func deletion(f *flow) {
	fate := choose(f, "expired", "overflowed", "rejected", "purged")
	f.asked[fate] = true
	arguments := object.Arguments{"x-dead-letter-exchange": "amq.fanout", "x-dead-letter-strategy": "at-most-once"}
	switch fate {
	case "expired":
		arguments["x-message-ttl"] = 20
	case "overflowed":
		arguments["x-max-length"] = 0
	}
	queue := f.queue("queue", arguments)
	f.enter(loading)
	if fate == "rejected" {
		defer f.consume(queue, func(d delivery) error { return d.reject() }, "amqp091", "amqp10")()
	}
	f.publish(f.to(queue))
	for _, body := range f.account.where(isSent) {
		f.account.update(body, func(e *entry) { e.givenUp = true })
	}
	f.enter(recovering)
	f.await("delete the messages", func(ctx context.Context) error {
		if fate == "purged" {
			if _, err := f.admin().Purge(ctx, "/", queue); err != nil {
				return err
			}
		}
		q, err := f.stateOf(ctx, queue)
		if left := q.Ready + q.Unacked; left > 0 {
			return fmt.Errorf("the queue still has %d messages", left)
		}
		return err
	})
	f.counts(queue, func(n admin.Fates) uint64 { return deletions(n)[fate] })
}
