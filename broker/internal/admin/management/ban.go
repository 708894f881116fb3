package management

import (
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// CheckBans returns auth.ErrBanned if a ban keeps a result of From out.
func (c *Caller) CheckBans() error {
	if c.access == nil || !c.from.AdminAPI {
		return nil
	}
	return c.access.CheckBans(c.from)
}

// checkLockout returns an error if changes would ban the caller. It may be the only administrator, if a login source has admitted it.
func (c *Caller) checkLockout(changes []object.Change) error {
	for _, change := range changes {
		if change.Kind != object.KindBan || change.Delete != "" || c.access == nil {
			continue
		}
		if s, err := object.Decode[object.BanSpec](change.Object); err == nil && c.access.IsTarget(s.BanTarget, c.from) {
			return errcode.Errorf(errcode.Precondition, "ban %q would lock you out: narrow it, or log in as an internal administrator", s.Name())
		}
	}
	return nil
}

// checkBan returns the conflict of a ban with a longer one that an administrator has made; a result without a key if there is none.
func (g *guard) checkBan(c object.Change) object.Result {
	wanted, err := object.Decode[object.BanSpec](c.Object)
	if err != nil || c.Delete != "" || c.Discard || wanted.Expires.IsZero() || wanted.Expired(time.Now()) { // the catalogue refuses an invalid one
		return object.Result{}
	}
	o, exists := g.hub.Catalog().Get(object.Key{Kind: object.KindBan, Name: wanted.Name()})
	if !exists {
		return object.Result{}
	}
	before, end := catalog.Stored[object.BanSpec](&o), "has no end"
	if before.Automatic || before.Expired(wanted.Expires) {
		return object.Result{}
	}
	if !before.Expires.IsZero() {
		end = "lasts until " + before.Expires.Format(time.RFC3339)
	}
	if before.Reason != "" {
		end += fmt.Sprintf(", for the reason %q", before.Reason)
	}
	return object.Result{
		Key: o.Key, Outcome: object.Conflict, Reason: object.ReasonDiffers, Revision: o.Revision,
		Message: fmt.Sprintf("ban %q %s: keep it, or replace it by the shorter ban with discard", o.Name, end),
	}
}
