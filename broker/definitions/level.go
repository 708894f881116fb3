package definitions

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// OmitLabels removes the parts without effect that a cluster cannot store while it is being upgraded: global parameters, and the tags
// and tracing of virtual hosts. A refusal of their virtual host would take all its objects along.
func (i *Imported) OmitLabels() {
	const why = "not stored until all members are upgraded"
	for n := len(i.Objects) - 1; n >= 0; n-- {
		switch o, at := i.Objects[n], i.At[n]; o.Kind {
		case object.KindGlobalParameter:
			i.Objects, i.At = slices.Delete(i.Objects, n, n+1), slices.Delete(i.At, n, n+1)
			i.Skipped = append(i.Skipped, client.Skipped{What: at, Why: "it is " + why, Advisory: true})
		case object.KindVirtualHost:
			spec, err := object.Decode[object.VirtualHostSpec](o)
			if err != nil || len(spec.Tags) == 0 && !spec.Tracing {
				continue
			}
			spec.Tags, spec.Tracing = nil, false
			if plain, err := object.New(o.Kind, "", o.Name, spec); err == nil {
				i.Objects[n] = plain
				i.Skipped = append(i.Skipped, client.Skipped{What: at, Why: "its tags and tracing are " + why, Advisory: true})
			}
		}
	}
}
