package rabbitapi

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A catalogue has the handlers of the objects that administrators declare: virtual hosts, users, permissions, policies and parameters.
type catalogue struct {
	service *management.Service

	// editing is held from reading an object to applying it. Several paths write parts of one object, and tools such as
	// Terraform call them at the same time.
	editing sync.Mutex
}

// objects has the handlers that are the same for several kinds of objects. T is the type of their specs.
type objects[T any] struct {
	catalogue *catalogue
	kind      object.Kind
	name      string // the part of the path that has an object's name
	show      func(entry[T]) fields
}

func (o objects[T]) key(r *request) object.Key {
	return object.Key{Kind: o.kind, VirtualHost: r.path["vhost"], Name: r.path[o.name]}
}

func (o objects[T]) list(r *request) error {
	return listOf(func(r *request) ([]entry[T], error) { return entries[T](o.catalogue, r, o.kind) }, o.show)(r)
}

func (o objects[T]) get(r *request) error {
	return itemOf(func(r *request) (entry[T], error) { return lookup[T](o.catalogue, r, o.key(r)) }, o.show)(r)
}

func (o objects[T]) delete(r *request) error { return o.catalogue.remove(r, o.key(r)) }

// An entry is an object of the catalogue with its decoded spec.
type entry[T any] struct {
	object.Key
	spec T
}

// entries returns the objects of a kind in the path's virtual host and of the path's user, as far as it names them.
func entries[T any](c *catalogue, r *request, kind object.Kind) ([]entry[T], error) {
	user := r.path["user"]
	if user != "" {
		if _, err := c.service.Object(r.caller, userKey(user)); err != nil {
			return nil, err
		}
	}
	l, err := c.service.Objects(r.caller, management.Query{Kind: kind, VirtualHost: r.path["vhost"]})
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
func lookup[T any](c *catalogue, r *request, k object.Key) (entry[T], error) {
	o, err := c.service.Object(r.caller, k)
	if err != nil {
		return entry[T]{}, err
	}
	spec, err := object.Decode[T](o)
	return entry[T]{k, spec}, err
}

// edit changes some fields of an object's spec, or of an empty spec if the object does not exist. The other fields stay:
// they belong to other paths, or only this broker has them. It reports whether it created the object.
func edit[T any](c *catalogue, r *request, k object.Key, change func(spec *T, exists bool) error) (created bool, err error) {
	if err := r.administrator(); err != nil { // for other users an object would seem to be missing
		return false, err
	}
	c.editing.Lock()
	defer c.editing.Unlock()
	e, err := lookup[T](c, r, k)
	if err != nil && errcode.CodeOf(err) != errcode.NotFound {
		return false, err
	}
	if err := change(&e.spec, err == nil); err != nil {
		return false, err
	}
	return c.store(r, k, e.spec)
}

// editExisting is edit for an object that has to exist.
func editExisting[T any](c *catalogue, r *request, k object.Key, change func(spec *T) error) error {
	_, err := edit(c, r, k, func(spec *T, exists bool) error {
		if !exists {
			return errNotFound
		}
		return change(spec)
	})
	return err
}

// store writes an object, and reports whether it is new.
func (c *catalogue) store(r *request, k object.Key, spec any) (created bool, err error) {
	o, err := object.New(k.Kind, k.VirtualHost, k.Name, spec)
	if err != nil {
		return false, err
	}
	results, err := c.apply(r, object.Change{Object: o})
	return err == nil && results[0].Outcome == object.Created, err
}

// remove deletes an object, and responds.
func (c *catalogue) remove(r *request, k object.Key) error {
	c.editing.Lock() // an edit under way would bring the object back
	defer c.editing.Unlock()
	results, err := c.apply(r, deletionOf(k))
	if err == nil && results[0].Outcome != object.Deleted {
		return errNotFound
	}
	return r.done(err)
}

func deletionOf(k object.Key) object.Change {
	return object.Change{Object: object.Object{Key: k}, Delete: object.DeleteAlways}
}

// apply makes changes as a person does: objects keep their owners. The error is the refusal of the first refused change.
func (c *catalogue) apply(r *request, changes ...object.Change) ([]object.Result, error) {
	for i := range changes {
		changes[i].Discard = changes[i].Kind == object.KindLink && r.URL.Query().Get("discard") == "true"
	}
	results, err := c.service.Apply(r.Context(), r.caller, management.AnyOwner, changes, hub.ApplyOptions{})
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

func policyOf(p entry[object.PolicySpec]) fields {
	return fields{
		"vhost": p.VirtualHost, "name": p.Name, "pattern": p.spec.Pattern, "apply-to": cmp.Or(p.spec.ApplyTo, object.ApplyToAll),
		"priority": p.spec.Priority, "definition": fieldsOf(p.spec.Definition),
	}
}

// policies has the handlers of policies, or of operator policies.
type policies struct{ objects[object.PolicySpec] }

func (p policies) put(r *request) error {
	var body struct {
		Pattern    *string           `json:"pattern"`
		ApplyTo    object.ApplyTo    `json:"apply-to"`
		Priority   integer           `json:"priority"`
		Definition definitions.Pairs `json:"definition"`
	}
	if err := r.decode(p.catalogue.service.MayApply(r.caller, p.key(r)), &body); err != nil {
		return err
	}
	if body.Pattern == nil || body.Definition == nil {
		return badRequest("pattern and definition are required")
	}
	spec := object.PolicySpec{
		Pattern: definitions.Expression(*body.Pattern), ApplyTo: cmp.Or(body.ApplyTo, object.ApplyToAll), Priority: int(body.Priority),
		Definition: object.Arguments(body.Definition),
	}
	if p.kind == object.KindOperatorPolicy && spec.ApplyTo == object.ApplyToAll {
		spec.ApplyTo = object.ApplyToQueues // an operator can limit nothing else
	}
	return r.stored(p.catalogue.store(r, p.key(r), spec))
}

type globalParameter = entry[object.GlobalParameterSpec]

func globalKey(name string) object.Key {
	return object.Key{Kind: object.KindGlobalParameter, Name: name}
}

// globalParameterOf decodes the value, so that columns can select from it.
func globalParameterOf(p globalParameter) fields {
	var value object.Arguments
	if json.Unmarshal(slices.Concat([]byte(`{"value":`), p.spec.Value, []byte("}")), &value) != nil { // a number beyond a float
		return fields{"name": p.Name, "value": p.spec.Value}
	}
	return fields{"name": p.Name, "value": value["value"]}
}

func (c *catalogue) putGlobalParameter(r *request) error {
	var body object.GlobalParameterSpec
	if err := r.decode(r.administrator(), &body); err != nil {
		return err
	}
	if body.Value == nil {
		return badRequest("value is required")
	}
	return r.stored(c.store(r, globalKey(r.path["name"]), body))
}

func (a *API) clusterName(r *request) error { return r.reply(fields{"name": a.service.Cluster.Name()}) }

func (c *catalogue) setClusterName(r *request) error {
	var body struct {
		Name json.RawMessage `json:"name"`
	}
	if err := r.decode(r.administrator(), &body); err != nil {
		return err
	}
	if body.Name == nil {
		return badRequest("name is required")
	}
	_, err := c.store(r, globalKey(object.ClusterName), object.GlobalParameterSpec{Value: body.Name})
	return r.done(err)
}

// clusterTags returns the global parameter that describes the cluster in the overview.
func (c *catalogue) clusterTags(r *request) any {
	p, err := lookup[object.GlobalParameterSpec](c, r, globalKey("cluster_tags"))
	if err != nil {
		return fields{}
	}
	return globalParameterOf(p)["value"]
}
