package definitions

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Keep leaves present settings that only this broker has, and a file of RabbitMQ therefore cannot include: topic rules, assigned roles,
// whether a user is disabled, its texts and client ids, rates, events, and how topics become routing keys. Virtual hosts that the file creates
// have RabbitMQ's mapping of topics, on which its bindings rely; so has the default one while unused reports that nothing is in it.
//
// A virtual host into which definitions go takes only their limits, if it is present. Links without a user get one; see LinkUsers.
func (i *Imported) Keep(present []object.Object, unused func(vhost string) bool) {
	i.keepHost(present)
	i.restrictPresent(present)
	i.assignTypes(present)
	i.keepLinks(present)
	i.insert(i.assignUsers(present))
	if !i.foreign {
		return
	}
	wanted := make(map[object.Key]int, len(i.Objects))
	for n, o := range i.Objects {
		wanted[o.Key] = n
	}
	for _, p := range present {
		n, ok := wanted[p.Key]
		if !ok {
			continue
		}
		o := &i.Objects[n]
		switch p.Kind {
		case object.KindVirtualHost:
			fresh := p.Name == object.DefaultVirtualHost && p.Name != i.into && unused(p.Name)
			keep(o, p, func(spec, was *object.VirtualHostSpec) {
				spec.Events = was.Events
				spec.ProtectedFromDeletion = spec.ProtectedFromDeletion || was.ProtectedFromDeletion
				if was.TopicMapping != "" || !fresh {
					spec.TopicMapping = was.TopicMapping
				}
			})
		case object.KindUser:
			keep(o, p, func(spec, was *object.UserSpec) {
				spec.ClientIDs = was.ClientIDs
				spec.Disabled = spec.Disabled || was.Disabled
				spec.DisplayName, spec.Description = cmp.Or(spec.DisplayName, was.DisplayName), cmp.Or(spec.Description, was.Description)
				spec.Limits.Client, spec.Limits.User, spec.Limits.OnExcess = was.Limits.Client, was.Limits.User, was.Limits.OnExcess
			})
		case object.KindPermission:
			keep(o, p, func(spec, was *object.PermissionSpec) {
				spec.Topics = was.Topics
				if spec.Roles == nil { // a file without a product may still have this broker's fields
					spec.Roles = was.Roles
				}
				spec.TopicPermissions = withTopicPermissions(was.TopicPermissions, spec.TopicPermissions...) // RabbitMQ's import removes none
			})
		}
	}
}

// keep changes the spec of an object by that of the present one.
func keep[T any](o *object.Object, present object.Object, take func(spec, was *T)) {
	spec, err := object.Decode[T](*o)
	if err != nil {
		return // it is refused with the reason when it is applied
	}
	was, err := object.Decode[T](present)
	if err != nil {
		panic("catalogue contains an invalid object: " + err.Error())
	}
	take(&spec, &was)
	if o.Spec, err = json.Marshal(spec); err != nil {
		panic(fmt.Sprintf("spec %#v is not plain data: %v", spec, err))
	}
}

// keepHost leaves the virtual host into which definitions go, except for the limits that they have.
func (i *Imported) keepHost(present []object.Object) {
	host := object.Key{Kind: object.KindVirtualHost, Name: i.into}
	n := slices.IndexFunc(i.Objects, func(o object.Object) bool { return o.Key == host })
	if i.into == "" || n < 0 {
		return
	}
	at := slices.IndexFunc(present, func(o object.Object) bool { return o.Key == host })
	if at < 0 {
		i.Translated = append(i.Translated, client.Skipped{What: fmt.Sprintf("virtual host %q", i.into), Why: "it does not exist yet and is created"})
		return
	}
	limited := false
	keep(&i.Objects[n], present[at], func(spec, was *object.VirtualHostSpec) {
		if describesOtherwise(spec, was) {
			i.Skipped = append(i.Skipped, client.Skipped{What: "metadata", Why: fmt.Sprintf("virtual host %q already exists, and keeps its own", i.into), Advisory: true})
		}
		limited = len(HostLimits(*spec)) > 0
		was.MaxConnections, was.NoConnections, was.MaxQueues, was.NoQueues = spec.MaxConnections, spec.NoConnections, spec.MaxQueues, spec.NoQueues
		*spec = *was
	})
	if !limited {
		i.Objects, i.At = slices.Delete(i.Objects, n, n+1), slices.Delete(i.At, n, n+1)
	}
}

// describesOtherwise reports whether a file sets something beside limits that the present virtual host does not have.
func describesOtherwise(spec, was *object.VirtualHostSpec) bool {
	lacks := func(tag string) bool { return !slices.Contains(was.Tags, tag) }
	return spec.Description != "" && spec.Description != was.Description || spec.DefaultQueueType != "" && spec.DefaultQueueType != was.DefaultQueueType ||
		spec.ProtectedFromDeletion && !was.ProtectedFromDeletion || spec.Tracing && !was.Tracing || slices.ContainsFunc(spec.Tags, lacks) ||
		len(spec.Events) > 0 && !slices.Equal(spec.Events, was.Events)
}

// assignTypes gives the queues without a type in the file the present queue's type, or else the default type that their
// virtual host has after the import.
func (i *Imported) assignTypes(present []object.Object) {
	defaults := defaultTypes(slices.Concat(present, i.Objects))
	existing := make(map[object.Key]object.Object)
	for _, p := range present {
		if i.untyped[p.Key] {
			existing[p.Key] = p
		}
	}
	for n, o := range i.Objects {
		if !i.untyped[o.Key] {
			continue
		}
		before, exists := existing[o.Key]
		if !exists {
			before = o
		}
		keep(&i.Objects[n], before, func(spec, was *object.QueueSpec) {
			kind := defaults[o.VirtualHost]
			if exists {
				kind, _, _ = was.Arguments.Text(object.QueueType)
			}
			delete(spec.Arguments, object.QueueType) // Import has assigned one by the file alone
			spec.Arguments = catalog.WithDefaultType(*spec, kind)
		})
	}
}

// defaultTypes returns the default queue types of the virtual hosts among objects; the last one of a name counts.
func defaultTypes(objects []object.Object) map[string]string {
	types := make(map[string]string)
	for _, o := range objects {
		if o.Kind != object.KindVirtualHost {
			continue
		}
		if spec, err := object.Decode[object.VirtualHostSpec](o); err == nil {
			types[o.Name] = spec.DefaultQueueType
		}
	}
	return types
}

// A restriction is a topic permission or a limit in a file that lacks the permission or the virtual host which it
// restricts. RabbitMQ stores these separately; here they are fields of the object.
type restriction struct {
	at    string // the place in the file
	key   object.Key
	apply func(*object.Object)
}

// restrict adds a restriction that changes a spec.
func restrict[T any](i *importer, at string, key object.Key, change func(*T)) {
	apply := func(o *object.Object) { keep(o, *o, func(spec, _ *T) { change(spec) }) }
	i.out.restrictions = append(i.out.restrictions, restriction{at, key, apply})
}

// restrictPresent adds the present objects that the file restricts, with the restrictions.
func (i *Imported) restrictPresent(present []object.Object) {
	byKey := make(map[object.Key][]restriction)
	for _, r := range i.restrictions {
		byKey[r.key] = append(byKey[r.key], r)
	}
	applied, found := make(map[string]bool), make(map[object.Key]int)
	for n, o := range i.Objects {
		if byKey[o.Key] != nil {
			found[o.Key] = n
		}
	}
	for _, p := range present {
		all := byKey[p.Key]
		if len(all) == 0 {
			continue
		}
		o := object.Object{Key: p.Key, Spec: p.Spec}
		for _, r := range all {
			r.apply(&o)
			applied[r.at] = true
		}
		if n, ok := found[o.Key]; ok { // topic permissions that would have been stored alone
			i.Objects[n] = o
		} else {
			i.Objects, i.At = append(i.Objects, o), append(i.At, all[0].at)
		}
	}
	i.Skipped = slices.DeleteFunc(i.Skipped, func(s client.Skipped) bool { return applied[s.What] })
	i.restrictions = nil
}

// withTopicPermissions adds topic permissions to a list, each in place of the one for its exchange.
func withTopicPermissions(list []object.TopicPermission, more ...object.TopicPermission) []object.TopicPermission {
	for _, t := range more {
		if n := slices.IndexFunc(list, func(o object.TopicPermission) bool { return o.Exchange == t.Exchange }); n >= 0 {
			list[n] = t
		} else {
			list = append(list, t)
		}
	}
	return list
}

// Stated returns the objects as the file states them, and its restrictions of other objects. It must precede Keep.
func (i *Imported) Stated() []object.Object {
	stated := slices.Clone(i.Objects)
	for _, r := range i.restrictions {
		o := object.Object{Key: r.key, Spec: json.RawMessage("{}")}
		r.apply(&o)
		stated = append(stated, o)
	}
	return stated
}

// Select replaces each object by the result of a function, or leaves it out.
func (i *Imported) Select(choose func(object.Object) (_ object.Object, isWanted bool)) {
	objects, places := i.Objects, i.At
	i.Objects, i.At = nil, nil
	for n, o := range objects {
		if chosen, isWanted := choose(o); isWanted {
			i.Objects, i.At = append(i.Objects, chosen), append(i.At, places[n])
		}
	}
}
