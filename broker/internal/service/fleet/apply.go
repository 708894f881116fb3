package fleet

import (
	"context"
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A request is a list of changes of which some concern fleets.
type request struct {
	*Service
	owner  string
	dryRun bool
	steps  []step
	byKey  map[object.Key]*step
	fleets map[string]*Fleet // by virtual host; nil for one that does not exist
	behind error             // why this node's replicas could not catch up
	// takers has the names of the devices that take credentials, by virtual host and ID.
	takers map[[2]string]string
}

// A step is a change with what its checks have found.
type step struct {
	object.Change
	fleet   *Fleet         // nil if its virtual host does not exist
	present *object.Object // nil for none

	isChecked   bool
	refusal     *object.Result // nil for none
	adopts      bool           // an entry of the registry
	differences []object.Difference
	data        object.Data // of a device that is deleted
}

// Apply implements hub.Fleets.
func (s *Service) Apply(ctx context.Context, owner string, changes []object.Change, dryRun bool, next func([]object.Change) ([]object.Result, error)) ([]object.Result, error) {
	r := &request{
		Service: s, owner: owner, dryRun: dryRun, steps: make([]step, len(changes)),
		byKey: make(map[object.Key]*step), fleets: make(map[string]*Fleet), takers: make(map[[2]string]string),
	}
	for i, c := range changes {
		r.add(ctx, &r.steps[i], c)
	}
	var passed []object.Change
	for i := range r.steps {
		if st := &r.steps[i]; r.passes(ctx, st) && r.uncover(ctx, st) {
			passed = append(passed, st.Change)
		}
	}
	var made []object.Result
	if len(passed) > 0 {
		var err error
		if made, err = next(passed); err != nil {
			return nil, err
		}
	}
	results := make([]object.Result, len(changes))
	for i := range r.steps {
		if st := &r.steps[i]; st.refusal != nil {
			results[i] = *st.refusal
		} else {
			results[i], made = r.complete(ctx, st, made[0]), made[1:]
		}
	}
	return results, nil
}

func (r *request) add(ctx context.Context, st *step, c object.Change) {
	st.Change = c
	if !c.Kind.IsOfFleet() {
		st.isChecked = true
		return
	}
	if r.byKey[c.Key] != nil {
		st.isChecked = true
		st.refuse(registry.Invalid("%s is named twice in one request: name it once", c.Key))
		return
	}
	r.byKey[c.Key] = st
	if o, exists := r.hub.Catalog().Get(c.Key); exists {
		st.present = &o
	}
	f, known := r.fleets[c.VirtualHost]
	if !known {
		f, _ = r.In(c.VirtualHost) // the request may create it
		if f != nil && r.behind == nil {
			r.behind = f.Host.Documents().CatchUp(ctx)
		}
		r.fleets[c.VirtualHost] = f
	}
	st.fleet = f
}

// passes checks a step, unless that has begun, and reports whether it is not refused.
func (r *request) passes(ctx context.Context, st *step) bool {
	if st.isChecked {
		return st.refusal == nil
	}
	st.isChecked = true
	err := catalog.CheckForm(st.Change)
	switch {
	case err != nil:
		err = registry.Invalid("%v", err)
	case r.behind != nil:
		err = r.behind
	case st.Delete != "":
		err = r.checkDeletion(ctx, st)
	default:
		err = r.checkWanted(ctx, st)
	}
	if err != nil {
		st.refuse(err)
	}
	return st.refusal == nil
}

func (st *step) refuse(err error) {
	reason := object.ReasonUnavailable
	switch code := errcode.CodeOf(err); {
	case errors.Is(err, registry.ErrInUse):
		reason = object.ReasonInUse
	case code == errcode.Invalid:
		reason = object.ReasonInvalid
	case code == errcode.NotFound:
		reason = object.ReasonMissing
	}
	st.refusal = &object.Result{Key: st.Key, Outcome: object.Refused, Reason: reason, Message: err.Error()}
}

// checkDeletion leaves the deletions of objects that are absent or belong to others to the catalogue.
func (r *request) checkDeletion(ctx context.Context, st *step) (err error) {
	o := st.present
	switch {
	case o == nil || st.fleet == nil || st.Delete.Check(st.Kind) != nil:
	case r.owner != catalog.Anyone && (o.Owner != r.owner || st.Ref != "" && st.Ref != o.Ref):
	case st.Kind == object.KindDevice:
		st.data, err = st.fleet.dataOf(ctx, st.Name)
	case st.Delete == object.DeleteIfUnused:
		err = st.fleet.Registry.CheckUnused(ctx, st.Key)
	}
	return err
}

// keepsDevice reports whether a deletion leaves a device in the registry. It removes no data in any case, so a write at the same moment is safe.
func (st *step) keepsDevice() bool {
	return st.Delete == object.DeleteIfEmpty && st.data != object.Data{}
}

// uncover prepares the registry for a step, and reports whether the step is still not refused.
func (r *request) uncover(ctx context.Context, st *step) bool {
	if r.dryRun || st.present == nil || st.fleet == nil {
		return true
	}
	if err := st.fleet.Registry.Uncover(ctx, st.present, st.keepsDevice()); err != nil {
		st.refuse(err)
	}
	return st.refusal == nil
}

// complete adds to the catalogue's result what concerns the registry, and removes the data of a device that is deleted without a condition.
func (r *request) complete(ctx context.Context, st *step, result object.Result) object.Result {
	switch {
	case result.Outcome == object.Created && st.adopts:
		result.Outcome, result.Adopted, result.Differences = object.Updated, true, nil
		if r.dryRun {
			result.Differences = st.differences
		}
	case result.Outcome != object.Deleted || st.Kind != object.KindDevice || st.fleet == nil:
	case st.keepsDevice():
		result.Warning = fmt.Sprintf("device %q stays in the registry without a credential, since it has %s", st.Name, st.data)
	case st.Delete == object.DeleteAlways:
		result.Data = st.data
		if r.dryRun {
			break
		}
		if err := st.fleet.clear(context.WithoutCancel(ctx), st.Name); err != nil {
			result.Warning = fmt.Sprintf("some documents or executions of device %q remain: %v", st.Name, err)
		}
	}
	return result
}
