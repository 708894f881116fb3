package topology

import (
	"context"
	"encoding/json"
	"slices"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// Digests include neither passwords, keys and tokens, nor the secrets of links and rules. The revision of a resource shows instead whether
// the broker still has those that it got last.

// examineCredentials looks at the resources whose secrets may have changed unseen, and at the users that new Users are to take over.
func (s *scope) examineCredentials(ctx context.Context, x *index) error {
	keys, entries := map[object.Sum]uint8{}, map[object.Sum]*entry{}
	for _, e := range s.entries {
		if e.decided || e.deleting || e.failed != nil || !hasSecrets(int(e.record.kind)) {
			continue
		}
		if have := x.has(s.brokerState, e); have != (object.Sum{}) && (x.isSuspect(e.record) || e.isNewUser()) {
			key := e.wanted.Key.Sum()
			keys[key], entries[key] = e.record.kind, e
		}
	}
	return s.list(ctx, keys, func(key object.Sum, o *object.Object) {
		if o != nil {
			s.examineCredential(entries[key], o)
		}
	})
}

func (s *scope) examineCredential(e *entry, o *object.Object) {
	applied := e.object.Common().Applied
	m, isMarked := parseMark(o.Ref)
	switch {
	case e.isNewUser():
		e.isOutdated = isMarked && m.deletion != v1.DeletionRetain
	case applied != nil:
		e.isOutdated = s.isOutdated(o, applied)
		e.resend = e.isOutdated || int64(o.Revision) != applied.Revision
	default:
		e.resend = true
	}
	e.revokes = e.isOutdated || isDisabled(*o)
	// Keys that were set in the broker stay with their object. A version without rules has no keys.
	hasFormerKeys := m.hasKey || e.accessKey.current != "" || ObjectOf(o.Ref) != e.ref()
	e.revokesKeys = e.isOutdated && hasFormerKeys && !s.brokerState.lacks[object.KindRule]
}

// isOutdated reports whether a resource has come back with a backup, and so may have a credential that has ended since.
func (s *scope) isOutdated(o *object.Object, applied *v1.Applied) bool {
	return applied.Incarnation != s.incarnation || int64(o.Revision) < applied.Revision
}

// awaitsCredential are the reasons for which the credential of a translated object may be unknown.
var awaitsCredential = []string{condition.SecretNotFound, condition.SecretNotShared, condition.ServiceBusMissing, condition.Invalid}

// applyWithoutCredentials sends the specs of users and devices that wait for their credentials, so that they can be disabled and lose
// tags meanwhile. It disables those with an outdated credential, and enables none.
func (s *scope) applyWithoutCredentials(ctx context.Context, x *index) error {
	keys, entries := map[object.Sum]uint8{}, map[object.Sum]*entry{}
	for _, e := range s.entries {
		if !slices.Contains(awaitsCredential, e.state.Reason) || e.sum == (object.Sum{}) || !logsIn(e.kind.name) || e.deleting || e.planned || e.object.Common().Applied == nil {
			continue
		}
		if have := x.has(s.brokerState, e); have != (object.Sum{}) && (have != e.sum || x.isSuspect(e.record)) {
			key := e.wanted.Key.Sum()
			keys[key], entries[key] = e.record.kind, e
		}
	}
	var changes []object.Change
	err := s.list(ctx, keys, func(key object.Sum, o *object.Object) {
		e := entries[key]
		if o == nil || ObjectOf(o.Ref) != e.ref() {
			return
		}
		wanted := e.wanted
		if isDisabled(*o) || s.isOutdated(o, e.object.Common().Applied) {
			wanted = disabled(wanted)
		}
		if differences, err := object.Differences(*o, wanted); err == nil && len(differences) > 0 {
			changes = append(changes, object.Change{Object: wanted})
		}
	})
	if err == nil {
		_, err = s.call(ctx, s.admin.Apply, changes) // their statuses say what they wait for
	}
	return err
}

// logsIn reports whether the resources of a kind have credentials, and the field disabled.
func logsIn(k object.Kind) bool { return k == object.KindUser || k == object.KindDevice }

func isDisabled(o object.Object) bool {
	var spec struct{ Disabled bool }
	return json.Unmarshal(o.Spec, &spec) == nil && spec.Disabled
}

// disabled returns a user or a device with the field disabled, and with any fields of a newer broker.
func disabled(o object.Object) object.Object {
	spec := map[string]json.RawMessage{}
	if json.Unmarshal(o.Spec, &spec) == nil {
		spec["disabled"] = json.RawMessage("true")
		o.Spec, _ = json.Marshal(spec) // its values were read as JSON
	}
	return o
}

// endsOverlap reports whether an edit may have taken the overlap from a User's previous password.
func endsOverlap(u *v1.User) bool {
	applied, overlap := u.Status.Applied, u.Spec.RotationOverlap
	return applied != nil && applied.Generation != u.Generation && overlap != nil && overlap.Duration == 0
}

func (x *index) isSuspect(r *record) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return r.resend
}

// isNewUser reports whether an entry is a User whose password no broker has had yet.
func (e *entry) isNewUser() bool {
	u, ok := e.object.(*v1.User)
	return ok && u.Status.PasswordVersion == ""
}
