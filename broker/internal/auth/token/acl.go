package token

import (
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
// Rules here do not depend on a message's QoS or retain flag, nor on other placeholders than the user's name and the client id. A rule
// with such a condition allows nothing, and denies as if the condition held.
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
	topics := fields["topic"]
	if topics == nil {
		topics = fields["topics"]
	}
	switch {
	case permission != "allow" && permission != "deny":
		return nil, errors.New("permission must be allow or deny")
	case !known:
		return nil, errors.New("action must be publish, subscribe or all")
	case topics == nil:
		return nil, errors.New("topic is missing")
	}
	if rule.Deny = permission == "deny"; !rule.Deny && hasCondition(fields) {
		return rules, nil
	}
	return appendRules(rules, rule, topics)
}

// hasCondition reports whether a rule is only for some messages or some clients.
func hasCondition(fields map[string]any) bool {
	for name, value := range fields {
		switch name {
		case "permission", "action", "topic", "topics":
		case "qos":
			levels := strings.Join(appendTexts(nil, value), ",")
			if slices.ContainsFunc([]string{"0", "1", "2"}, func(qos string) bool { return !strings.Contains(levels, qos) }) {
				return true
			}
		default:
			if name != "retain" || value != "all" {
				return true
			}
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
