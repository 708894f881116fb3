package dynsec

import (
	"cmp"
	"math"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// defaultsRole has the default access. Without rules, it is the access that Mosquitto begins with: a client may neither publish nor
// subscribe, and may receive and unsubscribe.
const defaultsRole = "defaults:"

// defaultTypes have the rules that reverse that access.
var defaultTypes = []aclType{
	{"publishClientSend", object.RoleRule{Filter: "#", Match: object.MatchCovering, Publish: true}},
	{"publishClientReceive", object.RoleRule{Filter: "#", Match: object.MatchCovering, Receive: true, Deny: true}},
	{"subscribe", object.RoleRule{Filter: "#", Match: object.MatchCovering, Subscribe: true}},
	{"unsubscribe", object.RoleRule{Filter: "#", Match: object.MatchCovering, Unsubscribe: true, Deny: true}},
}

func (t aclType) setDefault(defaults *object.RoleSpec, allow bool) {
	defaults.Priority, defaults.Description = math.MinInt32, "The default access of dynamic security."
	rules := append(t.exceptions(), t.rule)
	defaults.Topics = slices.DeleteFunc(defaults.Topics, func(r object.RoleRule) bool { return slices.Contains(rules, r) })
	if allow != t.rule.Deny {
		defaults.Topics = append(defaults.Topics, rules...)
	}
}

// exceptions returns the denials that precede the rule of a default type. As in Mosquitto, only a role opens a topic below $CONTROL.
func (t aclType) exceptions() []object.RoleRule {
	deny := func(filter string) object.RoleRule {
		r := t.rule
		r.Filter, r.Deny = filter, true
		return r
	}
	switch {
	case t.rule.Publish:
		return []object.RoleRule{deny("$CONTROL/#")}
	case t.rule.Subscribe:
		return []object.RoleRule{deny("$CONTROL/#"), deny("$share/+/$CONTROL/#")}
	}
	return nil
}

func setDefaultAccess(e *edit, a *arguments) error {
	if !a.ACLs.set {
		return failure("Missing/invalid actions array")
	}
	return e.changeRole(defaultsRole, func(defaults *object.RoleSpec) error {
		for _, entry := range a.ACLs.value {
			if word := entry.Access.value; !entry.Allow.set {
				entry.Allow = field[bool]{value: word == "allow", set: word == "allow" || word == "deny"}
			}
			t, err := findType(defaultTypes, entry.ACLType)
			if err = cmp.Or(err, entry.Allow.required("allow")); err != nil {
				return err
			}
			t.setDefault(defaults, entry.Allow.value)
		}
		return nil
	})
}

func getDefaultAccess(e *edit, _ *arguments) error {
	rules := specOf[object.RoleSpec](e.get(roleKey(defaultsRole))).Topics
	var all []map[string]any
	for _, t := range defaultTypes {
		all = append(all, map[string]any{"acltype": t.name, "allow": slices.Contains(rules, t.rule) != t.rule.Deny})
	}
	e.data = map[string]any{"acls": all}
	return nil
}
