package definitions

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Keep leaves present settings that only this broker has, and a file of RabbitMQ therefore cannot include: topic rules,
// client ids, rates, events, and how topics become routing keys. Virtual hosts that the file creates have RabbitMQ's
// mapping of topics, on which its bindings rely; so has the default one while unused reports that nothing is in it.
//
// A virtual host into which definitions go takes only their limits, if it is present.
func (i *Imported) Keep(present []object.Object, unused func(vhost string) bool) {
	i.keepHost(present)
	i.restrictPresent(present)
	i.assignTypes(present)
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
				spec.Limits.Client, spec.Limits.User, spec.Limits.OnExcess = was.Limits.Client, was.Limits.User, was.Limits.OnExcess
			})
		case object.KindPermission:
			keep(o, p, func(spec, was *object.PermissionSpec) {
				spec.Topics = was.Topics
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
		limited = len(limitsOf(*spec)) > 0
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
