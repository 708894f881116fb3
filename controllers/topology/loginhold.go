package topology

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"time"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// loginRelease is what a broker's reconcile knows about the end of an object.LoginHold.
type loginRelease struct {
	// stored is the digest of the operator's global parameters, of which the release is the only one. It is empty for a broker without that kind.
	stored string
	// turn is the last turn of the records that precede the release; zero while none is due.
	turn uint64
	// due is the time at which the release became due; zero while no release is due, or while the broker does not answer.
	due time.Time
	// failed are the records whose change the broker lacks because of a failure.
	failed map[*record]bool
	// retry is when a failed release is sent again; zero for never.
	retry time.Time
}

// lastLoginKind is the last of the kinds that decide about logins.
var lastLoginKind = kindIndex(object.KindBan)

// releaseLogins lets a broker admit declared users and devices, once it has got every change that was known when it answered again.
// Data that had no such logins needs no wait, and a change that keeps failing delays the other logins for Options.ReleaseAfter at most.
func (r *Reconciler) releaseLogins(ctx context.Context, s *scope) error {
	m := s.brokerState
	if s.broker.UID == "" || m.release.stored == "" { // a connection Secret has no MessageBroker
		return nil
	}
	value, err := json.Marshal(object.LoginHold{Broker: string(s.broker.UID), Generation: s.broker.Generation, Incarnation: s.incarnation})
	if err != nil {
		return err
	}
	release, err := object.New(object.KindGlobalParameter, "", object.LoginRelease, object.GlobalParameterSpec{Value: value})
	if err != nil {
		return err
	}
	digest, err := object.Digest([]object.Object{release})
	if err != nil || digest == m.release.stored {
		return err
	}
	if s.hadLogins {
		m.release.due = cmp.Or(m.release.due, time.Now())
		isEarly, hasFailed := r.index.hasEarlierLogins(m), r.index.hasFailedLogins(s)
		if isEarly || hasFailed && time.Since(m.release.due) < r.options.ReleaseAfter {
			return nil
		}
	}
	response, err := s.call(ctx, s.admin.Apply, []object.Change{{Object: release, Adopt: object.AdoptAny}})
	if err != nil {
		return err
	}
	if result := response.Results[0]; result.Outcome == object.Refused {
		return errors.New(result.Message)
	}
	m.release = loginRelease{stored: digest}
	return nil
}

// hasLogins reports whether a broker has users or devices of the operator.
func (x *index) hasLogins(m *brokerState) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return m.total[userKind].count+m.total[deviceKind].count > 0
}

// hasEarlierLogins reports whether records that decide about logins are still dirty since the release became due. Later changes do not
// delay the release.
func (x *index) hasEarlierLogins(m *brokerState) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if m.release.turn == 0 {
		m.release.turn = m.turns
	}
	for _, dirty := range m.dirty[:lastLoginKind+1] {
		for _, turn := range dirty {
			if turn <= m.release.turn {
				return true
			}
		}
	}
	return false
}

// hasFailedLogins reports whether a broker may have an outdated login because the change of an object or of a leftover has failed.
func (x *index) hasFailedLogins(s *scope) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	m := s.brokerState
	if m.release.failed == nil {
		m.release.failed = map[*record]bool{}
	}
	for _, e := range s.entries {
		if int(e.record.kind) > lastLoginKind || m.lacks[e.kind.name] {
			continue
		}
		restricts := m.have(e.record) != (object.Sum{}) || e.kind.name == object.KindBan // other new objects only grant
		m.release.failed[e.record] = restricts && (e.failed != nil || e.state.Reason == condition.BrokerUnavailable)
	}
	maps.DeleteFunc(m.release.failed, func(r *record, hasFailed bool) bool { return !hasFailed || x.records.get(r.id) != r })
	for _, l := range m.leftovers {
		if !l.retry.IsZero() && len(l.disabling()) > 0 {
			return true
		}
	}
	return len(m.release.failed) > 0
}
