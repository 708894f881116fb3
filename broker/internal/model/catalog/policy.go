package catalog

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// appliesTo returns the kinds of objects that a policy can apply to; an operator cannot limit exchanges.
func appliesTo(operator bool) []object.ApplyTo {
	all := []object.ApplyTo{object.ApplyToAll, object.ApplyToQueues, object.ApplyToClassicQueues, object.ApplyToQuorumQueues}
	if operator {
		return all[1:]
	}
	return append(all, object.ApplyToExchanges)
}

// checkPolicy checks a policy or an operator policy.
func checkPolicy(s *object.PolicySpec, operator bool) error {
	if err := checkExpression("pattern", s.Pattern); err != nil {
		return err
	}
	if s.ApplyTo == "" {
		s.ApplyTo = appliesTo(operator)[0]
	}
	if !slices.Contains(appliesTo(operator), s.ApplyTo) {
		return fmt.Errorf("applyTo %q does not exist; there are %v", s.ApplyTo, appliesTo(operator))
	}
	if len(s.Definition) == 0 {
		return errors.New("definition is empty: the policy would have no effect")
	}
	if s.Definition[object.FederationUpstream] != nil && s.Definition[object.FederationUpstreamSet] != nil {
		return fmt.Errorf("definition: %s and %s are mutually exclusive", object.FederationUpstream, object.FederationUpstreamSet)
	}
	keys := object.PolicyKeys(operator)
	for _, key := range slices.Sorted(maps.Keys(s.Definition)) {
		if !slices.Contains(keys, key) {
			return fmt.Errorf("definition: %q is not supported; there are %s", key, strings.Join(keys, ", "))
		}
		if err := CheckPolicyValue(s.Definition, key); err != nil {
			return fmt.Errorf("definition: %w", err)
		}
	}
	return nil
}

// CheckPolicyValue returns the rule that the value of one of object.PolicyKeys breaks. Keys are independent of each other: a
// queue's own arguments may complete them, and those for another kind of object have no effect.
func CheckPolicyValue(definition object.Arguments, key string) error {
	if check := replicaKeys[key]; check != nil {
		return check(definition, key)
	}
	name, _ := object.PolicyArgument(key)
	if name == "" {
		return text(definition, key)
	}
	return queueArguments[name](definition, key)
}

// replicaKeys are the keys by which RabbitMQ chooses replicas, each with a check of its value.
var replicaKeys = map[string]func(a object.Arguments, name string) error{
	"ha-mode":                oneOf("all", "exactly", "nodes"),
	"ha-params":              countOrNames,
	"ha-sync-mode":           oneOf("manual", "automatic"),
	"ha-sync-batch-size":     whole(1, math.MaxInt64),
	"ha-promote-on-shutdown": oneOf("always", "when-synced"),
	"ha-promote-on-failure":  oneOf("always", "when-synced"),
	"initial-cluster-size":   whole(1, math.MaxInt64),
	"target-group-size":      whole(1, math.MaxInt64),
}

func countOrNames(a object.Arguments, name string) error {
	if _, isList := a[name].([]any); isList {
		return nil
	}
	return whole(1, math.MaxInt64)(a, name)
}
