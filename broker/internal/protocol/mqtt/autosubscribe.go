package mqtt

import (
	"cmp"
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// autoSubscribe adds the subscriptions of topic policies, as if the client had asked for them, but without renaming.
// Subscriptions that the session has already stay as they are, refused ones are logged.
func (sub subscriber) autoSubscribe() {
	wanted := sub.conn.Access.AutoSubscriptions()
	if len(wanted) == 0 {
		return
	}
	has := make(map[string]router.Options)
	for _, s := range sub.conn.session.Subscriptions() {
		has[s.Filter] = s.Options
	}
	var granted []grantedSubscription
	for _, a := range wanted {
		s := packet.Subscription{
			Filter: a.Filter, QoS: a.QoS, NoLocal: a.NoLocal, RetainAsPublished: a.RetainAsPublished, RetainHandling: a.RetainHandling,
		}
		was, there := has[s.Filter]
		w := sub.grant(s, was.SubscriptionID)
		if w.Views = was.Views; there && was == w.Options {
			continue
		}
		if refused := cmp.Or(sub.allowed(s)); refused != nil {
			if outage := sub.outage(refused); outage != nil {
				sub.conn.Stop(outage)
			}
			sub.conn.log(slog.LevelInfo, "subscription by a topic policy was refused", refused)
			continue
		}
		granted = append(granted, w)
	}
	replayed, err := sub.subscribe(granted)
	if err != nil {
		sub.conn.log(slog.LevelInfo, "subscriptions by topic policies were refused", err)
	}
	if replayed, err = sub.conn.replay.prepare(replayed); err != nil {
		sub.conn.Stop(err)
	}
	sub.conn.replay.start(replayed)
}
