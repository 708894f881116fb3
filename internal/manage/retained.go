package manage

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

// maxPreview bounds the bytes of a payload in a table.
const maxPreview = 48

var retainedTable = layout[client.Message]{
	columns: "TOPIC QOS BYTES PAYLOAD", key: "TOPIC",
	row: func(m client.Message) []any {
		payload := m.Payload
		if m.PayloadEncoding == client.Base64 {
			payload = "base64:" + payload
		}
		if m.Truncated {
			payload += "…"
		}
		return []any{m.Topic, m.QoS, size(m.PayloadBytes), payload}
	},
}

func retained() verb {
	from := func(ctx context.Context, c *call, q client.Query, yield func(client.Message) error) error {
		if q.VirtualHost = c.vhost(); c.format == formatTable || c.format == formatName {
			q.Truncate = maxPreview
		}
		return client.Each(ctx, c.Client, "retained", q, yield)
	}
	list := retainedTable.list("retained messages", from, func(set *pflag.FlagSet, q *client.Query) {
		set.StringVar(&q.Filter, "filter", "#", "only topics that match `FILTER`")
	})
	return subject("retained", "List, print and delete the retained MQTT messages of a virtual host", list, getRetained(), deleteRetained())
}

func getRetained() verb {
	return verb{
		use: "get FILTER", short: "Print the retained messages that match a topic filter", aliases: []string{"show"}, formats: []format{formatRaw},
		example: "  turnstone retained get 'plant/+/temp'",
		run: func(ctx context.Context, c *call, args []string) error {
			found := false
			err := client.Each(ctx, c.Client, "retained", client.Query{VirtualHost: c.vhost(), Filter: args[0]}, func(m client.Message) error {
				found = true
				return c.message(m, time.Time{})
			})
			if err == nil && !found {
				return fmt.Errorf("no retained message matches %s", c.named("filter", args[0]))
			}
			return err
		},
	}
}

func deleteRetained() verb {
	return verb{
		use: "delete FILTER", short: "Delete the retained messages that match a topic filter", aliases: []string{"rm"},
		example: "  turnstone retained delete 'plant/7/#'",
		run: func(ctx context.Context, c *call, args []string) error {
			if args[0] == "" {
				return Usagef("FILTER is empty: want a topic filter, or '#' for all")
			}
			r, err := c.Client.DeleteRetained(ctx, c.vhost(), args[0])
			if err != nil {
				return err
			}
			err = c.report(r, "deleted %s in vhost %q", count(r.Messages, "retained message"), c.vhost())
			if r.Refused > 0 {
				return fmt.Errorf("kept %s: user %q needs the permission to publish to their topics", count(r.Refused, "retained message"), c.User)
			}
			return err
		},
	}
}
