package main

import (
	"fmt"
	"strings"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// durationOfSelf is v1.Duration.Parse in CEL, whose durations have no days.
const durationOfSelf = "self.contains('d') ? duration('0s' + self.substring(self.indexOf('d') + 1)) + " +
	"(timestamp(int(self.split('d')[0]) * 86400) - timestamp(0)) : duration(self)"

// widenSpec lets the sizes and times of a spec take text. In a MessageBroker, only the configuration and the probes decode such text.
func widenSpec(spec any) {
	switch configuration := at(spec, "properties", "configuration"); {
	case configuration != nil:
		widenFields(at(spec, "properties", "probes"))
		widenFields(configuration)
	case at(spec, "properties", "errorAction") != nil: // a Rule: in its list of actions, the check of a text would exceed the API server's budget
	default:
		widenFields(spec)
	}
}

func widenFields(schema any) {
	fields, _ := at(schema, "properties").(map[string]any)
	for name, field := range fields {
		if unit := v1.UnitOf(name); unit != v1.NoUnit && at(field, "type") == "integer" {
			widen(field.(map[string]any), unit)
		}
		widenFields(field)
	}
}

// widen makes an integer field an int-or-string. Its minimum and maximum go on bounding numbers, and a rule applies them to text.
//
// The pattern decides which text is well formed. The rule repeats only enough of it to explain the usual mistakes: Kubernetes
// estimates the cost of a regular expression in a rule for a text of 3 MB.
func widen(field map[string]any, unit v1.Unit) {
	low, _ := field["minimum"].(float64)
	high, _ := field["maximum"].(float64)
	var form, value, atLeast, atMost, suffix, message string
	switch unit {
	case v1.Bytes:
		form, value = "self.matches('^[0-9]+$|[ikMGT]$')", "quantity(self)"
		atLeast, atMost = "!v.isLessThan(quantity('%s'))", "!v.isGreaterThan(quantity('%s'))"
		message = "must be whole bytes, written like 4096, 64Ki or 1Gi"
	case v1.Seconds:
		form, value, suffix = "!self.matches('[.]|ms')", durationOfSelf, "s"
		atLeast, atMost = "v >= duration('%s')", "v <= duration('%s')"
		message = "must be whole seconds, written like 90, 90s, 1h30m or 7d"
	default:
		form, value, suffix = "!self.contains('.')", durationOfSelf, "ms"
		atLeast, atMost = "v >= duration('%s')", "v <= duration('%s')"
		message = "must be whole milliseconds, written like 500, 500ms, 90s or 7d"
	}
	least := fmt.Sprintf("%.0f%s", max(low, 0), suffix)
	bounds := []string{fmt.Sprintf(atLeast, least)}
	if low > 0 {
		message += ", at least " + least
	}
	if high > 0 {
		most := fmt.Sprintf("%.0f%s", high, suffix)
		bounds, message = append(bounds, fmt.Sprintf(atMost, most)), message+", at most "+most
	}
	rule := fmt.Sprintf("type(self) == int || %s && [%s].all(v, %s)", form, value, strings.Join(bounds, " && "))
	rules, _ := field["x-kubernetes-validations"].([]any)
	delete(field, "type")
	delete(field, "format")
	field["x-kubernetes-int-or-string"], field["pattern"] = true, unit.Pattern()
	field["x-kubernetes-validations"] = append(rules, map[string]any{"rule": rule, "message": message})
}
