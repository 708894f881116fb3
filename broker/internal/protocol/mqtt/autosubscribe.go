package mqtt

import (
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// autoSubscribe adds the subscriptions of topic policies, as if the client had asked for them, but without renaming.
// Subscriptions that the session has already stay as they are, refused ones are logged.
func (c *connection) autoSubscribe() {
	wanted := c.Access.AutoSubscriptions()
	if len(wanted) == 0 {
		return
	}
	has := make(map[string]router.Options)
	for _, s := range c.session.Subscriptions() {
		has[s.Filter] = s.Options
	}
	var granted []grantedSubscription
	for _, a := range wanted {
		s := packet.Subscription{
			Filter: a.Filter, QoS: a.QoS, NoLocal: a.NoLocal, RetainAsPublished: a.RetainAsPublished, RetainHandling: a.RetainHandling,
		}
		was, there := has[s.Filter]
		w := c.grant(s, was.SubscriptionID)
		if there && was == w.Options {
			continue
		}
		refused, err := c.allowed(s)
		if refused == nil {
			refused = err
		}
		if refused != nil {
			c.log(slog.LevelInfo, "subscription by a topic policy was refused", refused)
			continue
		}
		granted = append(granted, w)
	}
	replayed, err := c.subscribe(granted)
	if err != nil {
		c.log(slog.LevelInfo, "subscriptions by topic policies were refused", err)
	}
	if replayed, err = c.prepareReplay(replayed); err != nil {
		c.Stop(err)
	}
	c.startReplay(replayed)
}
