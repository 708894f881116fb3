package hub

import (
	"context"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/auth"
	"github.com/turnstone-mq/turnstone/broker/catalog"
	"github.com/turnstone-mq/turnstone/broker/metadata"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The broker keeps guest as a user from the first user that guest creates until there is another administrator; see auth.KeptGuest.

var guestKey = object.Key{Kind: object.KindUser, Name: auth.GuestName}

// applyToUsers is Apply for changes of which some concern users.
func (h *Hub) applyToUsers(ctx context.Context, r metadata.Request, keepGuest bool) ([]object.Result, error) {
	if users, _ := h.Users(); users == 0 && keepGuest {
		if err := h.keepGuest(ctx, r); err != nil {
			return nil, err
		}
	}
	results, err := h.applyInPortions(ctx, r)
	if err == nil {
		err = h.EndKeptGuest(ctx)
	}
	return results, err
}

// keepGuest creates the kept guest if a request would leave a broker without users with some, and without an administrator.
func (h *Hub) keepGuest(ctx context.Context, r metadata.Request) error {
	r.DryRun, r.Changes = true, slices.DeleteFunc(slices.Clone(r.Changes), func(c object.Change) bool { return !isUser(c) })
	results, err := h.applyInPortions(ctx, r)
	if err != nil {
		return err
	}
	creates := false
	for i, c := range r.Changes {
		if results[i].Outcome != object.Created {
			continue
		}
		if spec, err := object.Decode[object.UserSpec](c.Object); err != nil || c.Key == guestKey || slices.Contains(spec.Tags, catalog.TagAdministrator) {
			return err
		}
		creates = true
	}
	if !creates {
		return nil
	}
	changes, err := h.keptGuest()
	if err != nil {
		return err
	}
	return h.changeGuest(ctx, changes...)
}

// keptGuest returns the objects of the kept guest, which has all permissions.
func (h *Hub) keptGuest() ([]object.Change, error) {
	spec, err := auth.KeptGuest(h.Config().Auth.ScramIterations)
	if err != nil {
		return nil, err
	}
	changes := make([]object.Change, 1)
	if changes[0].Object, err = object.New(object.KindUser, "", auth.GuestName, spec); err != nil {
		return nil, err
	}
	for _, v := range h.VirtualHosts() {
		o, err := object.New(object.KindPermission, v.Name(), auth.GuestName, object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
		if err != nil {
			return nil, err
		}
		changes = append(changes, object.Change{Object: o})
	}
	return changes, nil
}

// EndKeptGuest deletes the kept guest if there is another administrator.
func (h *Hub) EndKeptGuest(ctx context.Context) error {
	if _, administrators := h.Users(); administrators < 2 || !h.Authority().KeepsGuest() {
		return nil
	}
	return h.changeGuest(ctx, object.Change{Object: object.Object{Key: guestKey}, Delete: object.DeleteAlways})
}

// changeGuest applies changes of which the first concerns the user. The others may be refused: a virtual host may be gone.
func (h *Hub) changeGuest(ctx context.Context, changes ...object.Change) error {
	results, err := h.applyInPortions(ctx, metadata.Request{Owner: catalog.Anyone, Changes: changes})
	if err == nil && results[0].Reason != "" {
		err = fmt.Errorf("change the user guest: %s", results[0].Message)
	}
	return err
}

func isUser(c object.Change) bool { return c.Kind == object.KindUser }
