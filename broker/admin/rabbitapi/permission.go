package rabbitapi

import (
	"cmp"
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

func (a *API) listPermissions(r *request) error {
	all, err := entries[object.PermissionSpec](a, r, object.KindPermission)
	if err != nil {
		return err
	}
	return serveList(r, converted(slices.Values(all), permissionOf))
}

func (a *API) getPermission(r *request) error {
	p, err := lookup[object.PermissionSpec](a, r, r.permissionKey())
	if err != nil {
		return err
	}
	return r.reply(permissionOf(p))
}

func (a *API) putPermission(r *request) error {
	var body struct{ Configure, Write, Read *string }
	if err := r.decode(r.administrator(), &body); err != nil {
		return err
	}
	if body.Configure == nil || body.Write == nil || body.Read == nil {
		return badRequest("configure, write and read are required")
	}
	return r.stored(edit(a, r, r.permissionKey(), func(spec *object.PermissionSpec, _ bool) error {
		spec.Configure, spec.Write, spec.Read = definitions.Expression(*body.Configure), definitions.Expression(*body.Write), definitions.Expression(*body.Read)
		return nil
	}))
}

func (a *API) deletePermission(r *request) error { return a.remove(r, r.permissionKey()) }

// namesTopicPermission reports whether the path names the exchange of a topic permission, or no exchange.
func (r *request) namesTopicPermission(t object.TopicPermission) bool {
	return r.path["exchange"] == "" || r.path["exchange"] == t.Exchange
}

// topicPermissions returns the topic permissions that the path names.
func (a *API) topicPermissions(r *request) (all []fields, err error) {
	permissions, err := entries[object.PermissionSpec](a, r, object.KindPermission)
	for _, p := range permissions {
		for _, t := range p.spec.TopicPermissions {
			if r.namesTopicPermission(t) {
				all = append(all, fields{"user": p.Name, "vhost": p.VirtualHost, "exchange": t.Exchange, "write": t.Write, "read": t.Read})
			}
		}
	}
	return all, err
}

func (a *API) listTopicPermissions(r *request) error {
	all, err := a.topicPermissions(r)
	if err != nil {
		return err
	}
	return serveList(r, slices.Values(all))
}

func (a *API) getTopicPermissions(r *request) error {
	all, err := a.topicPermissions(r)
	if err != nil || len(all) == 0 {
		return cmp.Or[error](err, errNotFound)
	}
	return r.reply(all)
}

func (a *API) putTopicPermission(r *request) error {
	var body struct{ Exchange, Write, Read *string }
	if err := r.decode(r.administrator(), &body); err != nil {
		return err
	}
	if body.Exchange == nil || body.Write == nil || body.Read == nil {
		return badRequest("exchange, write and read are required")
	}
	wanted := object.TopicPermission{Exchange: *body.Exchange, Write: definitions.Expression(*body.Write), Read: definitions.Expression(*body.Read)}
	var added bool
	_, err := edit(a, r, r.permissionKey(), func(spec *object.PermissionSpec, exists bool) error {
		if !exists { // to create one would let the user connect
			return badRequest("user %q has no permission in vhost %q, which a topic permission restricts: set the permission first", r.path["user"], r.path["vhost"])
		}
		i := slices.IndexFunc(spec.TopicPermissions, func(t object.TopicPermission) bool { return t.Exchange == wanted.Exchange })
		if added = i < 0; added {
			spec.TopicPermissions = append(spec.TopicPermissions, wanted)
		} else {
			spec.TopicPermissions[i] = wanted
		}
		return nil
	})
	return r.stored(added, err)
}

func (a *API) deleteTopicPermissions(r *request) error {
	return r.done(editExisting(a, r, r.permissionKey(), func(spec *object.PermissionSpec) error {
		if !slices.ContainsFunc(spec.TopicPermissions, r.namesTopicPermission) {
			return errNotFound
		}
		spec.TopicPermissions = slices.DeleteFunc(spec.TopicPermissions, r.namesTopicPermission)
		return nil
	}))
}
