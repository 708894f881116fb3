package catalog

import "github.com/turnstone-mq/turnstone/broker/object"

// lockout returns what a change of a user would take from the broker: its last administrator, or the last one who can log in with a
// password. It is empty if neither is lost. Wanted is nil for a deletion. The leader plans one request at a time, so two requests cannot
// each rely on the administrator that the other one removes.
func (d *Draft) lockout(before, wanted *object.Object) string {
	if !administrates(before) {
		return ""
	}
	stays := wanted != nil && administrates(wanted)
	if !stays && len(d.admins) == 1 {
		return "the last administrator"
	}
	if !hasPassword(before) || stays && hasPassword(wanted) {
		return ""
	}
	for name := range d.admins {
		if name != before.Name && hasPassword(d.get(object.Key{Kind: object.KindUser, Name: name})) {
			return ""
		}
	}
	return "the last administrator with a password"
}

// refuseLockout returns the refusal of a change that would cause a lockout.
func (d *Draft) refuseLockout(before, wanted *object.Object) (_ object.Result, refuses bool) {
	last, rule := d.lockout(before, wanted), ""
	switch {
	case last == "":
		return object.Result{}, false
	case wanted == nil:
	case Stored[object.UserSpec](wanted).Disabled:
		rule = " and cannot be disabled"
	case !administrates(wanted):
		rule = ` and must keep the tag "` + TagAdministrator + `"`
	default:
		rule = " and must keep it"
	}
	return refused(before.Key, object.ReasonProtected, "user %q is %s%s: create another one first", before.Name, last, rule), true
}

func hasPassword(user *object.Object) bool { return Stored[object.UserSpec](user).PasswordHash != "" }
