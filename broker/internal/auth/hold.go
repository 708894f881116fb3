package auth

import (
	"encoding/json"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var errHeld = errcode.Wrap(errcode.Unavailable, "the broker waits for the operator to bring its logins up to date: try again", ErrBusy)

// A loginHold is an object.LoginHold with the newest release of the catalogue.
type loginHold struct {
	isInForce atomic.Bool

	mu            sync.Mutex // guards the fields below
	hold, release object.LoginHold
}

// Hold refuses declared users and all devices with ErrBusy until the catalogue has a release of the hold. It is called before the first Update.
func (a *Authority) Hold(hold object.LoginHold) {
	a.held.isInForce.Store(true)
	a.ReplaceHold(hold)
}

// ReplaceHold changes a hold that is in force. One that has ended does not begin again.
func (a *Authority) ReplaceHold(hold object.LoginHold) {
	a.held.set(&a.held.hold, hold)
}

// IsHeld reports whether a hold is in force.
func (a *Authority) IsHeld() bool { return a.held.isInForce.Load() }

// update follows a changed global parameter, which is nil if it was deleted.
func (h *loginHold) update(parameter *object.Object) {
	var release object.LoginHold
	if parameter != nil && parameter.IsLoginRelease() && json.Unmarshal(catalog.Stored[object.GlobalParameterSpec](parameter).Value, &release) == nil {
		h.set(&h.release, release)
	}
}

// set changes the hold or the release, and ends the hold if the two match.
func (h *loginHold) set(field *object.LoginHold, value object.LoginHold) {
	h.mu.Lock()
	defer h.mu.Unlock()
	*field = value
	if h.hold.IsEndedBy(h.release) {
		h.isInForce.Store(false)
	}
}

// checkHold returns errHeld if a hold applies to a principal.
func (a *Authority) checkHold(p Principal) error {
	if !a.IsHeld() {
		return nil
	}
	if u := a.standing(p).user; p.kind == device || u != nil && u.isDeclared {
		return errHeld
	}
	return nil
}
