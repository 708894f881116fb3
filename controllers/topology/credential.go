package topology

import (
	"context"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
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
	switch m, isMarked := parseMark(o.Ref); {
	case e.isNewUser():
		e.revokes = isMarked && m.deletion != v1.DeletionRetain
	case applied != nil:
		e.revokes = applied.Incarnation != s.incarnation || int64(o.Revision) < applied.Revision
		e.resend = e.revokes || int64(o.Revision) != applied.Revision
	default:
		e.resend = true
	}
	e.revokesKeys = e.revokes && !s.brokerState.lacks[object.KindRule] // a version without rules has no keys either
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
