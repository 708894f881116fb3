package manage

import (
	"context"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var bindingTable = layout[client.Binding]{
	columns: "VHOST SOURCE TYPE DESTINATION KEY=routingKey ARGUMENTS", key: "DESTINATION",
	row: func(b client.Binding) []any {
		kind := string(b.DestinationType)
		if b.Suspended {
			kind += " (suspended)"
		}
		return []any{b.VirtualHost, exchangeName(b.Source), kind, b.Destination, b.RoutingKey, b.Arguments}
	},
}

func bindings() verb {
	list := bindingTable.list("bindings", listed[client.Binding]("bindings"), func(set *pflag.FlagSet, q *client.Query) {
		set.StringVar(&q.Source, "source", "", "only bindings from `EXCHANGE`")
		set.StringVar(&q.Queue, "queue", "", "only bindings to `QUEUE`")
		set.StringVar(&q.Exchange, "exchange", "", "only bindings to `EXCHANGE`")
		withSessions(set, q)
	})
	bind := bindingVerb("bind", "Bind a queue or an exchange to an exchange", func(ctx context.Context, c *call, b object.BindingSpec, what string) error {
		d, err := c.Client.Bind(ctx, c.vhost(), b)
		if err != nil {
			return err
		}
		return c.reportDeclared(d, what)
	})
	unbind := bindingVerb("unbind", "Delete a binding", func(ctx context.Context, c *call, b object.BindingSpec, what string) error {
		if err := c.Client.Unbind(ctx, c.vhost(), b); err != nil {
			return err
		}
		return c.report(client.Binding{VirtualHost: c.vhost(), BindingSpec: b}, "deleted %s", what)
	})
	bind.aliases, unbind.aliases = []string{"declare", "add"}, []string{"delete", "rm"}
	return subject("bindings", "List, create and delete bindings", list, bind, unbind)
}

// bindingVerb returns a verb whose arguments and flags describe one binding.
func bindingVerb(name, short string, do func(ctx context.Context, c *call, b object.BindingSpec, what string) error) verb {
	var b object.BindingSpec
	var toExchange bool
	destinations := func(ctx context.Context, c *call, q client.Query) ([]string, error) {
		if toExchange {
			return exchangeNames(ctx, c, q)
		}
		return queueNames(ctx, c, q)
	}
	return verb{
		use: name + " EXCHANGE DESTINATION [KEY]", short: short, complete: []completer{exchangeNames, destinations},
		example: "  turnstone bindings " + name + " amq.topic orders 'order.#'",
		flags: func(set *pflag.FlagSet) {
			set.BoolVar(&toExchange, "to-exchange", false, "DESTINATION is an exchange, not a queue")
			set.Var(argumentsFlag{&b.Arguments}, "arg", "an argument"+argumentsHelp)
		},
		run: func(ctx context.Context, c *call, args []string) error {
			b.Source, b.Destination, b.DestinationType = args[0], args[1], object.DestinationQueue
			if toExchange {
				b.DestinationType = object.DestinationExchange
			}
			if len(args) > 2 {
				b.RoutingKey = args[2]
			}
			return do(ctx, c, b, fmt.Sprintf("binding %q from exchange %q to %s", b.RoutingKey, b.Source, c.named(string(b.DestinationType), b.Destination)))
		},
	}
}
