package manage

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

var connectionTable = layout[client.Connection]{
	columns: "ID PROTOCOL VHOST USER NAME PEER TLS CHANNELS SINCE BLOCKED", key: "ID",
	row: func(c client.Connection) []any {
		return []any{c.ID, c.Protocol, c.VirtualHost, c.User, c.Name, c.Peer, c.TLS, c.Channels, c.Since, c.Blocked}
	},
}

var channelTable = layout[client.Channel]{
	columns: "CONNECTION NUMBER VHOST USER CONSUMERS PREFETCH UNACKED DELIVERED FEATURES", key: "NUMBER",
	row: func(c client.Channel) []any {
		features := enabled(map[string]bool{"confirm": c.Confirm, "transactional": c.Transactional})
		return []any{c.Connection, c.Number, c.VirtualHost, c.User, c.Consumers, c.Prefetch, c.Unacked, c.Delivered, features}
	},
}

var consumerTable = layout[client.Consumer]{
	columns: "VHOST QUEUE TAG CONNECTION CHANNEL USER PREFETCH UNACKED FEATURES", key: "TAG",
	row: func(c client.Consumer) []any {
		features := enabled(map[string]bool{"auto-ack": !c.AckRequired, "exclusive": c.Exclusive, "waiting": !c.Active})
		return []any{c.VirtualHost, c.Queue, c.Tag, c.Connection, c.Channel, c.User, c.Prefetch, c.Unacked, features}
	},
}

func ofUser(set *pflag.FlagSet, q *client.Query) {
	set.StringVar(&q.User, "of", "", "only those of `USER`")
}

func ofConnection(set *pflag.FlagSet, q *client.Query) {
	set.Uint64Var(&q.Connection, "connection", 0, "only those of the connection `ID`")
}

// ofOneNode has a list say in a cluster that it lacks the items of the other nodes.
func ofOneNode(list verb) verb {
	run := list.run
	list.run = func(ctx context.Context, c *call, args []string) error {
		if err := run(ctx, c, args); err != nil || c.format != formatTable {
			return err
		}
		if s, err := c.Client.Status(ctx); err == nil && s.Clustered {
			c.remark("this is the list of node %s: each member of a cluster shows its own", s.Name)
		}
		return nil
	}
	return list
}

func connections() verb {
	return subject("connections", "List and close connections",
		ofOneNode(connectionTable.list("connections", listed[client.Connection]("connections"), ofUser)), showConnection(), closeConnections())
}

func channels() verb {
	return subject("channels", "List the channels of AMQP 0-9-1 and the sessions of AMQP 1.0",
		ofOneNode(channelTable.list("channels", listed[client.Channel]("channels"), func(set *pflag.FlagSet, q *client.Query) {
			ofUser(set, q)
			ofConnection(set, q)
		})))
}

func consumers() verb {
	return subject("consumers", "List consumers",
		ofOneNode(consumerTable.list("consumers", listed[client.Consumer]("consumers"), func(set *pflag.FlagSet, q *client.Query) {
			set.StringVar(&q.Queue, "queue", "", "only those of `QUEUE`")
			ofConnection(set, q)
			withSessions(set, q)
		})))
}

func parseConnectionID(arg string) (uint64, error) {
	id, err := strconv.ParseUint(arg, 10, 64)
	if err != nil {
		return 0, Usagef("%q is no ID of a connection: want a number from \"turnstone connections\"", arg)
	}
	return id, nil
}

func (c *call) connection(ctx context.Context, arg string) (client.Connection, error) {
	id, err := parseConnectionID(arg)
	if err != nil {
		return client.Connection{}, err
	}
	return c.Client.Connection(ctx, id)
}

func showConnection() verb {
	return verb{
		use: "show ID", short: "Show a connection with its channels",
		run: func(ctx context.Context, c *call, args []string) error {
			n, err := c.connection(ctx, args[0])
			if err != nil {
				return err
			}
			open, err := c.Client.ListChannels(ctx, client.Query{Connection: n.ID})
			if err != nil {
				return err
			}
			return cmp.Or(c.describe(map[string]any{"connection": n, "channels": open.Items},
				field{"ID", n.ID}, field{"Name", n.Name}, field{"Protocol", n.Protocol}, field{"Virtual host", n.VirtualHost}, field{"User", n.User},
				field{"Login source", n.LoginSource},
				field{"Peer", n.Peer}, field{"Listener", n.Local}, field{"TLS", strings.TrimSpace(n.TLSVersion + " " + n.TLSCipher)},
				field{"Since", n.Since}, field{"Heartbeat seconds", n.HeartbeatSeconds}, field{"Blocked by", n.Blocked},
				field{"Received", size(n.ReceivedBytes)}, field{"Sent", size(n.SentBytes)}, field{"Properties", n.Properties},
			), channelTable.section(c.printer, "Channels", open.Items))
		},
	}
}

func closeConnections() verb {
	var which client.ConnectionSelector
	var reason string
	return verb{
		use: "close [ID...]", short: "Close connections, on all nodes of a cluster",
		example: "  turnstone connections close 17 --reason maintenance\n  turnstone connections close --of sensor\n  turnstone connections close --all --vhost test",
		flags: func(set *pflag.FlagSet) {
			set.StringVar(&reason, "reason", "", "`TEXT` for the client")
			set.StringVar(&which.User, "of", "", "close all connections of `USER`")
			set.StringVar(&which.Name, "name", "", "close the connections with the MQTT client id or AMQP connection name `NAME`")
			set.BoolVar(&which.All, "all", false, "close all connections, or all of the virtual host")
		},
		run: func(ctx context.Context, c *call, args []string) error {
			if len(enabled(map[string]bool{"IDs": len(args) > 0, "of": which.User != "", "name": which.Name != "", "all": which.All})) != 1 {
				return Usagef("name the connections by one of ID, --of USER, --name NAME or --all")
			}
			which.VirtualHost = c.VirtualHost
			if s, err := c.Client.Status(ctx); which.Name != "" || err == nil && s.Clustered {
				return c.closeSelected(ctx, args, which, reason)
			}
			return c.closeListed(ctx, args, client.Query{VirtualHost: which.VirtualHost, User: which.User}, reason)
		},
	}
}

// closeSelected has the broker select the connections, since a node of a cluster lists only its own.
func (c *call) closeSelected(ctx context.Context, ids []string, which client.ConnectionSelector, reason string) error {
	if len(ids) == 0 {
		closed, err := c.Client.CloseConnections(ctx, which, reason)
		if err != nil {
			return err
		}
		return c.report(closed, "closed %s", count(closed.Connections, "connection"))
	}
	for _, arg := range ids {
		id, err := parseConnectionID(arg)
		if err == nil {
			err = c.Client.CloseConnection(ctx, id, reason)
		}
		if err == nil {
			err = c.report(map[string]any{"id": id}, "closed connection %d", id)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// closeListed closes connections one by one, and describes each.
func (c *call) closeListed(ctx context.Context, args []string, q client.Query, reason string) error {
	chosen, err := c.chooseConnections(ctx, args, q)
	if err != nil {
		return err
	}
	if len(chosen) == 0 {
		c.remark("no connections found")
	}
	for _, n := range chosen {
		err := c.Client.CloseConnection(ctx, n.ID, reason)
		if client.HasStatus(err, http.StatusNotFound) { // it has ended meanwhile
			continue
		}
		if err != nil {
			return err
		}
		if err := c.report(n, "closed connection %d of user %q from %s", n.ID, n.User, n.Peer); err != nil {
			return err
		}
	}
	return nil
}

// chooseConnections returns the connections with some IDs or, without IDs, those of a query.
func (c *call) chooseConnections(ctx context.Context, ids []string, q client.Query) ([]client.Connection, error) {
	if len(ids) == 0 {
		page, err := c.Client.ListConnections(ctx, q)
		return page.Items, err
	}
	var chosen []client.Connection
	for _, id := range ids {
		n, err := c.connection(ctx, id)
		if err != nil {
			return nil, err
		}
		chosen = append(chosen, n)
	}
	return chosen, nil
}
