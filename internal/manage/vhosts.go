package manage

import (
	"context"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var vhostTable = layout[client.VirtualHost]{
	columns: "NAME CONNECTIONS=totals.connections QUEUES=totals.queues READY=totals.ready UNACKED=totals.unacked DESCRIPTION", key: "NAME",
	row: func(v client.VirtualHost) []any {
		return []any{v.Name, v.Totals.Connections, v.Totals.Queues, v.Totals.Ready, v.Totals.Unacked, v.Spec.Description}
	},
}

func vhosts() verb {
	from := func(ctx context.Context, c *call, q client.Query, yield func(client.VirtualHost) error) error {
		if !c.given("vhost") { // the context's virtual host does not hide the others
			q.VirtualHost = ""
		}
		return client.Each(ctx, c.Client, "vhosts", q, yield)
	}
	return subject("vhosts", "List, add, change and delete virtual hosts", vhostTable.list("virtual hosts", from, nil), showVhost(), setVhost(),
		deleteObject(ofKind(object.KindVirtualHost), "VHOST", "Delete a virtual host with everything in it", "rm"))
}

func showVhost() verb {
	return verb{
		use: "show VHOST", short: "Show a virtual host", complete: []completer{vhostNames},
		run: func(ctx context.Context, c *call, args []string) error {
			page, err := c.Client.ListVirtualHosts(ctx, client.Query{VirtualHost: args[0]})
			if err != nil {
				return err
			}
			if len(page.Items) == 0 || page.Items[0].Name != args[0] {
				return missing(c.key(object.KindVirtualHost, args[0]))
			}
			v := page.Items[0]
			var destinations string
			if v.ActiveMQ {
				destinations = "as in ActiveMQ"
			}
			return c.describe(v, append([]field{
				{"Name", v.Name}, {"Description", v.Spec.Description}, {"Owner", v.Owner}, {"Default queue type", v.Spec.DefaultQueueType},
				{"Connection limit", limitText(v.Spec.MaxConnections, v.Spec.NoConnections)}, {"Queue limit", limitText(v.Spec.MaxQueues, v.Spec.NoQueues)},
				{"Protected", v.Spec.ProtectedFromDeletion}, {"Destinations", destinations},
			}, totalFields(v.Totals)...)...)
		},
	}
}

// limit returns the fields of a spec for a limit as in rabbitmqctl, where 0 allows nothing and -1 everything.
func limit(n int) (maximum int, closed bool) { return max(n, 0), n == 0 }

func limitText(maximum int, closed bool) string {
	if maximum == 0 && !closed {
		return ""
	}
	return fmt.Sprint(maximum)
}

func setVhost() verb {
	var e edit
	var given object.VirtualHostSpec
	return verb{
		use: "add VHOST", short: "Create a virtual host, or change the settings that flags name", aliases: []string{"set", "declare", "create"},
		example: "  turnstone vhosts add shop\n  turnstone vhosts set shop --max-connections 1000 --protected",
		flags: func(set *pflag.FlagSet) {
			set.StringVar(&given.Description, "description", "", "`TEXT` for people")
			set.Var(OneOf(&given.DefaultQueueType, object.QueueTypes...), "default-queue-type", "`TYPE` of queues that name none: classic or quorum")
			set.IntVar(&given.MaxConnections, "max-connections", -1, "allow `N` connections; -1 is unlimited")
			set.IntVar(&given.MaxQueues, "max-queues", -1, "allow `N` queues; -1 is unlimited")
			set.BoolVar(&given.ProtectedFromDeletion, "protected", false, "refuse the deletion of the virtual host")
			e.addFlags(set)
		},
		run: func(ctx context.Context, c *call, args []string) error {
			spec, found, err := Lookup[object.VirtualHostSpec](ctx, c.Client, c.key(object.KindVirtualHost, args[0]))
			if err != nil {
				return err
			}
			c.cmd.Flags().Visit(func(f *pflag.Flag) {
				switch f.Name {
				case "description":
					spec.Description = given.Description
				case "default-queue-type":
					spec.DefaultQueueType = given.DefaultQueueType
				case "max-connections":
					spec.MaxConnections, spec.NoConnections = limit(given.MaxConnections)
				case "max-queues":
					spec.MaxQueues, spec.NoQueues = limit(given.MaxQueues)
				case "protected":
					spec.ProtectedFromDeletion = given.ProtectedFromDeletion
				}
			})
			if err = e.put(ctx, c, c.key(object.KindVirtualHost, args[0]), spec); err == nil && !found && !e.dryRun {
				c.remark("users need a permission to use it: see \"turnstone permissions set --help\"")
			}
			return err
		},
	}
}
