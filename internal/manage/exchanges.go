package manage

import (
	"cmp"
	"context"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var exchangeTable = layout[client.Exchange]{
	columns: "VHOST NAME TYPE=spec.type BINDINGS FEATURES POLICY", key: "NAME",
	row: func(e client.Exchange) []any {
		return []any{e.VirtualHost, exchangeName(e.Name), e.Spec.Type, e.Bindings, exchangeFeatures(e), e.Policy}
	},
}

// exchangeName returns the name by which commands take an exchange: the default exchange has none of its own.
func exchangeName(name string) string { return cmp.Or(name, client.DefaultExchange) }

func exchangeFeatures(e client.Exchange) []string {
	return enabled(map[string]bool{"durable": e.Spec.Durable, "auto-delete": e.Spec.AutoDelete, "internal": e.Spec.Internal, "built-in": e.BuiltIn})
}

func exchanges() verb {
	return subject("exchanges", "List, declare and delete exchanges; test their routes",
		exchangeTable.list("exchanges", listed[client.Exchange]("exchanges"), nil), showExchange(), declareExchange(), deleteExchanges(), route())
}

func showExchange() verb {
	return verb{
		use: "show EXCHANGE", short: "Show an exchange with the bindings from it", complete: []completer{exchangeNames},
		run: withNamed((*client.Client).Exchange, func(ctx context.Context, c *call, e client.Exchange) error {
			from, err := c.Client.ListBindings(ctx, client.Query{VirtualHost: c.vhost(), Source: exchangeName(e.Name)})
			if err != nil {
				return err
			}
			return cmp.Or(c.describe(map[string]any{"exchange": e, "bindings": from.Items},
				field{"Name", exchangeName(e.Name)}, field{"Virtual host", e.VirtualHost}, field{"Type", e.Spec.Type}, field{"Features", exchangeFeatures(e)},
				field{"Owner", e.Owner}, field{"Arguments", e.Spec.Arguments}, field{"Policy", e.Policy}, field{"Alternate exchange", e.Alternate},
			), bindingTable.section(c.printer, "Bindings", from.Items))
		}),
	}
}

func declareExchange() verb {
	var spec object.ExchangeSpec
	return verb{
		use: "declare EXCHANGE", short: "Create an exchange, unless an equal one exists", aliases: []string{"add", "create"},
		example: "  turnstone exchanges declare events --type topic",
		flags: func(set *pflag.FlagSet) {
			set.StringVar(&spec.Type, "type", "direct", "`TYPE`, such as direct, topic, fanout or headers")
			set.BoolVar(&spec.Durable, "durable", true, "keep the exchange over a restart")
			set.BoolVar(&spec.AutoDelete, "auto-delete", false, "delete the exchange with its last binding")
			set.BoolVar(&spec.Internal, "internal", false, "accept messages only from other exchanges")
			set.Var(argumentsFlag{&spec.Arguments}, "arg", "an argument"+argumentsHelp)
		},
		run: func(ctx context.Context, c *call, args []string) error {
			d, err := c.Client.DeclareExchange(ctx, c.vhost(), args[0], spec)
			if err != nil {
				return err
			}
			return c.reportDeclared(d, c.named("exchange", args[0]))
		},
	}
}

func deleteExchanges() verb {
	var ifUnused bool
	return deleteEach(verb{
		use: "delete EXCHANGE...", short: "Delete exchanges with their bindings", complete: []completer{exchangeNames},
		flags: func(set *pflag.FlagSet) {
			set.BoolVar(&ifUnused, "if-unused", false, "fail if bindings begin at the exchange")
		},
	}, "exchange", func(ctx context.Context, c *call, name string) error {
		e, err := c.Client.Exchange(ctx, c.vhost(), name)
		if err != nil {
			return err
		}
		if err := c.Client.DeleteExchange(ctx, c.vhost(), name, ifUnused); err != nil {
			return err
		}
		return c.report(removal{VirtualHost: c.vhost(), Name: name, Bindings: e.Bindings}, "deleted %s with %s from it", c.named("exchange", name), count(e.Bindings, "binding"))
	})
}

func route() verb {
	var r client.RouteRequest
	return verb{
		use: "route EXCHANGE KEY", short: "Print the queues that a routing key reaches", complete: []completer{exchangeNames},
		long:    "Nothing is published. The exit code is 1 if the key reaches no queue.",
		example: "  turnstone exchanges route amq.topic order.paid\n  turnstone exchanges route amq.headers '' --header region=eu",
		flags: func(set *pflag.FlagSet) {
			set.Var(argumentsFlag{&r.Properties.Headers}, "header", "a header"+argumentsHelp)
		},
		run: func(ctx context.Context, c *call, args []string) error {
			r.VirtualHost, r.Exchange, r.RoutingKey = c.vhost(), args[0], args[1]
			way, err := c.Client.Route(ctx, r)
			if err != nil {
				return err
			}
			if len(way.Queues) == 0 {
				return cmp.Or[error](c.report(way, "reaches no queue"), &ExitError{Code: exitNegative})
			}
			return c.report(way, "reaches %s: %q", count(len(way.Queues), "queue"), way.Queues)
		},
	}
}
