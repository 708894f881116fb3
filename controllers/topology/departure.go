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
	if e.unapproved {
		return v1.DeletionRetain
	}
	return e.object.Deletion()
}

// noteDepartures records the policies of the objects that a reconcile releases, for the resources that they leave in the broker.
func (x *index) noteDepartures(s *scope) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, e := range s.entries {
		if e.deleting && e.released && !e.planned {
			s.brokerState.departed[e.record.id] = e.lastPolicy()
		}
	}
}

// forgetDeparted drops the policies of deleted objects that have left nothing. The broker's leftovers must all be known.
func (x *index) forgetDeparted(m *brokerState) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(m.departed) == 0 || len(m.unexamined) > 0 {
		return
	}
	left := map[id]bool{}
	for _, l := range m.leftovers {
		left[l.id] = true
	}
	maps.DeleteFunc(m.departed, func(i id, _ v1.DeletionPolicy) bool {
		r := x.records.get(i)
		return !left[i] && (r == nil || !r.deleting)
	})
}

// unmarkRetained removes the marks from the resources that deleted objects retain, before those objects are released.
func (r *Reconciler) unmarkRetained(ctx context.Context, s *scope) error {
	keys, objects := map[object.Sum]uint8{}, map[string]bool{}
	for _, e := range s.entries {
		if e.deleting && !e.planned && e.lastPolicy() == v1.DeletionRetain && e.record.key != (object.Sum{}) {
			keys[e.record.key], objects[e.ref()] = e.record.kind, true
		}
	}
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
