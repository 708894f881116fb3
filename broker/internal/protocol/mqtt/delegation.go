package mqtt

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

// If a client's rights are delegated to a server, the hub presumes that the server allows its will and its subscriptions. So the
// connection asks about them at each login.

// confirmWill drops the will of a delegated client that may not publish it. An error refuses the login.
func (c *connection) confirmWill() error {
	if c.will == nil || !c.Access.IsDelegated() {
		return nil
	}
	_, _, err := c.composeWill(c.will)
	if err == nil || errors.Is(err, auth.ErrBusy) || c.Host.IsOutage(err) {
		return err
	}
	c.logLostWill("will was refused", c.will, err)
	c.will = nil
	return nil
}

// confirmSubscriptions ends the subscriptions that a delegated client may no longer have. After an error the connection must end.
func (c *connection) confirmSubscriptions() (ended []string, err error) {
	for _, s := range c.session.Subscriptions() {
		switch err := c.Host.MaySubscribe(c.Access.WithQoS(s.QoS), s.Filter); {
		case errors.Is(err, auth.ErrBusy):
			return nil, err
		case err != nil:
			if ended = append(ended, s.Filter); len(ended) == 1 {
				c.log(slog.LevelInfo, "subscription was ended", err)
			}
		}
	}
	if len(ended) == 0 {
		return nil, nil
	}
	if _, err := c.session.Unsubscribe(context.Background(), ended); err != nil {
		return nil, fmt.Errorf("end refused subscriptions: %w", err)
	}
	return ended, nil
}
