package rabbitctl

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// anyOwner changes the objects of every owner, and leaves them theirs.
const anyOwner = "*"

// put creates or changes an object.
func (c *call) put(ctx context.Context, k object.Key, spec any) error {
	o, err := object.New(k.Kind, k.VirtualHost, k.Name, spec)
	if err != nil {
		return err
	}
	return c.apply(ctx, object.Change{Object: o})
}

func (c *call) delete(ctx context.Context, k object.Key) error {
	return c.apply(ctx, object.Change{Object: object.Object{Key: k}, Delete: object.DeleteAlways})
}

func (c *call) apply(ctx context.Context, change object.Change) error {
	answer, err := c.api.Apply(ctx, client.ApplyRequest{Owner: anyOwner, Changes: []object.Change{change}})
	for _, r := range answer.Results {
		if r.Outcome == object.Refused || r.Outcome == object.Conflict {
			return failf(exitUnavailable, "%s: %s", r.Key, r.Message)
		}
	}
	return err
}
