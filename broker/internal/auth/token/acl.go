package token

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
)

// ReadACL returns the rules in a decoded acl of EMQX, which may be nil. That is a list of rules, or an object with the lists pub, sub
// and all, which denies all other topics. An acl that cannot be read is an error, because it may have been meant to deny something.
//
// Rules here depend on no other fields than qos and retain, and on no other placeholders than the user's name and the client id. A rule
// with another condition allows nothing, and denies as if the condition held.
func ReadACL(acl any) (rules []auth.TopicRule, err error) {
	switch acl := acl.(type) {
	case nil:
		return nil, nil
	case []any:
		for i, element := range acl {
			fields, _ := element.(map[string]any)
			if rules, err = appendListed(rules, fields); err != nil {
				return nil, fmt.Errorf("rule %d: %w", i+1, err)
			}
		}
		return rules, nil
	case map[string]any:
		for _, name := range []string{"pub", "sub", "all"} {
			if rules, err = appendRules(rules, actions[name], acl[name]); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
		return append(rules, auth.TopicRule{Filter: "#", Publish: true, Subscribe: true, Deny: true}), nil
	}
	return nil, errors.New("must be a list of rules, or an object with pub, sub and all")
}

var actions = map[string]auth.TopicRule{
	"publish": {Publish: true}, "pub": {Publish: true},
	"subscribe": {Subscribe: true}, "sub": {Subscribe: true},
	"all": {Publish: true, Subscribe: true},
}

// appendListed adds an element of the list.
func appendListed(rules []auth.TopicRule, fields map[string]any) ([]auth.TopicRule, error) {
	permission, _ := fields["permission"].(string)
	action, _ := fields["action"].(string)
	rule, known := actions[action]
	topics := cmp.Or(fields["topic"], fields["topics"])
	switch {
	case permission != "allow" && permission != "deny":
		return nil, errors.New("permission must be allow or deny")
	case !known:
		return nil, errors.New("action must be publish, subscribe or all")
	case topics == nil:
		return nil, errors.New("topic is missing")
	}
	rule.Deny = permission == "deny"
	byQoS, byRetain, err := modesOf(fields, rule.Publish)
	if err != nil || byQoS == 0 || !rule.Deny && hasOtherCondition(fields) {
		return rules, err
	}
	if rule.Publish && rule.Subscribe && byRetain != auth.AllModes { // the flag does not concern subscriptions
		if rules, err = appendRules(rules, auth.TopicRule{Publish: true, Deny: rule.Deny, Modes: byQoS & byRetain}, topics); err != nil {
			return nil, err
		}
		rule.Publish, byRetain = false, auth.AllModes
	}
	if modes := byQoS & byRetain; modes != auth.AllModes {
		rule.Modes = modes
	}
	return appendRules(rules, rule, topics)
}

// modesOf returns the modes that a rule's qos admits, and the modes that its retain admits.
func modesOf(fields map[string]any, publishes bool) (byQoS, byRetain auth.Modes, err error) {
	var levels []any
	switch qos := fields["qos"].(type) {
	case nil:
		byQoS = auth.AllModes
	case []any:
		levels = qos
	default:
		for level := range strings.SplitSeq(fmt.Sprint(qos), ",") {
			levels = append(levels, level)
		}
	}
	for _, level := range levels {
		qos := slices.Index([]string{"0", "1", "2"}, fmt.Sprint(level))
		if qos < 0 {
			return 0, 0, errors.New("qos must be 0, 1 or 2, or a list of them")
		}
		byQoS |= auth.ModeOf(uint8(qos), false) | auth.ModeOf(uint8(qos), true)
	}
	if !publishes || fields["retain"] == nil {
		return byQoS, auth.AllModes, nil
	}
	byRetain, known := retainModes[fmt.Sprint(fields["retain"])]
	if !known {
		return 0, 0, errors.New("retain must be true, false or all")
	}
	return byQoS, byRetain, nil
}

var retainModes = map[string]auth.Modes{"true": auth.Retained, "1": auth.Retained, "false": auth.Unretained, "0": auth.Unretained, "all": auth.AllModes}

// hasOtherCondition reports whether a rule has an unknown field, which may restrict it to some clients.
func hasOtherCondition(fields map[string]any) bool {
	for name := range fields {
		if !slices.Contains([]string{"permission", "action", "topic", "topics", "qos", "retain"}, name) {
			return true
		}
	}
	return false
}

var placeholders = strings.NewReplacer("${username}", "%u", "${clientid}", "%c")

// appendRules adds a rule for each topic, of which there are none, one or a list.
func appendRules(rules []auth.TopicRule, like auth.TopicRule, topics any) ([]auth.TopicRule, error) {
	list, isList := topics.([]any)
	if !isList && topics != nil {
		list = []any{topics}
	}
	for _, element := range list {
		text, _ := element.(string)
		rule := like
		if rule.Filter, rule.Exact = strings.CutPrefix(text, "eq "); !rule.Exact {
			rule.Filter = placeholders.Replace(text)
		}
		if err := topic.CheckFilter(rule.Filter, 0); err != nil {
			return nil, fmt.Errorf("topic %.100q: %w", text, err)
		}
		if !rule.Exact && (strings.Contains(rule.Filter, "${") || strings.Contains(text, "%u") || strings.Contains(text, "%c")) {
			if !rule.Deny {
				continue
			}
			rule.Filter = literalLevels(text) + "#"
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// literalLevels returns the levels of a filter before the first that may have a placeholder, each with its separator.
func literalLevels(filter string) string {
	at := strings.Index(filter, "${")
	if percent := strings.IndexByte(filter, '%'); at < 0 || percent >= 0 && percent < at {
		at = percent
	}
	return filter[:strings.LastIndexByte(filter[:at], '/')+1]
}
