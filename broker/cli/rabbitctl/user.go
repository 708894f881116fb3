package rabbitctl

import (
	"bufio"
	"context"
	"strings"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/manage"
)

var userCommands = map[string]command{
	"add_user": {usage: "USER [PASSWORD]", min: 1, max: 2, run: addUser, flags: func(set *pflag.FlagSet) {
		set.Bool("pre-hashed-password", false, "PASSWORD is a hash of RabbitMQ")
	}},
	"change_password":   {usage: "USER [PASSWORD]", min: 1, max: 2, run: changePassword},
	"delete_user":       {usage: "USER", min: 1, max: 1, run: deleteUser},
	"set_user_tags":     {usage: "USER [TAG...]", min: 1, max: many, run: setUserTags},
	"set_permissions":   {usage: "[-p VHOST] USER CONFIGURE WRITE READ", min: 4, max: 4, run: setPermissions},
	"clear_permissions": {usage: "[-p VHOST] USER", min: 1, max: 1, run: clearPermissions},
}

func userKey(name string) object.Key { return object.Key{Kind: object.KindUser, Name: name} }

// user returns the spec of an existing user. It has no password, so applying it keeps the password.
func (c *call) user(ctx context.Context, name string) (object.UserSpec, error) {
	spec, found, err := manage.LookupUser(ctx, c.api, name)
	if err == nil && !found {
		err = failf(exitNoUser, "User %q does not exist", name)
	}
	return spec, err
}

// withPassword gives a user the password behind its name, or else the first line of standard input. An empty argument is no password.
func (c *call) withPassword(spec object.UserSpec, args []string) (object.UserSpec, error) {
	if len(args) > 1 {
		spec.Password, spec.NoPassword = args[1], args[1] == ""
		return spec, nil
	}
	line, _ := bufio.NewReader(c.In).ReadString('\n') // a last line needs no end
	if spec.Password = strings.TrimRight(line, "\r\n"); spec.Password == "" {
		return spec, failf(exitData, "Password is not provided: give it as an argument, or on standard input")
	}
	return spec, nil
}

func addUser(ctx context.Context, c *call, args []string) error {
	c.announce("Adding user %q ...", args[0])
	spec, err := c.withPassword(object.UserSpec{}, args)
	if err != nil {
		return err
	}
	if c.option("pre-hashed-password") == "true" {
		if spec.PasswordHash, err = definitions.StoredHash("", spec.Password); err != nil {
			return failf(exitData, "%v", err)
		}
		spec.Password = ""
	}
	if _, found, err := manage.LookupUser(ctx, c.api, args[0]); err != nil {
		return err
	} else if found {
		return failf(exitSoftware, "User %q already exists", args[0])
	}
	if err := c.put(ctx, userKey(args[0]), spec); err != nil {
		return err
	}
	c.announce("Done. The user has no permissions until set_permissions grants some.")
	return nil
}

func changePassword(ctx context.Context, c *call, args []string) error {
	c.announce("Changing password for user %q ...", args[0])
	spec, err := c.user(ctx, args[0])
	if err == nil {
		spec, err = c.withPassword(spec, args)
	}
	if err != nil {
		return err
	}
	return c.put(ctx, userKey(args[0]), spec)
}

func deleteUser(ctx context.Context, c *call, args []string) error {
	c.announce("Deleting user %q ...", args[0])
	return c.delete(ctx, userKey(args[0]))
}

func setUserTags(ctx context.Context, c *call, args []string) error {
	tags := strings.Fields(strings.ReplaceAll(strings.Join(args[1:], " "), ",", " "))
	c.announce("Setting tags for user %q to %s ...", args[0], cell(tags))
	spec, err := c.user(ctx, args[0])
	if err != nil {
		return err
	}
	spec.Tags = tags
	return c.put(ctx, userKey(args[0]), spec)
}

// permission returns an existing user's permission in an existing virtual host; an empty spec if it has none.
func (c *call) permission(ctx context.Context, user string) (key object.Key, spec object.PermissionSpec, err error) {
	key = object.Key{Kind: object.KindPermission, VirtualHost: c.vhost, Name: user}
	if _, err = c.user(ctx, user); err == nil {
		err = c.requireHost(ctx, c.vhost, exitUnavailable)
	}
	if err == nil {
		spec, _, err = manage.Lookup[object.PermissionSpec](ctx, c.api, key)
	}
	return key, spec, err
}

// setPermissions keeps the topic permissions, which restrict the user further.
func setPermissions(ctx context.Context, c *call, args []string) error {
	c.announce("Setting permissions for user %q in vhost %q ...", args[0], c.vhost)
	key, spec, err := c.permission(ctx, args[0])
	if err != nil {
		return err
	}
	spec.Configure, spec.Write, spec.Read = definitions.Expression(args[1]), definitions.Expression(args[2]), definitions.Expression(args[3])
	spec.NoAccess = false
	return c.put(ctx, key, spec)
}

// clearPermissions keeps the topic permissions too, where the broker can store them alone.
func clearPermissions(ctx context.Context, c *call, args []string) error {
	c.announce("Clearing permissions for user %q in vhost %q ...", args[0], c.vhost)
	key, spec, err := c.permission(ctx, args[0])
	if err != nil {
		return err
	}
	if len(spec.TopicPermissions) > 0 && c.put(ctx, key, object.PermissionSpec{NoAccess: true, TopicPermissions: spec.TopicPermissions}) == nil {
		return nil
	}
	return c.delete(ctx, key)
}
