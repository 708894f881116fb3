package rabbitctl

import (
	"context"
	"encoding/json"
	"regexp"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// anyOwner changes the objects of every owner, and leaves them theirs.
const anyOwner = "*"

// lookup returns the spec of an object.
func lookup[S any](ctx context.Context, c *call, k object.Key) (spec S, found bool, err error) {
	q := client.Query{Kind: k.Kind, VirtualHost: k.VirtualHost, Name: "^" + regexp.QuoteMeta(k.Name) + "$", Regex: true}
	all, err := entries[S](ctx, c, q)
	for _, e := range all {
		if e.Name == k.Name {
			return e.Spec, true, err
		}
	}
	return spec, false, err
}

// put creates or changes an object.
func (c *call) put(ctx context.Context, k object.Key, spec any) error {
	raw, err := json.Marshal(spec)
	if err != nil {
		return err
	}
	return c.apply(ctx, object.Change{Object: object.Object{Key: k, Spec: raw}})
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
