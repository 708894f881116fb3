package router

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// numbered returns a message with the label "order", the property n, and a key that it has twice.
func numbered(n selector.Value) *Message {
	return &Message{Key: "1", ExtraKeys: []string{"1"}, Form: topic.AMQP, Content: new(message.Message), Read: func(_ *message.Message, f *rule.Fields) {
		f.Headers[selector.Subject] = selector.String("order")
		f.Properties = append(f.Properties, rule.Property{Name: "n", Value: n})
	}}
}

func withRules(t *testing.T, kind string, bindings map[string]object.Arguments) *Table[string] {
	t.Helper()
	table := New[string]()
	err := table.Declare("x", object.ExchangeSpec{Type: kind, Arguments: object.Arguments{object.AlternateExchange: "amq.fanout"}})
	_, failed := table.Bind("amq.fanout", "alternate", "", nil)
	for target, args := range bindings {
		_, failed := table.Bind("x", target, "1", args)
		err = errors.Join(err, failed)
	}
	if err = errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
	return table
}

func reachedBy(table *Table[string], m *Message) (string, Effects[string]) {
	matches, e, err := table.RouteWithEffects("x", m, nil)
	if err != nil {
		return err.Error(), e
	}
	var all []string
	for _, m := range matches {
		all = append(all, m.Target)
	}
	for _, c := range e.Copies {
		all = append(all, "copy:"+c.Target)
	}
	slices.Sort(all)
	return strings.Join(all, " "), e
}

func TestRulesOfEveryExchangeType(t *testing.T) {
	for _, kind := range []string{object.ExchangeFanout, object.ExchangeDirect, object.ExchangeTopic, object.ExchangeHeaders, object.ExchangeConsistentHash, object.ExchangeRandom} {
		for want, args := range map[string]object.Arguments{
			"sql":         {object.FilterSQL: "n = 1", "x-match": "all-with-x"},
			"jms":         {object.FilterSelector: "n = 1"},
			"equals":      {object.FilterEquals: map[string]any{"user.n": 1.0}},
			"copy:action": {object.FilterEquals: map[string]any{"user.n": int64(1)}, object.ActionSQL: "SET a = 1"},
		} {
			target := strings.TrimPrefix(want, "copy:")
			table := withRules(t, kind, map[string]object.Arguments{target: args})
			one, _ := reachedBy(table, numbered(selector.Int(1)))
			two, _ := reachedBy(table, numbered(selector.Int(2)))
			steps, _ := table.Trace("x", numbered(selector.Int(1)))
			if one != want || two != "alternate" || table.Cacheable("x") || len(table.BindingsFrom("x")) != 1 || len(steps) != 1 || steps[0].Target != target {
				t.Errorf("%s with %s: %q and %q, %v", kind, want, one, two, steps)
			}
			table.RemoveTarget(target)
			if x := table.exchanges["x"]; x.rules != 0 || len(x.sieves) != 0 {
				t.Errorf("%s with %s: %d rules and %d sieves are left", kind, want, x.rules, len(x.sieves))
			}
		}
	}
}

func TestConstantFiltersKeepRoutesCacheable(t *testing.T) {
	table := withRules(t, object.ExchangeFanout, map[string]object.Arguments{"all": {object.FilterSQL: "1=1", object.RuleName: "$Default"}, "none": {object.FilterSQL: "1=0"}})
	if got, _ := reachedBy(table, &Message{}); got != "all" || !table.Cacheable("x") {
		t.Errorf("reached %q, cacheable: %t", got, table.Cacheable("x"))
	}
}

func TestFailingAndInvalidFiltersAreCounted(t *testing.T) {
	table := withRules(t, object.ExchangeFanout, map[string]object.Arguments{"fails": {object.FilterSQL: "1 / n = 1"}, "stored": {object.FilterSelector: "n =="}})
	if got, e := reachedBy(table, numbered(selector.Int(0))); got != "alternate" || len(e.Failed) != 2 {
		t.Errorf("reached %q with %d failures", got, len(e.Failed))
	}
}

func TestEqualitiesAreIndexed(t *testing.T) {
	bindings := make(map[string]object.Arguments)
	for i := range int64(2000) {
		bindings[fmt.Sprint(i)] = object.Arguments{object.FilterEquals: map[string]any{"sys.Label": "order", "user.n": i}}
	}
	for _, kind := range []string{object.ExchangeFanout, object.ExchangeDirect, object.ExchangeTopic, object.ExchangeHeaders} {
		if got, e := reachedBy(withRules(t, kind, bindings), numbered(selector.Int(1234))); got != "1234" || e.Cost > 30 {
			t.Errorf("%s: reached %q in %d steps", kind, got, e.Cost)
		}
	}
}

func TestWorkOfOneMessageIsBounded(t *testing.T) {
	bindings := make(map[string]object.Arguments)
	for i := range 100 {
		bindings[fmt.Sprint(i)] = object.Arguments{object.FilterSQL: "n LIKE '%ab%'"}
	}
	if got, _ := reachedBy(withRules(t, object.ExchangeFanout, bindings), numbered(selector.String(strings.Repeat("x", 1<<20)))); got != ErrTooCostly.Error() {
		t.Errorf("reached %q", got)
	}
}
