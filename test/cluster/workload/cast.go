package workload

import (
	"context"
	"errors"
	"fmt"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
	"github.com/turnstone-mq/turnstone/test/cluster/history"
)

// The queue of casts has transient messages without confirmations, and one consumer without acknowledgements, so most messages take a
// shortcut. They may be lost with a node, so the history does not have them. But none may arrive out of order or twice, unless it is
// flagged as redelivered.
const (
	casts = "casts"

	castBurst    = 20
	castInterval = 100 * time.Millisecond // the longest
	maxCasts     = 5000                   // that wait for the consumer
)

// castClients returns the publisher of a member, and for the first member the consumer.
func (w *Workload) castClients(home int) []client {
	all := []client{{"0-9-1 publisher to casts", brokers.AMQPPort, with091(cast)}}
	if home == 0 {
		arrived := make(map[history.MessageID]bool) // the connections of a client follow each other
		receive := func(ctx context.Context, c *conn091) error { return receiveCasts(ctx, c, arrived) }
		all = append(all, client{"0-9-1 consumer of casts", brokers.AMQPPort, with091(receive)})
	}
	return all
}

func declareCasts(c *conn091) error {
	_, err := c.channel.QueueDeclare(casts, true, false, false, false, amqp.Table{"x-max-length": maxCasts})
	return err
}

func cast(ctx context.Context, c *conn091) error {
	for c.pause(ctx, castInterval) {
		for range castBurst {
			if _, err := c.channel.Publish("", casts, amqp.Publishing{Body: []byte(c.nextMessage().String())}); err != nil {
				return c.explain("publish", err)
			}
		}
	}
	return nil
}

func receiveCasts(ctx context.Context, c *conn091, arrived map[history.MessageID]bool) (err error) {
	if c.deliveries, err = c.channel.Consume(casts, "", true, false, false, false, nil); err != nil {
		return c.explain("consume", err)
	}
	for last := make(map[uint32]uint32); ; {
		select {
		case <-ctx.Done():
			return nil
		case d, ok := <-c.deliveries:
			if !ok {
				return c.explain("consume", errors.New("the consumer was cancelled"))
			}
			var id history.MessageID
			switch _, err := fmt.Sscanf(string(d.Body), "%d/%d", &id.Publisher, &id.Sequence); {
			case err != nil:
				c.history.Violate(history.NeverPublished, fmt.Sprintf("cast %q at %v", d.Body, c.Connection))
			case d.Redelivered:
				continue
			case arrived[id]:
				c.history.Violate(history.Unflagged, fmt.Sprintf("cast %v at %v", id, c.Connection))
			case id.Sequence < last[id.Publisher]:
				c.history.Violate(history.OutOfOrder, fmt.Sprintf("cast %v after number %d at %v", id, last[id.Publisher], c.Connection))
			}
			arrived[id], last[id.Publisher] = true, id.Sequence
		}
	}
}
