package topology

import (
	"context"
	"fmt"
	"maps"
	"slices"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// lastPolicy returns the policy that applies to the resources of a deleted object.
func (e *entry) lastPolicy() v1.DeletionPolicy {
	if e.retains {
		return v1.DeletionRetain
	}
	return e.object.Deletion()
}

// A departure is the deletion of an object whose resource may still be in the broker.
type departure struct {
	object id
	policy v1.DeletionPolicy
	// wasHolder is false for an object that has only claimed the resource. It decides about no resource of another object.
	wasHolder bool
}

// wasHolder reports whether the broker has had an entry's resource for it, or for an object with which it shares that.
func (e *entry) wasHolder() bool {
	return e.object.Common().Applied != nil || e.shared() && !e.isNewUser() && e.kind.name != object.KindDevice
}

// A departureKey is what a departure applies to: one resource if that holds data, and else all resources of an object.
type departureKey struct {
	object   id
	resource object.Sum
}

func departureKeyOf(i id, resource object.Sum) departureKey {
	if kinds[i.kind].holdsData() {
		return departureKey{resource: resource}
	}
	return departureKey{object: i}
}

// policyOf returns the policy of the deleted object that has left a resource; departed is false if no such deletion was seen. Of
// several objects that have shared a resource, the last may retain it.
func (m *brokerState) policyOf(l *leftover, key object.Sum) (policy v1.DeletionPolicy, departed bool) {
	d, ok := m.departed[departureKeyOf(l.id, key)]
	return d.policy, ok && (d.object == l.id || d.wasHolder && d.policy == v1.DeletionRetain)
}

// noteDepartures records the policies of the objects that a reconcile releases, for the resources that they leave in the broker. The
// data of a deleted broker are kept, so only retentions count there.
func (x *index) noteDepartures(s *scope) {
	x.mu.Lock()
	defer x.mu.Unlock()
	m := s.brokerState
	for _, e := range s.entries {
		if !e.deleting || !e.released || e.planned || e.left != nil || !e.holds() || e.forbidden && e.object.Common().Applied == nil {
			continue
		}
		key := departureKeyOf(e.record.id, e.record.key)
		switch {
		case e.kind.holdsData() && e.isRemoved:
			delete(m.departed, key) // the deletion is complete, and does not apply to what a backup brings back
		case !m.departed[key].wasHolder || e.wasHolder():
			m.departed[key] = departure{e.record.id, e.lastPolicy(), e.wasHolder()}
		}
	}
	if s.broker == nil {
		maps.DeleteFunc(m.departed, func(_ departureKey, d departure) bool { return d.policy != v1.DeletionRetain })
	}
}

// forgetDeparted drops the policies of deleted objects that have left nothing. The broker's leftovers must all be known.
func (x *index) forgetDeparted(m *brokerState) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(m.departed) == 0 || len(m.unexamined) > 0 {
		return
	}
	left := map[departureKey]bool{}
	for key, l := range m.leftovers {
		left[departureKeyOf(l.id, key)] = true
	}
	maps.DeleteFunc(m.departed, func(of departureKey, d departure) bool {
		r := x.records.get(d.object)
		return !left[of] && (r == nil || !r.deleting)
	})
}

// unmarkRetained removes the marks from the resources that deleted objects retain, before those objects are released.
func (r *Reconciler) unmarkRetained(ctx context.Context, s *scope) error {
	keys, objects := map[object.Sum]uint8{}, map[string]bool{}
	r.index.mu.Lock()
	for _, e := range s.entries {
		if e.deleting && !e.planned && e.lastPolicy() == v1.DeletionRetain && e.record.key != (object.Sum{}) {
			keys[e.record.key], objects[e.ref()] = e.record.kind, true
		}
	}
	r.index.mu.Unlock()
	return r.unmarkIf(ctx, s, keys, func(m mark) bool { return objects[m.object] })
}

// unmark removes the marks from resources.
func (r *Reconciler) unmark(ctx context.Context, s *scope, keys map[object.Sum]uint8) error {
	return r.unmarkIf(ctx, s, keys, func(mark) bool { return true })
}

// unmarkIf sends the resources back as the broker has them, so that a drift which their objects have tolerated stays.
func (r *Reconciler) unmarkIf(ctx context.Context, s *scope, keys map[object.Sum]uint8, chosen func(mark) bool) error {
	var changes []object.Change
	err := s.list(ctx, keys, func(_ object.Sum, o *object.Object) {
		if o == nil {
			return
		}
		if m, marked := parseMark(o.Ref); marked && chosen(m) {
			changes = append(changes, object.Change{Object: object.Object{Key: o.Key, Ref: m.object, Spec: o.Spec}})
		}
	})
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(changes, batchSize) {
		response, err := s.call(ctx, s.admin.Apply, batch)
		if err != nil {
			return err
		}
		for i, c := range batch {
			if err := r.index.unmarked(s.brokerState, c.Object, response.Results[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// unmarked handles the result of the removal of a mark.
func (x *index) unmarked(m *brokerState, o object.Object, result object.Result) error {
	if result.Reason == object.ReasonUnavailable {
		return fmt.Errorf("cannot record that %s is retained: %s", o.Key, result.Message)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	key := o.Key.Sum()
	if sum, err := o.Sum(); err == nil && result.Outcome == object.Updated {
		m.learn(kindIndex(o.Kind), key, sum, result.Revision)
	}
	delete(m.leftovers, key)
	return nil
}
