package hub

import (
	"context"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The broker keeps guest as a user from the first user that guest creates until there is another administrator; see auth.KeptGuest.

var guestKey = object.Key{Kind: object.KindUser, Name: auth.GuestName}

// applyToUsers is Apply for changes of which some concern users.
func (h editor) applyToUsers(ctx context.Context, r metadata.Request, keepGuest bool) ([]object.Result, error) {
	if users, _ := h.metadata.Users(); users == 0 && keepGuest {
		needed, err := h.needsGuest(ctx, r)
		if needed {
			err = h.keepGuest(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	results, err := h.applyInPortions(ctx, r)
	if err == nil {
		err = h.EndKeptGuest(ctx)
	}
	return results, err
}

// needsGuest reports whether a request to a broker without users takes guest for one, or would create some and no administrator
// who can log in.
func (h editor) needsGuest(ctx context.Context, r metadata.Request) (bool, error) {
	if changesOnlyGuest(r.Changes) {
		return true, nil
	}
	r.DryRun, r.Changes = true, slices.DeleteFunc(slices.Clone(r.Changes), func(c object.Change) bool { return !isUser(c) })
	results, err := h.applyInPortions(ctx, r)
	if err != nil {
		return false, err
	}
	creates := false
	for i, c := range r.Changes {
		if results[i].Outcome != object.Created {
			continue
		}
		if spec, err := object.Decode[object.UserSpec](c.Object); err != nil || c.Key == guestKey || canAdminister(spec) {
			return false, err
		}
		creates = true
	}
	return creates, nil
}

// canAdminister reports whether a user is an administrator who can log in with a password.
func canAdminister(u object.UserSpec) bool {
	return slices.Contains(u.Tags, catalog.TagAdministrator) && !u.Disabled && u.Password+u.PasswordHash != ""
}

// keepGuest creates the kept guest, with all permissions.
func (h editor) keepGuest(ctx context.Context) error {
	spec, err := auth.KeptGuest(h.Config().Auth.ScramIterations)
	if err != nil {
		return err
	}
	changes := make([]object.Change, 1)
	if changes[0].Object, err = object.New(object.KindUser, "", auth.GuestName, spec); err != nil {
		return err
	}
	for _, v := range h.VirtualHosts() {
		o, err := object.New(object.KindPermission, v.Name(), auth.GuestName, object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
		if err != nil {
			return err
		}
		changes = append(changes, object.Change{Object: o})
	}
	return h.changeGuest(ctx, changes...)
}

// EndKeptGuest deletes the kept guest if another administrator can log in.
func (h *Hub) EndKeptGuest(ctx context.Context) error {
	if _, administrators := h.metadata.Users(); administrators < 2 || !h.Authority().KeepsGuest() {
		return nil
	}
	deletion := object.Change{Object: object.Object{Key: guestKey}, Delete: object.DeleteAlways}
	results, err := h.editor().applyInPortions(ctx, metadata.Request{Owner: catalog.Anyone, Changes: []object.Change{deletion}})
	if err == nil && results[0].Outcome == object.Deleted { // the catalogue keeps the last administrator with a password
		h.logger.Info("guest is deleted: there is another administrator")
	}
	return err
}

// changeGuest applies changes of which the first concerns the user. The others may be refused: a virtual host may be gone.
func (h editor) changeGuest(ctx context.Context, changes ...object.Change) error {
	results, err := h.applyInPortions(ctx, metadata.Request{Owner: catalog.Anyone, Changes: changes})
	if err == nil && results[0].Reason != "" {
		err = fmt.Errorf("change the user guest: %s", results[0].Message)
	}
	return err
}

// changesOnlyGuest reports whether there is one change, which concerns guest or its permission.
func changesOnlyGuest(changes []object.Change) bool {
	return len(changes) == 1 && changes[0].Name == auth.GuestName && (isUser(changes[0]) || changes[0].Kind == object.KindPermission)
}

func isUser(c object.Change) bool { return c.Kind == object.KindUser }
