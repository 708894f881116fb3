package adafruitio

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Feeds and groups outlast their user. A later user with the same name is refused until an editor has deleted them or handed them over.

// An owner is the user to whom the feeds and groups below a name belong.
type owner struct {
	ID uint64 `json:"id"` // in the catalogue; zero for a user of a login source
}

func (a account) owners() *document.Table[owner] {
	return &document.Table[owner]{Store: a.Host.Documents(), Collection: "series owner"}
}

// isEditor reports whether a peer has one of the tags with which a user manages all series.
func isEditor(a *auth.Access) bool {
	return slices.ContainsFunc(a.Tags(), func(tag string) bool { return slices.Contains(fleet.EditorTags, tag) })
}

// presentOwner returns the current user with the name of the account.
func (a account) presentOwner() owner {
	user, _ := a.catalog.Get(object.Key{Kind: object.KindUser, Name: a.user}) // zero if there is none
	return owner{user.ID}
}

// checkOwner returns an error if the peer would get at the feeds or groups of a former user with its name.
func (d *Dialect) checkOwner(a account) error {
	present, isOwn := a.presentOwner(), a.user == a.access.User() && !a.access.IsDevice()
	if known, _ := d.owners.Load(a.user); known == present || present.ID == 0 && !isOwn || a.catalog.FeatureLevel() < feature.Fates {
		return nil
	}
	stored, err := a.owners().Get(a.ctx, a.user)
	if registry.IgnoreAbsence(err) != nil {
		return err
	}
	isOther := err == nil && *stored != present
	if isOther {
		if isEmpty, err := a.isEmpty(); err != nil || !isEmpty && (!isOwn || isEditor(a.access)) {
			return err
		} else if !isEmpty {
			return errcode.Errorf(errcode.Refused, "a former user %q has left feeds or groups: an administrator must delete them, "+
				"or hand them over with POST /api/v2/%s/inherit", a.user, a.user)
		}
	}
	if isOther || err != nil {
		if err := a.setOwner(present); err != nil && !isOther {
			return nil //nolint:nilerr // a full disk must not end the reading of feeds; the next request tries again
		} else if err != nil {
			return err
		}
	}
	d.owners.Store(a.user, present)
	return nil
}

// isEmpty reports whether the account has neither feeds nor groups.
func (a account) isEmpty() (bool, error) {
	for _, err := range a.series() {
		return false, err
	}
	for _, err := range a.groupDocuments().In(a.ctx, a.groupIndex(), "") {
		return false, err
	}
	return true, nil
}

func (a account) setOwner(o owner) error {
	t := a.owners()
	return t.Store.Update(a.ctx, a.user, func(tx *document.Tx) error {
		tx.Save(t.Collection, "", o)
		return nil
	})
}

// inherit gives the feeds and groups of a former user to the present one.
func inherit(c *call) (any, error) {
	if !isEditor(c.access) {
		return nil, errcode.Errorf(errcode.Refused, "only a user with one of the tags %v can hand over feeds", fleet.EditorTags)
	}
	if c.catalog.FeatureLevel() < feature.Fates { // no owners are stored yet
		return struct{}{}, nil
	}
	return struct{}{}, c.setOwner(c.presentOwner())
}
