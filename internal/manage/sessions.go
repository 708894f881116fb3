package manage

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

var sessionTable = layout[client.Session]{
	columns: "VHOST CLIENT=clientID USER CONNECTED=connection SUBSCRIPTIONS READY UNACKED BYTES EXPIRY", key: "CLIENT",
	row: func(s client.Session) []any {
		return []any{s.VirtualHost, s.ClientID, s.User, s.Connection != 0, len(s.Subscriptions), s.Ready, s.Unacked, size(s.Bytes), expiry(s)}
	},
}

var subscriptionTable = layout[client.Subscription]{
	columns: "FILTER QOS FEATURES",
	row: func(s client.Subscription) []any {
		return []any{s.Filter, s.QoS, enabled(map[string]bool{"no-local": s.NoLocal, "retain-as-published": s.RetainAsPublished, "suspended": s.Suspended})}
	},
}

func expiry(s client.Session) string {
	if s.ExpirySeconds == math.MaxUint32 {
		return "never"
	}
	return (time.Duration(s.ExpirySeconds) * time.Second).String()
}

func sessions() verb {
	return subject("sessions", "List and delete MQTT sessions",
		sessionTable.list("sessions", listed[client.Session]("sessions"), ofUser), showSession(), deleteSessions())
}

func showSession() verb {
	return verb{
		use: "show CLIENT", short: "Show a session with its subscriptions", complete: []completer{sessionNames},
		run: withNamed((*client.Client).Session, func(_ context.Context, c *call, s client.Session) error {
			return cmp.Or(c.describe(s,
				field{"Client", s.ClientID}, field{"Virtual host", s.VirtualHost}, field{"User", s.User}, field{"Connected", s.Connection != 0},
				field{"Expiry", expiry(s)}, field{"Ready", s.Ready}, field{"Unacknowledged", s.Unacked}, field{"Bytes", size(s.Bytes)},
			), subscriptionTable.section(c.printer, "Subscriptions", s.Subscriptions))
		}),
	}
}

func deleteSessions() verb {
	return deleteEach(verb{
		use: "delete CLIENT...", short: "Delete sessions with their messages, and close their connections", aliases: []string{"end"},
		complete: []completer{sessionNames},
	}, "session", func(ctx context.Context, c *call, id string) error {
		s, err := c.Client.Session(ctx, c.vhost(), id)
		if err != nil {
			return err
		}
		if err := c.Client.EndSession(ctx, c.vhost(), id); err != nil {
			return err
		}
		r := removal{VirtualHost: c.vhost(), Name: id, Messages: s.Ready + s.Unacked}
		return c.report(r, "deleted %s with %s and %s", c.named("session", id), count(len(s.Subscriptions), "subscription"), count(r.Messages, "message"))
	})
}
