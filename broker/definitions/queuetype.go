package definitions

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// assignTypes gives the queues without a type in the file that of the present queue, or else the default type that their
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
