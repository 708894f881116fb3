package exhaustion

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var ruleBehaviours = []behaviour{
	{"rule-patterns", 16 * mib, func(e *episode) {
		e.http(8, func(h *httpConn) {
			h.flood(func(i int) {
				h.putRule(e.rule(strings.Repeat("regex_match(topic, 'a{1000}b{1000}') AS x, ", 1+i%50)+"qos", nil))
			})
		})
	}},
	{"rule-large-outputs", 64 * mib, func(e *episode) {
		e.feedRules(100, 64*kib, e.largeOutputs())
	}},
	{"rule-large-messages", 256 * mib, func(e *episode) {
		e.feedRules(200, 4*mib, e.rule("qos", []object.RuleAction{{Queue: &object.RuleEnqueue{Name: "missing"}}}))
	}},
	{"rule-samples", 0, func(e *episode) {
		test := encode(client.RuleTest{Spec: e.largeOutputs(), Sample: client.RuleSample{Payload: string(filler[:64*kib])}})
		e.http(100, func(h *httpConn) {
			h.flood(func(int) { h.request("POST", "/v1/rule/test", test) })
		})
	}},
	{"rule-series", 256 * mib, func(e *episode) {
		e.feedRules(4, 8*kib, e.rule("payload, id", []object.RuleAction{{History: &object.RuleHistory{Key: "${id}", Value: "${payload}"}}}))
	}},
}

// rule returns a rule for the episode's topic.
func (e *episode) rule(items string, actions []object.RuleAction) object.RuleSpec {
	return object.RuleSpec{User: userName(e.user), SQL: fmt.Sprintf("SELECT %s FROM %q", items, e.id), Actions: actions}
}

// largeOutputs returns a rule that makes 240 copies of a payload, and holds them for a queue that never comes.
func (e *episode) largeOutputs() object.RuleSpec {
	a := object.RuleAction{Queue: &object.RuleEnqueue{Name: "missing", Payload: strings.Repeat("${payload}", 15)}}
	return e.rule("payload", slices.Repeat([]object.RuleAction{a}, object.MaxRuleActions))
}

// feedRules makes n rules with one spec, and then publishes messages of a size for them.
func (e *episode) feedRules(n, size int, s object.RuleSpec) {
	made, finish := context.WithCancel(e.ctx)
	e.http(1, func(h *httpConn) {
		h.repeat(n, func(int) { h.putRule(s) })
		finish()
	})
	e.mqtt(4, mqttOptions{}, func(m *mqttConn) {
		<-made.Done()
		m.flood(func(int) { m.publish(packet.Publish{QoS: 1}, e.id, size) })
	})
}

func (h *httpConn) putRule(s object.RuleSpec) {
	rule := object.Object{Key: object.Key{Kind: object.KindRule, VirtualHost: hostName(h.host), Name: h.unique()}, Spec: encode(s)}
	h.call("POST", "/v1/apply", encode(client.ApplyRequest{Changes: []object.Change{{Object: rule}}}))
}

func encode(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}
