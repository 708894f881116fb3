package endpoint

import (
	"context"
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

// RenewToken lets the peer of a live connection go on with a new token. It does nothing for a peer without a token, which some clients
// send all the same. After an error the connection should end. The reader calls it.
func (c *Conn) RenewToken(token string) error {
	if source := c.endpoint.Hub.Configuration().Auth.Source(c.Access.LoginSource()); source == nil || source.Token == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.Config.Limits.ConnectTimeout())
	defer cancel()
	later, err := c.endpoint.Hub.Authority().Reauthenticate(ctx, c.Access, c.Credentials(), token)
	if err == nil {
		err = c.Renew(later)
	}
	if err != nil {
		c.auditRefusal("login refused", c.Access, err)
		c.Log(slog.LevelWarn, "new token refused", "user", c.Access.User(), "error", auth.Reason(err))
	}
	return err
}

// Renew gives the peer the terms of a later login; see auth.Access.Renew. The reader calls it.
func (c *Conn) Renew(later *auth.Access) error {
	before := c.Access.MemoryBytes()
	more := int64(later.MemoryBytes() - before)
	if err := c.Account().Check(max(more, 0), "the rights of a token"); more > 0 && err != nil {
		return err
	}
	rules := c.Access.Rules()
	if err := c.Access.Renew(later); err != nil {
		return err
	}
	if c.Access.Rules() != rules {
		c.endpoint.Hub.ReviewRights()
	}
	c.Account().Add(int64(c.Access.MemoryBytes() - before))
	c.auditLogin("login renewed")
	return nil
}
