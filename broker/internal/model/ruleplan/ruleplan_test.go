package ruleplan

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/rulesql"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func ruleWith(actions int, r object.RuleRepublish) *object.RuleSpec {
	return &object.RuleSpec{
		User: "u", Grammar: object.GrammarPayload, SQL: "SELECT a FROM 't'", Actions: slices.Repeat([]object.RuleAction{{Republish: &r}}, actions),
	}
}

func TestAllPatternsOfARuleShareOneBudget(t *testing.T) {
	costly := object.RuleRepublish{Topic: "out", Payload: strings.Repeat("${regexp_matches(a,'a{1000}b{1000}')}", 32)}
	if _, err := Compile("r", ruleWith(1, costly)); err != nil {
		t.Fatal(err)
	}
	if _, err := Compile("r", ruleWith(3, costly)); err == nil || !strings.Contains(err.Error(), "work to compile") {
		t.Errorf("three actions give %v", err)
	}
}

// fillAll fills all actions of a rule for a message with a text of 1 MB, and returns the last error.
func fillAll(t *testing.T, r *Runner, s *object.RuleSpec) (last error) {
	t.Helper()
	p, err := Compile("r", s)
	if err != nil {
		t.Fatal(err)
	}
	if selected, err := r.Run(p, &rulesql.Input{Topic: "t", Payload: fmt.Appendf(nil, `{"a": 1, "text": %q}`, strings.Repeat("x", 1e6))}); !selected {
		t.Fatalf("the message is not selected: %v", err)
	}
	for _, a := range p.Actions {
		last = r.Fill(a, new(Output))
	}
	return last
}

func TestAllTemplatesOfAnActionShareOneBudget(t *testing.T) {
	for headers, isTooCostly := range map[int]bool{2: false, 32: true} {
		a := object.RuleRepublish{Topic: "out", Properties: object.RuleProperties{Headers: map[string]string{}}}
		for n := range headers {
			a.Properties.Headers[fmt.Sprint(n)] = "${md5(text)}"
		}
		if err := fillAll(t, new(Runner), ruleWith(3, a)); (err != nil) != isTooCostly {
			t.Errorf("%d headers give %v", headers, err)
		}
	}
}

func TestOutputsStopAtTheirLimit(t *testing.T) {
	var r Runner
	err := fillAll(t, &r, ruleWith(16, object.RuleRepublish{Topic: "out", Payload: strings.Repeat("${text}", 3)}))
	if err == nil || r.Size() > maxOutputBytes {
		t.Errorf("the outputs have %d bytes, and the error is %v", r.Size(), err)
	}
}

func TestPropertiesFollowTheOriginal(t *testing.T) {
	original := packet.Properties(nil).AppendNumber(packet.MessageExpiry, 60)
	for _, properties := range []object.RuleProperties{
		{Keep: true}, {Expiry: "${pub_props.'Message-Expiry-Interval'}", ContentType: "${pub_props.'Content-Type'}"},
	} {
		s := ruleWith(1, object.RuleRepublish{Topic: "out", Properties: properties})
		s.Grammar, s.SQL = object.GrammarMessage, `SELECT pub_props FROM "t"`
		p, err := Compile("r", s)
		if err != nil {
			t.Fatal(err)
		}
		var r Runner
		var out Output
		_, err = r.Run(p, &rulesql.Input{Topic: "t", Properties: func() packet.Properties { return original }})
		if err = errors.Join(err, r.Fill(p.Actions[0], &out)); err != nil || out.ExpirySeconds != 60 || len(out.Properties) > 0 {
			t.Errorf("%+v gives the expiry %d, the properties %q and the error %v", properties, out.ExpirySeconds, out.Properties, err)
		}
	}
}
