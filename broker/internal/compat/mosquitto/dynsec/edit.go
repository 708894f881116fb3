package dynsec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

const (
	// maxAttempts is how often a command runs while other nodes or the admin API change its objects.
	maxAttempts = 50
	// batchSize is how many changes are made as a whole. Only the commands that change many holders of a role have more.
	batchSize = 100
	// listedBytes is the memory of an object in a list: its pointer, and its name in the result.
	listedBytes = 32
)

// An edit is one attempt at a command. Each of its changes expects the revision that it has read, so no concurrent change is lost.
type edit struct {
	hub     *hub.Hub
	caller  *auth.Access
	read    map[object.Key]object.Object // the zero Object for a missing one
	changes []object.Change

	count     func(bytes int) error
	exhausted error // the edit has missed objects for lack of memory, so it must not be committed
	listed    int   // objects

	data           map[string]any // of the response; nil for none
	outdatedLogins string         // the user to disconnect after the changes; empty for none
}

var errChanged = errcode.Errorf(errcode.Unavailable, "others keep changing the same objects: try again")

// execute runs a command, and makes its changes. It returns the edit also with an error, if the changes may have been made.
func (c *call) execute(ctx context.Context, run command, a *arguments) (*edit, error) {
	for range maxAttempts {
		if err := c.hub.Node().AwaitLease(ctx); err != nil { // without a lease, the node's catalogue may be old
			return nil, err
		}
		if err := c.Access.ManageSecurity(); err != nil { // a long request does not outlast the right to make it
			return nil, err
		}
		if c.hub.Configuration().MQTT.DynamicSecurityFile != "" && !HasImported(c.hub) {
			return nil, errors.New("mqtt.dynamicSecurityFile is not imported yet: try again, or see the broker's log")
		}
		e := c.newEdit()
		if err := run(e, a); err != nil || e.exhausted != nil {
			return nil, cmp.Or(e.exhausted, err)
		}
		switch err := e.commit(ctx, c.Actor); {
		case errors.Is(err, errChanged):
		case err == nil && len(e.changes) > 0:
			return e, c.unassignDeleted(ctx, e)
		case err == nil || errcode.CodeOf(err) == errcode.Unavailable:
			return e, err
		default:
			return nil, err
		}
	}
	return nil, errChanged
}

func (c *call) newEdit() *edit {
	return &edit{hub: c.hub, caller: c.Access, count: c.count, read: make(map[object.Key]object.Object)}
}

// unassignDeleted removes the assignments of the roles that a finished edit has found, and that are gone now. One node may assign a role
// while another node deletes it, and the two change different objects. The node that finishes last sees both changes here. Otherwise a
// later role of the same name would begin with a holder.
func (c *call) unassignDeleted(ctx context.Context, done *edit) error {
	for k, found := range done.read {
		if k.Kind != object.KindRole || k.Name == defaultsRole || found.Revision == 0 {
			continue
		}
		if err := c.unassignIfDeleted(ctx, k.Name); err != nil {
			return fmt.Errorf("the change is made, but the deleted %s may still be assigned: %w", k, err)
		}
	}
	return nil
}

func (c *call) unassignIfDeleted(ctx context.Context, role string) error {
	for range maxAttempts {
		e := c.newEdit()
		if e.exists(roleKey(role)) {
			return nil
		}
		if e.deleteRole(role); len(e.changes) == 1 || e.exhausted != nil { // one change: it has no holders
			return e.exhausted
		}
		if err := e.commit(ctx, c.Actor); !errors.Is(err, errChanged) {
			return err
		}
	}
	return errChanged
}

func userKey(name string) object.Key { return object.Key{Kind: object.KindUser, Name: name} }

func permissionKey(user string) object.Key {
	return object.Key{Kind: object.KindPermission, VirtualHost: object.DefaultVirtualHost, Name: user}
}

func roleKey(name string) object.Key {
	return object.Key{Kind: object.KindRole, VirtualHost: object.DefaultVirtualHost, Name: name}
}

// get returns an object as it was when the edit first read it.
func (e *edit) get(k object.Key) object.Object {
	o, known := e.read[k]
	if !known {
		o, _ = e.hub.Catalog().Get(k)
		e.read[k] = o
	}
	return o
}

func (e *edit) exists(k object.Key) bool { return e.get(k).Revision != 0 }

// specOf returns the spec of a stored object; the zero spec for the zero Object.
func specOf[T any](o object.Object) (spec T) {
	if o.Spec == nil {
		return spec
	}
	return catalog.Stored[T](&o)
}

// all returns the objects of a kind that are in no other virtual host, in no order; none if there is no memory for them.
func (e *edit) all(kind object.Kind) []*object.Object {
	all := e.hub.Catalog().In(object.DefaultVirtualHost, kind)
	if e.listed += len(all); !e.take(listedBytes * len(all)) {
		return nil
	}
	return all
}

// take counts memory until the command ends, and reports whether the edit may go on.
func (e *edit) take(bytes int) bool {
	if e.exhausted == nil {
		e.exhausted = e.count(bytes)
	}
	return e.exhausted == nil
}

func (e *edit) put(k object.Key, spec any) {
	e.changes = append(e.changes, object.Change{Object: object.Object{Key: k, Spec: encode(spec)}, IfRevision: new(e.get(k).Revision)})
}

func (e *edit) delete(k object.Key) {
	e.changes = append(e.changes, object.Change{Object: object.Object{Key: k}, Delete: object.DeleteAlways, IfRevision: new(e.get(k).Revision)})
}

// commit makes the changes in their order. It makes none if the caller may not make all of them.
func (e *edit) commit(ctx context.Context, by audit.Actor) error {
	for _, c := range e.changes {
		if err := e.mayChange(c.Key); err != nil {
			return err
		}
	}
	for batch := range slices.Chunk(e.changes, batchSize) {
		if err := apply(ctx, e.hub, by, batch, hub.ApplyOptions{KeepGuest: true}); err != nil {
			return err
		}
	}
	return nil
}

// mayChange keeps a caller from gaining more than the default virtual host, such as by the password of an administrator.
func (e *edit) mayChange(k object.Key) error {
	switch o := e.get(k); {
	case o.Owner != "":
		return fmt.Errorf("%s belongs to %q: change it there", k, o.Owner)
	case k.Kind == object.KindRole || slices.Contains(e.caller.Tags(), catalog.TagAdministrator):
	case len(specOf[object.UserSpec](e.get(userKey(k.Name))).Tags) > 0 || k.Kind == object.KindUser && e.hub.Authority().HasRightsOutside(object.DefaultVirtualHost, k.Name):
		return errcode.Errorf(errcode.Refused, "%s has a tag or rights in another vhost, so changing it needs the tag %s", userKey(k.Name), catalog.TagAdministrator)
	}
	return nil
}

// apply makes all of some changes, or none.
func apply(ctx context.Context, h *hub.Hub, by audit.Actor, changes []object.Change, o hub.ApplyOptions) error {
	results, err := management.ApplyAs(ctx, h, by, "", changes, o)
	switch {
	case err != nil || results[0].Reason == "":
		return err
	case results[0].Reason == object.ReasonChanged:
		return errChanged
	case results[0].Reason == object.ReasonUnavailable:
		return errcode.Errorf(errcode.Unavailable, "%s", results[0].Message)
	}
	return errcode.Errorf(errcode.Precondition, "%s", results[0].Message)
}
