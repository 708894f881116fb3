package everything

import (
	"context"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func init() { flows["deadletters"] = deadLetters }

// deadLetters lets messages die whose dead-letter exchange has no route, or whose target has no room.
func deadLetters(f *flow) {
	exchange := f.exchange("exchange", "fanout", nil)
	target := f.queue("target", object.Arguments{"x-max-length": 20, "x-overflow": "reject-publish"})
	if choose(f, "no route", "no room") == "no room" {
		f.bind(exchange, "", target, nil)
	}
	arguments := object.Arguments{"x-dead-letter-exchange": exchange}
	switch choose(f, "rejected", "expired", "overflowed") {
	case "expired":
		arguments["x-message-ttl"] = 20
	case "overflowed":
		arguments["x-max-length"] = 1
	}
	source := f.queue("source", arguments)
	f.enter(loading)
	defer f.consume(source, func(d delivery) error { return d.reject() }, "amqp091", "amqp10")()
	f.publish(f.to(source))
	f.keeps(func(ctx context.Context) error {
		from, err := f.stateOf(ctx, source)
		if err != nil {
			return err
		}
		to, err := f.stateOf(ctx, target)
		if err != nil {
			return err
		}
		return f.covers("the target with the pending dead letters", from.DeadLetters+to.Ready)
	})
	f.enter(recovering)
	f.bind(exchange, "", target, nil)
	f.queue("target", nil) // without its limit
	f.drain(target)
	f.counts(source, func(n admin.Fates) uint64 { return n.PassedOn })
}
