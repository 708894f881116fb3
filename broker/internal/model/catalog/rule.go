package catalog

import (
	"fmt"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/ruleplan"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func checkRule(s *object.RuleSpec) error {
	if _, err := ruleplan.Compile("", s); err != nil {
		return err
	}
	if err := CheckName(s.User); err != nil {
		return fmt.Errorf("user %w", err)
	}
	if err := checkQueueArguments(s.QueueArguments, KeepUnknown); err != nil {
		return fmt.Errorf("queueArguments: %w", err)
	}
	return nil
}

// admitRule is admitLink for rules.
func (d *Draft) admitRule(o *object.Object) error {
	before := d.get(o.Key)
	if most := longestName - len(object.RuleQueuePrefix); before == nil && len(o.Name) > most {
		return fmt.Errorf("the name of a rule can have at most %d bytes", most)
	}
	return RestoreSecrets(o, before, d.sealer)
}

// isQueueOfRule reports whether a key names an existing rule's own queue.
func (d *Draft) isQueueOfRule(k object.Key) bool {
	name, ok := strings.CutPrefix(k.Name, object.RuleQueuePrefix)
	if !ok || k.Kind != object.KindQueue {
		return false
	}
	rule := d.get(object.Key{Kind: object.KindRule, VirtualHost: k.VirtualHost, Name: name})
	return rule != nil && Stored[object.RuleSpec](rule).Queue == ""
}

// disableRules disables the rules of a deleted user, for the reasons of pauseLinks.
func (d *Draft) disableRules(user string) {
	if d.count(object.KindRule) > 0 {
		stopAllOf(d, object.KindRule, user, func(s *object.RuleSpec) (string, *bool) { return s.User, &s.Disabled })
	}
}
