package dynsec

import (
	"cmp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An aclType is a name for a topic rule with one action.
type aclType struct {
	name string
	rule object.RoleRule
}

// aclTypes are in the order in which Mosquitto lists them.
var aclTypes = []aclType{
	{"publishClientSend", object.RoleRule{Publish: true}},
	{"publishClientReceive", object.RoleRule{Receive: true}},
	{"subscribeLiteral", object.RoleRule{Subscribe: true, Match: object.MatchExact}},
	{"subscribePattern", object.RoleRule{Subscribe: true, Match: object.MatchCovering}},
	{"unsubscribeLiteral", object.RoleRule{Unsubscribe: true, Match: object.MatchExact}},
	{"unsubscribePattern", object.RoleRule{Unsubscribe: true, Match: object.MatchCovering}},
}

// describes reports whether a rule has the type, perhaps among others.
func (t aclType) describes(r object.RoleRule) bool {
	acts := t.rule.Publish && r.Publish || t.rule.Receive && r.Receive || t.rule.Subscribe && r.Subscribe || t.rule.Unsubscribe && r.Unsubscribe
	return acts && (t.rule.Match == object.MatchExact) == (r.Match == object.MatchExact)
}

func findType(among []aclType, name field[string]) (aclType, error) {
	for _, t := range among {
		if strings.EqualFold(t.name, name.value) {
			return t, nil
		}
	}
	return aclType{}, cmp.Or[error](name.required("acltype"), failure("Unknown acltype"))
}

// An acl is a topic rule in a command or in the file.
type acl struct {
	ACLType, Topic field[string]
	Priority       field[float64]
	Allow          field[bool]
	Access         field[string] // mosquitto_ctrl 2.0.11 sends "allow" or "deny" here for the default access
}

func (a acl) rule() (object.RoleRule, error) {
	t, err := findType(aclTypes, a.ACLType)
	if err = cmp.Or(err, a.Topic.required("topic")); err == nil && topic.CheckFilter(a.Topic.value, 0) != nil {
		err = failure("Invalid ACL topic")
	}
	priority, invalid := priorityOf(a.Priority, 0)
	t.rule.Filter, t.rule.Priority, t.rule.Deny = a.Topic.value, priority, !a.Allow.value
	return t.rule, cmp.Or(err, invalid)
}

// splitRules returns equivalent rules that have one action each.
func splitRules(rules []object.RoleRule) (single []object.RoleRule) {
	for _, r := range rules {
		for _, t := range aclTypes {
			if t.describes(r) {
				t.rule.Filter, t.rule.Priority, t.rule.Deny, t.rule.Match = r.Filter, r.Priority, r.Deny, r.Match
				single = append(single, t.rule)
			}
		}
	}
	return single
}

// An aclKey identifies a rule with one action in its role.
type aclKey struct {
	typeIndex int // in aclTypes
	filter    string
}

func keyOf(r object.RoleRule) aclKey {
	return aclKey{slices.IndexFunc(aclTypes, func(t aclType) bool { return t.describes(r) }), r.Filter}
}

func (k aclKey) identifies(r object.RoleRule) bool { return keyOf(r) == k }

type aclData struct {
	ACLType  string `json:"acltype"`
	Topic    string `json:"topic"`
	Priority int    `json:"priority"`
	Allow    bool   `json:"allow"`
}

func describeRules(rules []object.RoleRule) []aclData {
	rules = splitRules(rules)
	slices.SortStableFunc(rules, func(a, b object.RoleRule) int {
		return cmp.Or(cmp.Compare(keyOf(a).typeIndex, keyOf(b).typeIndex), cmp.Compare(b.Priority, a.Priority))
	})
	out := make([]aclData, len(rules))
	for i, r := range rules {
		out[i] = aclData{aclTypes[keyOf(r).typeIndex].name, r.Filter, r.Priority, !r.Deny}
	}
	return out
}
