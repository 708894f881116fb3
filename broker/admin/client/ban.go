package client

import (
	"context"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// Bans returns all bans, in the order of their names.
func (c *Client) Bans(ctx context.Context) (bans []object.BanSpec, err error) {
	err = Each(ctx, c, "objects", Query{Kind: object.KindBan}, func(o struct{ Spec object.BanSpec }) error {
		bans = append(bans, o.Spec)
		return nil
	})
	return bans, err
}

// Ban creates a ban, or replaces the ban of the same target. An automatic ban thereby becomes an administrator's ban. To shorten an
// administrator's ban, use Apply with object.Change.Discard.
func (c *Client) Ban(ctx context.Context, ban object.BanSpec) error {
	ban.Automatic = false
	return c.changeBan(ctx, ban, "")
}

// Unban deletes the ban of a target, if there is one.
func (c *Client) Unban(ctx context.Context, t object.BanTarget) error {
	return c.changeBan(ctx, object.BanSpec{BanTarget: t}, object.DeleteAlways)
}

func (c *Client) changeBan(ctx context.Context, ban object.BanSpec, d object.Deletion) error {
	o, err := object.New(object.KindBan, "", ban.Name(), ban)
	if err != nil {
		return err
	}
	answer, err := c.Apply(ctx, ApplyRequest{Changes: []object.Change{{Object: o, Delete: d}}})
	for _, r := range answer.Results {
		if r.Reason != "" {
			return fmt.Errorf("%s: %s", r.Key, r.Message)
		}
	}
	return err
}
