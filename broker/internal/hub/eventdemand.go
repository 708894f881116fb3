package hub

import (
	"bytes"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/model/ruleplan"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// eventDemand has the kinds of events that a virtual host publishes: the kinds in its spec, and the kinds that its rules read.
type eventDemand struct {
	enabled atomic.Uint32         // see events.Mask
	of      map[object.Key]uint32 // belongs to the goroutine that installs changes
}

// set replaces the kinds that an object asks for.
func (d *eventDemand) set(by object.Key, kinds ...object.EventKind) {
	if d.of == nil {
		d.of = make(map[object.Key]uint32)
	}
	if d.of[by] = events.Mask(kinds...); len(kinds) == 0 {
		delete(d.of, by)
	}
	var all uint32
	for _, mask := range d.of {
		all |= mask
	}
	d.enabled.Store(all)
}

// eventsOfRule returns the kinds of events that a rule reads; none for nil.
func eventsOfRule(o *object.Object) []object.EventKind {
	if o == nil || !bytes.Contains(o.Spec, []byte(events.Prefix)) {
		return nil
	}
	plan, err := ruleplan.Compile(o.Name, new(catalog.Stored[object.RuleSpec](o)))
	if err != nil || plan.Spec.Disabled {
		return nil // the rule's status has the error
	}
	return plan.Statement.Events()
}
