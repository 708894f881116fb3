package mqtt

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
)

// If a client's rights are delegated to a server, the hub presumes that the server allows the subscriptions of its session. So the
// connection asks about them at each login.

// askAboutSession fills the cache for confirmSubscriptions before the session is opened. Opening it brings the subscriptions of an expired
// login back into force, which a login that fails for lack of an answer must not do.
func (c *connection) askAboutSession() error {
	if !c.Access.IsDelegated() {
		return nil
	}
	stored := c.Host.Sessions().Lookup(c.clientID)
	if stored == nil || stored.Identity().Peer() != c.Access.Identity() {
		return nil
	}
	_, _, err := c.refusedAmong(stored.List())
	return err
}

// confirmSubscriptions ends the subscriptions that a delegated client may no longer have. After an error the connection must end.
func (c *connection) confirmSubscriptions() (ended []string, err error) {
	ended, why, err := c.refusedAmong(c.session.Subscriptions())
	if len(ended) == 0 {
		return nil, err
	}
	if _, err := c.session.Unsubscribe(context.Background(), ended); err != nil {
		return nil, fmt.Errorf("end refused subscriptions: %w", err)
	}
	c.log(slog.LevelInfo, "subscription was ended", why)
	return ended, nil
}

// refusedAmong returns the filters that the client may not have, and the reason for the last one. It fails if the server gives no answer.
func (c *connection) refusedAmong(subscriptions []hub.Subscription) (filters []string, why, err error) {
	for _, s := range subscriptions {
		switch err := c.Host.MaySubscribe(c.Access.WithQoS(s.QoS), s.Filter); {
		case errors.Is(err, auth.ErrBusy):
			return nil, nil, err
		case err != nil:
			filters, why = append(filters, s.Filter), err
		}
	}
	return filters, why, nil
}
