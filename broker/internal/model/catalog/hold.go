package catalog

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// IsHeld reports whether an object is a link or a rule that must not run; see object.LinkSpec.Held.
func IsHeld(o *object.Object) bool {
	switch o.Kind {
	case object.KindLink:
		return Stored[object.LinkSpec](o).Held
	case object.KindRule:
		return Stored[object.RuleSpec](o).Held
	default:
		return false
	}
}

// withHold returns a link or a rule that is held or not, and any other object as it is.
func withHold(o object.Object, held bool) object.Object {
	switch o.Kind {
	case object.KindLink:
		s := Stored[object.LinkSpec](&o)
		s.Held = held
		o.Spec = encode(s)
	case object.KindRule:
		s := Stored[object.RuleSpec](&o)
		s.Held = held
		o.Spec = encode(s)
	default:
	}
	return o
}

// HoldLinks plans to hold some of the links and rules. The draft has no changes when all are held. Unlike a request, it needs neither
// the key of their secrets nor their users.
func (d *Draft) HoldLinks() {
	var running []object.Object
	for _, kind := range []object.Kind{object.KindLink, object.KindRule} {
		for o := range d.byKind[kind] {
			if !IsHeld(o) {
				running = append(running, *o)
			}
		}
	}
	slices.SortFunc(running, func(a, b object.Object) int { return a.Compare(b.Key) })
	for size := 0; len(running) > 0 && size < maxSpec; running = running[1:] {
		const held = true
		o := withHold(running[0], held)
		o.Revision, o.ID = 0, 0
		d.put(o, nil)
		size += len(o.Spec)
	}
}
