package catalog

import (
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// IsAtomic reports whether a list of changes is made as a whole or not at all; see object.Change.IfRevision.
func IsAtomic(changes []object.Change) bool {
	return slices.ContainsFunc(changes, func(c object.Change) bool { return c.IfRevision != nil })
}

// planAtomically plans all changes, or gives all of them the first refusal.
func (d *Draft) planAtomically(a Arrangement) ([]object.Result, error) {
	if i := slices.IndexFunc(a.Changes, func(c object.Change) bool { return d.isOutdated(c, a.Changes) }); i >= 0 {
		return a.refuseAll(refused(a.Changes[i].Key, object.ReasonChanged, "it does not have the expected revision: read it again")), nil
	}
	a.DeleteLast()
	trial := *d // its slices only grow
	trial.changed, trial.lifetimes, trial.created = maps.Clone(d.changed), maps.Clone(d.lifetimes), maps.Clone(d.created)
	trial.queues, trial.admins = maps.Clone(d.queues), maps.Clone(d.admins)
	trial.added, trial.newPlaces = maps.Clone(d.added), maps.Clone(d.newPlaces)
	results, err := trial.planEach(a)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(results, func(r object.Result) bool { return r.Reason != "" }); i >= 0 {
		return a.refuseAll(results[i]), nil
	}
	if trial.count(object.KindUser) == 0 && d.count(object.KindUser) > 0 { // no revision could express that another user must remain
		last := a.Changes[slices.IndexFunc(a.Changes, func(c object.Change) bool { return c.Kind == object.KindUser })].Key
		return a.refuseAll(refused(last, object.ReasonProtected, "a broker without users admits guest as an administrator: create another user first")), nil
	}
	*d = trial
	return results, nil
}

func (a Arrangement) refuseAll(cause object.Result) []object.Result {
	for i, c := range a.Changes {
		a.Results[i] = refused(c.Key, cause.Reason, "%s: %s", cause.Key, cause.Message)
	}
	return a.Results
}

// isOutdated reports whether one of some changes expects another revision of its object, or would create a namesake.
func (d *Draft) isOutdated(c object.Change, all []object.Change) bool {
	if c.IfRevision == nil {
		return false
	}
	o := d.get(c.Key)
	if o == nil {
		return *c.IfRevision != 0 || c.Delete == "" && d.hasNamesake(&c.Object, all)
	}
	return d.changed[c.Key] != nil || o.Revision != *c.IfRevision
}
