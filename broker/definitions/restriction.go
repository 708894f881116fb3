package definitions

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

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
