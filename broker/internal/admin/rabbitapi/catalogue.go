package rabbitapi

import (
	"net/http"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An entry is an object of the catalogue with its decoded spec.
type entry[T any] struct {
	object.Key
	spec T
}

// entries returns the objects of a kind in the path's virtual host and of the path's user, as far as it names them.
func entries[T any](a *API, r *request, kind object.Kind) ([]entry[T], error) {
	user := r.path["user"]
	if user != "" {
		if _, err := a.service.Object(r.caller, userKey(user)); err != nil {
			return nil, err
		}
	}
	l, err := a.service.Objects(r.caller, management.Query{Kind: kind, VirtualHost: r.path["vhost"]})
	if err != nil {
		return nil, err
	}
	var all []entry[T]
	for o := range l.Items {
		if user != "" && o.Name != user {
			continue
		}
		if err := r.caller.Reserve(itemBytes+int64(len(o.Spec)), "a list"); err != nil {
			return nil, err
		}
		spec, err := object.Decode[T](o)
		if err != nil {
			return nil, err
		}
		all = append(all, entry[T]{o.Key, spec})
	}
	return all, nil
}

// lookup returns one object.
func lookup[T any](a *API, r *request, k object.Key) (entry[T], error) {
	o, err := a.service.Object(r.caller, k)
	if err != nil {
		return entry[T]{}, err
	}
	spec, err := object.Decode[T](o)
	return entry[T]{k, spec}, err
}

// edit changes some fields of an object's spec, or of an empty spec if the object does not exist. The other fields stay:
// they belong to other paths, or only this broker has them. It reports whether it created the object.
func edit[T any](a *API, r *request, k object.Key, change func(spec *T, exists bool) error) (created bool, err error) {
	if err := r.caller.Require(management.Administrator); err != nil { // for other users an object would seem to be missing
		return false, err
	}
	a.editing.Lock()
	defer a.editing.Unlock()
	e, err := lookup[T](a, r, k)
	if err != nil && errcode.CodeOf(err) != errcode.NotFound {
		return false, err
	}
	if err := change(&e.spec, err == nil); err != nil {
		return false, err
	}
	return a.store(r, k, e.spec)
}

// editExisting is edit for an object that has to exist.
func editExisting[T any](a *API, r *request, k object.Key, change func(spec *T) error) error {
	_, err := edit(a, r, k, func(spec *T, exists bool) error {
		if !exists {
			return errNotFound
		}
		return change(spec)
	})
	return err
}

// store writes an object, and reports whether it is new.
func (a *API) store(r *request, k object.Key, spec any) (created bool, err error) {
	o, err := object.New(k.Kind, k.VirtualHost, k.Name, spec)
	if err != nil {
		return false, err
	}
	results, err := a.apply(r, object.Change{Object: o})
	return err == nil && results[0].Outcome == object.Created, err
}

// remove deletes an object, and responds.
func (a *API) remove(r *request, k object.Key) error {
	a.editing.Lock() // an edit under way would bring the object back
	defer a.editing.Unlock()
	results, err := a.apply(r, deletionOf(k))
	if err == nil && results[0].Outcome != object.Deleted {
		return errNotFound
	}
	return r.done(err)
}

func deletionOf(k object.Key) object.Change {
	return object.Change{Object: object.Object{Key: k}, Delete: object.DeleteAlways}
}

// apply makes changes as a person does: objects keep their owners. The error is that of the first refused change.
func (a *API) apply(r *request, changes ...object.Change) ([]object.Result, error) {
	results, err := a.service.Apply(r.Context(), r.caller, management.AnyOwner, changes, hub.ApplyOptions{})
	if err != nil {
		return nil, err
	}
	for _, result := range results {
		if result.Reason == object.ReasonMissing && result.Kind == object.KindPermission {
			return nil, refusal("vhost_or_user_not_found", "%s", result.Message)
		}
		if result.Outcome == object.Refused || result.Outcome == object.Conflict {
			return nil, &failure{code: statusOfRefusal(result), reason: result.Message}
		}
	}
	return results, nil
}

func statusOfRefusal(r object.Result) int {
	switch {
	case r.Reason == object.ReasonUnavailable:
		return http.StatusServiceUnavailable
	case r.Reason == object.ReasonProtected && r.Kind == object.KindVirtualHost:
		return http.StatusPreconditionFailed
	case r.Reason == object.ReasonMissing:
		return http.StatusNotFound
	}
	return http.StatusBadRequest
}
