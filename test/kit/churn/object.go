package churn

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func apply(ctx context.Context, c *admin.Client, changes ...object.Change) error {
	answer, err := c.Apply(ctx, admin.ApplyRequest{Changes: changes})
	if err != nil {
		return err
	}
	for _, r := range answer.Results {
		if r.Outcome == object.Refused || r.Outcome == object.Conflict {
			return fmt.Errorf("the change of %v is answered with %s: %s", r.Key, r.Outcome, r.Message)
		}
	}
	return nil
}

func deletion(kind object.Kind, vhost, name string) object.Change {
	return object.Change{Object: object.Object{Key: object.Key{Kind: kind, VirtualHost: vhost, Name: name}}, Delete: object.DeleteAlways}
}

// AddUser creates a user with all permissions in the virtual host /, and a password in an imported form that is quick to verify.
// The first user ends the access of the default user, so a test calls it for its own administrator before any client runs.
func AddUser(ctx context.Context, c *admin.Client, name, password string, tags ...string) error {
	const salt = "salt"
	sum := sha256.Sum256([]byte(salt + password))
	hash := object.HashRabbitSHA256 + base64.StdEncoding.EncodeToString(append([]byte(salt), sum[:]...))
	user, userErr := object.New(object.KindUser, "", name, object.UserSpec{PasswordHash: hash, Tags: tags})
	permission, err := object.New(object.KindPermission, "/", name, object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
	if err = errors.Join(userErr, err); err != nil {
		return err
	}
	return apply(ctx, c, object.Change{Object: user}, object.Change{Object: permission})
}

// users have their names as passwords.
type users struct{ *visit }

func openUsers(v *visit) (set, error) { return users{v}, nil }

func (u users) add(member string) error { return AddUser(u.ctx, u.Admin, member, member) }

func (u users) remove(member string) error {
	return apply(u.ctx, u.Admin, deletion(object.KindPermission, "/", member), deletion(object.KindUser, "", member))
}

func (u users) check(held []string, removed string) error {
	return u.sample(held, removed, func(member string) (bool, error) {
		c, err := u.greet(u.newName(), 0, member, member)
		if err != nil {
			return false, err
		}
		if c.connack.Reason == packet.Success {
			return true, c.close()
		}
		if u.hangUp(c.socket); c.connack.Reason == packet.BadUserNameOrPassword {
			return false, nil
		}
		return false, refusal("CONNACK", c.connack.Reason)
	})
}

func (users) close() error { return nil }

// policies each match the queues whose names begin with the policy's name and a dot.
type policies struct{ *visit }

func openPolicies(v *visit) (set, error) { return policies{v}, nil }

func (p policies) add(member string) error {
	o, err := object.New(object.KindPolicy, "/", member, object.PolicySpec{Pattern: "^" + member + `\.`, Definition: object.Arguments{"max-length": 1}})
	if err != nil {
		return err
	}
	return apply(p.ctx, p.Admin, object.Change{Object: o})
}

func (p policies) remove(member string) error {
	return apply(p.ctx, p.Admin, deletion(object.KindPolicy, "/", member))
}

func (p policies) check(held []string, removed string) error { return p.sample(held, removed, p.works) }

func (policies) close() error { return nil }

// works reports whether a policy applies to a new queue. It makes a connection of its own: checks are rare, so the error of a kept
// connection could come long after the restart that caused it.
func (p policies) works(member string) (bool, error) {
	c, err := p.connect091()
	if err != nil {
		return false, err
	}
	queue := member + "." + p.newName()
	if err := c.declareExclusive(queue); err != nil {
		return false, err
	}
	details, err := p.Admin.Queue(p.ctx, "/", queue)
	if err != nil {
		return false, err
	}
	if err := c.deleteQueue(queue); err != nil {
		return false, err
	}
	return details.Queue.Policy == member, c.close()
}
