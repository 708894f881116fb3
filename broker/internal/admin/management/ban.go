package management

import (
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
