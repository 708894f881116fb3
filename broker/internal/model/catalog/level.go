package catalog

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// LevelOf returns the lowest feature level at which a version applies an object as this one does, and the part of the object that needs
// the level. Versions check only the objects that they plan, so values that they would refuse but can ignore need none: other tags of
// users, and keys of policies without effect.
func LevelOf(o *object.Object) (_ feature.Level, part string) {
	switch o.Kind {
	case object.KindGlobalParameter:
		return feature.Parameters, "a global parameter"
	case object.KindBan:
		return feature.Parameters, "a ban"
	case object.KindLink:
		return feature.Parameters, "a link"
	case object.KindRule:
		return feature.Rules, "a rule"
	case object.KindTrace:
		return feature.Rules, "a trace"
	case object.KindExchange:
		if bytes.Contains(o.Spec, []byte(`"`+object.ExchangeFederation+`"`)) {
			return feature.Parameters, "an exchange of type " + object.ExchangeFederation
		}
	case object.KindQueue:
		if hasField(o, workArguments...) {
			return feature.Locks, "the arguments of a work queue"
		}
	case object.KindPolicy:
		if hasField(o, workKeys...) {
			return feature.Locks, "the keys of a work queue"
		}
	case object.KindBinding:
		if hasField(o, object.FilterSQL, object.FilterEquals, object.ActionSQL) { // or a table in its arguments has such a key
			return feature.Locks, "a binding with a filter or an action"
		}
	case object.KindVirtualHost:
		if s := Stored[object.VirtualHostSpec](o); len(s.Tags) > 0 || s.Tracing {
			return feature.Parameters, "tags or tracing of a virtual host"
		}
	case object.KindUser:
		if hasField(o, "sealedKeys") {
			return feature.Locks, "the shared access keys of a user"
		}
		if hasField(o, "disabled", "displayName", "description") {
			return feature.Parameters, "disabled, displayName or description of a user"
		}
	case object.KindPermission:
		if hasField(o, "noAccess") {
			return feature.Parameters, "a topic permission without a permission"
		}
		if hasField(o, "roles") {
			return feature.Parameters, "the roles of a permission"
		}
	case object.KindRole:
		switch s := Stored[object.RoleSpec](o); {
		case len(s.Users) == 0: // older versions would give it to every user
			return feature.Parameters, "a role without users"
		case hasField(o, "roles", "noWildcards", "displayName", "description"):
			return feature.Parameters, "roles, noWildcards, displayName or description of a role"
		case slices.ContainsFunc(s.Topics, func(r object.RoleRule) bool { return r.Receive || r.Unsubscribe || r.Match != "" || r.Priority != 0 }):
			return feature.Parameters, "receive, unsubscribe, match or priority of a topic rule"
		}
	case object.KindOperatorPolicy:
		if Stored[object.PolicySpec](o).Definition["overflow"] != nil {
			return feature.Parameters, "overflow in an operator policy"
		}
	}
	return feature.Base, ""
}

// workArguments are the arguments that need feature.Locks, and workKeys their keys in policies. Earlier versions have accepted the
// arguments for retries, so those only wait for the level.
var (
	workArguments = []string{object.LockDuration, object.Scheduling, object.ExclusiveGroups, object.DuplicateWindow, object.DeadLetterQueue, object.DeadLetterExpired, object.ForwardExchange}
	workKeys      = []string{"lock-duration", "delayed-retry-type", "scheduling", "duplicate-window", "dead-letter-queue", "dead-letter-expired", "forward-exchange"}
)

// hasField reports whether a stored spec without tables has a field with one of the names. It spares a checkpoint the decoding of all specs.
// The quotes inside a text are escaped, so no text is taken for a field.
func hasField(o *object.Object, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return bytes.Contains(o.Spec, []byte(`"`+name+`":`)) })
}

// Allow sets the highest feature level that wanted objects may need; without it, that is feature.Supported.
func (d *Draft) Allow(level feature.Level) { d.allowed = level }

// Level returns the highest feature level that the objects in the draft's command need.
func (d *Draft) Level() feature.Level { return d.needed }

func (d *Draft) checkLevel(o *object.Object) error {
	if level, part := LevelOf(o); level > d.allowed {
		return fmt.Errorf("%s: storing %s needs feature level %d, and the cluster has level %d: upgrade all members first", o.Key, part, level, d.allowed)
	}
	return nil
}

// Level returns the highest feature level that the objects need.
func (v View) Level() (highest feature.Level) {
	for _, st := range v.steps {
		level, _ := LevelOf(st.Put)
		highest = max(highest, level)
	}
	return highest
}
