package mqtt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/review"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// If a client's rights are delegated to a server, the hub presumes that the server allows the subscriptions of its session. So the
// connection asks about them at each login and renewal, and whenever the server's answers are outdated.

// watchSubscriptions ends the connection of a delegated client when its server refuses one of its subscriptions. The next login ends
// that subscription.
func (c *connection) watchSubscriptions() {
	if !c.Access.IsDelegated() {
		return
	}
	check := func(access *auth.Access) error {
		if access.Presumes() {
			return nil // the session suspends what the broker's own rules refuse
		}
		_, why, err := c.refusedAmong(access, c.session.Subscriptions())
		return cmp.Or(err, why)
	}
	release := c.endpoint.Hub.Uses().Watch(review.Use{Access: c.Access, Check: check, End: c.stopDenied})
	c.session.OnStop(release)
}

// askAboutSession fills the cache for confirmSubscriptions before the session is opened. Opening it brings the subscriptions of an expired
// login back into force, which a login that fails for lack of an answer must not do.
func (c *connection) askAboutSession() error {
	if !c.Access.IsDelegated() {
		return nil
	}
	stored := c.Host.Sessions().Lookup(c.clientID)
	if stored == nil || !c.Access.Is(stored.Identity()) {
		return nil
	}
	_, _, err := c.refusedAmong(c.Access, stored.List())
	return err
}

// confirmSubscriptions ends the subscriptions that a delegated client may no longer have. After an error the connection must end.
func (c *connection) confirmSubscriptions() (ended []string, err error) {
	ended, why, err := c.refusedAmong(c.Access, c.session.Subscriptions())
	if len(ended) == 0 {
		return nil, err
	}
	if _, err := c.session.Unsubscribe(context.Background(), ended); err != nil {
		return nil, fmt.Errorf("end refused subscriptions: %w", err)
	}
	c.log(slog.LevelInfo, "subscription was ended", why)
	return ended, nil
}

// confirmRenewal returns an error unless a later login of a delegated client allows its subscriptions and its will.
func (c *connection) confirmRenewal(later *auth.Access) error {
	if !later.IsDelegated() {
		return nil
	}
	later.AskUntil(c.End.Done())
	_, why, err := c.refusedAmong(later, c.session.Subscriptions())
	if err = cmp.Or(err, why); err != nil || c.will == nil {
		return err
	}
	p := c.Host.NewPublisher(hub.PublisherOptions{Access: later, Encoding: message.MQTT, HasModes: true, Ended: c.End.Done()})
	_, err = c.routeWill(p, c.will)
	return err
}

// refusedAmong returns the filters that the client may not have, and the reason for the last one. It fails if the server gives no answer.
func (c *connection) refusedAmong(access *auth.Access, subscriptions []hub.Subscription) (filters []string, why, err error) {
	for _, s := range subscriptions {
		switch err := c.Host.MaySubscribe(access.WithQoS(s.QoS), s.Filter); {
		case errors.Is(err, auth.ErrBusy):
			return nil, nil, err
		case err != nil:
			filters, why = append(filters, s.Filter), err
		}
	}
	return filters, why, nil
}
