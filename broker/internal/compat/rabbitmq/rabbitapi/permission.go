package rabbitapi

import (
	"cmp"
	"errors"
	"net/http"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/object"
)

type permission = entry[object.PermissionSpec]

func permissionKey(vhost, user string) object.Key {
	return object.Key{Kind: object.KindPermission, VirtualHost: vhost, Name: user}
}

// permissionKey returns the key of the permission that the path names.
func (r *request) permissionKey() object.Key { return permissionKey(r.path["vhost"], r.path["user"]) }

func permissionOf(p permission) fields {
	return fields{"user": p.Name, "vhost": p.VirtualHost, "configure": p.spec.Configure, "write": p.spec.Write, "read": p.spec.Read}
}

// permissions returns the permissions that the path names. Objects that only keep topic permissions are none.
func (c *catalogue) permissions(r *request) ([]permission, error) {
	all, err := entries[object.PermissionSpec](c, r, object.KindPermission)
	return slices.DeleteFunc(all, func(p permission) bool { return p.spec.NoAccess }), err
}

func (c *catalogue) getPermission(r *request) error {
	p, err := lookup[object.PermissionSpec](c, r, r.permissionKey())
	if err != nil || p.spec.NoAccess {
		return cmp.Or[error](err, errNotFound)
	}
	return r.reply(permissionOf(p))
}

func (c *catalogue) putPermission(r *request) error {
	var body struct{ Configure, Write, Read *string }
	if err := r.decode(r.administrator(), &body); err != nil {
		return err
	}
	if body.Configure == nil || body.Write == nil || body.Read == nil {
		return badRequest("configure, write and read are required")
	}
	var granted bool
	_, err := edit(c, r, r.permissionKey(), func(spec *object.PermissionSpec, exists bool) error {
		granted, spec.NoAccess = !exists || spec.NoAccess, false
		spec.Configure, spec.Write, spec.Read = definitions.Expression(*body.Configure), definitions.Expression(*body.Write), definitions.Expression(*body.Read)
		return nil
	})
	return r.stored(granted, err)
}

// deletePermission keeps the topic permissions for a later permission, as RabbitMQ does.
func (c *catalogue) deletePermission(r *request) error {
	err := c.reducePermission(r, func(spec *object.PermissionSpec) bool {
		existed := !spec.NoAccess
		*spec = object.PermissionSpec{NoAccess: true, TopicPermissions: spec.TopicPermissions}
		return existed
	})
	if f, refused := errors.AsType[*failure](err); refused && f.code == http.StatusServiceUnavailable {
		return c.remove(r, r.permissionKey()) // a cluster that cannot store them alone yet must still end the access
	}
	return r.done(err)
}

// reducePermission removes a part of the path's permission, and deletes it if nothing is left. Reduce reports whether the part existed.
func (c *catalogue) reducePermission(r *request, reduce func(*object.PermissionSpec) bool) error {
	if err := r.administrator(); err != nil {
		return err
	}
	c.editing.Lock()
	defer c.editing.Unlock()
	p, err := lookup[object.PermissionSpec](c, r, r.permissionKey())
	switch {
	case err != nil || !reduce(&p.spec):
		return cmp.Or[error](err, errNotFound)
	case p.spec.NoAccess && len(p.spec.TopicPermissions) == 0:
		_, err = c.apply(r, deletionOf(p.Key))
	default:
		_, err = c.store(r, p.Key, p.spec)
	}
	return err
}

// namesTopicPermission reports whether the path names the exchange of a topic permission, or no exchange.
func (r *request) namesTopicPermission(t object.TopicPermission) bool {
	return r.path["exchange"] == "" || r.path["exchange"] == t.Exchange
}

// topicPermissions returns the topic permissions that the path names.
func (c *catalogue) topicPermissions(r *request) (all []fields, err error) {
	permissions, err := entries[object.PermissionSpec](c, r, object.KindPermission)
	for _, p := range permissions {
		for _, t := range p.spec.TopicPermissions {
			if r.namesTopicPermission(t) {
				all = append(all, fields{"user": p.Name, "vhost": p.VirtualHost, "exchange": t.Exchange, "write": t.Write, "read": t.Read})
			}
		}
	}
	return all, err
}

func (c *catalogue) getTopicPermissions(r *request) error {
	all, err := c.topicPermissions(r)
	if err != nil || len(all) == 0 {
		return cmp.Or[error](err, errNotFound)
	}
	return r.reply(all)
}

func (c *catalogue) putTopicPermission(r *request) error {
	var body struct{ Exchange, Write, Read *string }
	if err := r.decode(r.administrator(), &body); err != nil {
		return err
	}
	if body.Exchange == nil || body.Write == nil || body.Read == nil {
		return badRequest("exchange, write and read are required")
	}
	wanted := object.TopicPermission{Exchange: *body.Exchange, Write: definitions.Expression(*body.Write), Read: definitions.Expression(*body.Read)}
	var first bool // RabbitMQ counts a user's topic permissions in a virtual host as one object
	_, err := edit(c, r, r.permissionKey(), func(spec *object.PermissionSpec, exists bool) error {
		spec.NoAccess = spec.NoAccess || !exists
		i := slices.IndexFunc(spec.TopicPermissions, func(t object.TopicPermission) bool { return t.Exchange == wanted.Exchange })
		if first = len(spec.TopicPermissions) == 0; i < 0 {
			spec.TopicPermissions = append(spec.TopicPermissions, wanted)
		} else {
			spec.TopicPermissions[i] = wanted
		}
		return nil
	})
	return r.stored(first, err)
}

func (c *catalogue) deleteTopicPermissions(r *request) error {
	return r.done(c.reducePermission(r, func(spec *object.PermissionSpec) bool {
		before := len(spec.TopicPermissions)
		spec.TopicPermissions = slices.DeleteFunc(spec.TopicPermissions, r.namesTopicPermission)
		return len(spec.TopicPermissions) < before
	}))
}
