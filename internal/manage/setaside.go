package manage

import (
	"context"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func returnMessages() verb {
	var r client.ReturnRequest
	return verb{
		use: "return QUEUE", short: "Return the messages that a queue has set aside, or discard them", complete: []completer{queueNames}, timeout: noTimeout,
		example: "  turnstone queues peek orders --state pending\n  turnstone queues peek 'orders/$DeadLetterQueue'\n  turnstone queues return orders\n  turnstone queues return orders --discard",
		flags: func(set *pflag.FlagSet) {
			set.BoolVar(&r.Discard, "discard", false, "delete the messages instead")
		},
		run: func(ctx context.Context, c *call, args []string) error {
			r.VirtualHost, r.Queue = c.vhost(), args[0]
			moved, err := c.Client.Return(ctx, r)
			if err != nil {
				return err
			}
			format := "returned %s to %s"
			if r.Discard {
				format = "discarded %s that %s had set aside"
			} else if r.Queue == object.UnroutedQueue {
				format = "routed %s from %s"
			}
			err = c.report(moved, format, count(moved.Messages, "message"), c.named("queue", r.Queue))
			if moved.Problem != "" {
				return fmt.Errorf("the other messages are still set aside: %s", moved.Problem)
			}
			return err
		},
	}
}
