package policy

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
)

func put(t *testing.T, s *Set, kind object.Kind, name string, spec object.PolicySpec) {
	t.Helper()
	if spec.ApplyTo == "" {
		spec.ApplyTo = object.ApplyToAll
	}
	o := objecttest.New(t, kind, "/", name, spec)
	s.Update(o, true)
}

func TestQueue(t *testing.T) {
	var s Set
	put(t, &s, object.KindPolicy, "low", object.PolicySpec{Pattern: "^orders", Priority: 1, Definition: object.Arguments{"max-length": int64(1)}})
	put(t, &s, object.KindPolicy, "b", object.PolicySpec{Pattern: "^orders", Priority: 5, Definition: object.Arguments{"max-length": int64(2)}})
	put(t, &s, object.KindPolicy, "a", object.PolicySpec{Pattern: "^orders", Priority: 5, Definition: object.Arguments{
		"max-length": int64(100), "overflow": "reject-publish", "dead-letter-exchange": "dead", "alternate-exchange": "other", "delivery-limit": int64(20),
	}})
	put(t, &s, object.KindPolicy, "exchanges", object.PolicySpec{Pattern: "", Priority: 99, ApplyTo: object.ApplyToExchanges, Definition: object.Arguments{"alternate-exchange": "lost"}})
	put(t, &s, object.KindPolicy, "quorum", object.PolicySpec{Pattern: "", Priority: 98, ApplyTo: object.ApplyToQuorumQueues, Definition: object.Arguments{"delivery-limit": int64(3)}})
	put(t, &s, object.KindOperatorPolicy, "cap", object.PolicySpec{Pattern: "", ApplyTo: object.ApplyToQueues, Definition: object.Arguments{"max-length": int64(50), "expires": int64(1000)}})
	for _, c := range []struct {
		queue            string
		own, defaults    object.Arguments
		policy, operator string
		want             object.Arguments
	}{
		{"orders", nil, nil, "a", "cap", object.Arguments{"x-max-length": 50, "x-overflow": "reject-publish", "x-dead-letter-exchange": "dead", "x-delivery-limit": 20, "x-expires": 1000}},
		// Of limits the lowest counts, of the rest the queue's own value.
		{"orders", object.Arguments{"x-max-length": int64(7), "x-overflow": "drop-head", "x-max-priority": int64(3), "x-delivery-limit": int64(-1)}, nil, "a", "cap",
			object.Arguments{"x-max-length": 7, "x-overflow": "drop-head", "x-dead-letter-exchange": "dead", "x-max-priority": 3, "x-delivery-limit": 20, "x-expires": 1000}},
		{"orders", object.Arguments{"x-max-length": int64(70)}, nil, "a", "cap", object.Arguments{"x-max-length": 50, "x-overflow": "reject-publish", "x-dead-letter-exchange": "dead", "x-delivery-limit": 20, "x-expires": 1000}},
		// Defaults apply to unset keys, and are limited by operators all the same.
		{"orders", nil, object.Arguments{"x-max-length": int64(1), "x-message-ttl": int64(9), "x-expires": int64(5)}, "a", "cap",
			object.Arguments{"x-max-length": 50, "x-overflow": "reject-publish", "x-dead-letter-exchange": "dead", "x-delivery-limit": 20, "x-expires": 5, "x-message-ttl": 9}},
		{"orders", object.Arguments{"x-queue-type": "quorum"}, nil, "quorum", "cap", object.Arguments{"x-queue-type": "quorum", "x-delivery-limit": 3, "x-max-length": 50, "x-expires": 1000}},
		{"other", nil, nil, "", "cap", object.Arguments{"x-max-length": 50, "x-expires": 1000}},
	} {
		own := fmt.Sprint(c.own)
		got := s.Queue(c.queue, c.own, c.defaults)
		if got.Policy != c.policy || got.Operator != c.operator || fmt.Sprint(got.Arguments) != fmt.Sprint(c.want) {
			t.Errorf("%s with %v and defaults %v:\n got %q %q %v\nwant %q %q %v", c.queue, c.own, c.defaults, got.Policy, got.Operator, got.Arguments, c.policy, c.operator, c.want)
		}
		if fmt.Sprint(c.own) != own {
			t.Errorf("the queue's own arguments were changed to %v", c.own)
		}
	}
	if got := s.Exchange("x", nil); got.Policy != "exchanges" || fmt.Sprint(got.Arguments) != "map[alternate-exchange:lost]" {
		t.Errorf("exchange gets %+v", got)
	}
	if got := s.Exchange("x", object.Arguments{"alternate-exchange": "mine"}); fmt.Sprint(got.Arguments) != "map[alternate-exchange:mine]" {
		t.Errorf("exchange with an alternate of its own gets %+v", got)
	}
	for _, name := range []string{"a", "quorum"} {
		o, _ := object.New(object.KindPolicy, "/", name, object.PolicySpec{})
		s.Update(o, false)
	}
	if got := s.Queue("orders", nil, nil); got.Policy != "b" || fmt.Sprint(got.Arguments["x-max-length"]) != "2" {
		t.Errorf("when the policy is gone, the next one gives %+v", got)
	}
}

func TestOverflowOfAnOperator(t *testing.T) {
	var s Set
	put(t, &s, object.KindPolicy, "p", object.PolicySpec{ApplyTo: object.ApplyToAll, Definition: object.Arguments{"overflow": "drop-head", "queue-version": int64(1)}})
	put(t, &s, object.KindOperatorPolicy, "o", object.PolicySpec{ApplyTo: object.ApplyToQueues, Definition: object.Arguments{"overflow": "reject-publish", "queue-version": int64(2)}})
	applied := s.Queue("q", nil, nil)
	if got := fmt.Sprint(applied.Arguments, s.Definition(applied)); got != "map[x-overflow:reject-publish x-queue-version:2] map[overflow:reject-publish queue-version:2]" {
		t.Errorf("beside a policy: %s", got)
	}
	if got := s.Queue("q", object.Arguments{"x-overflow": "reject-publish-dlx"}, nil).Arguments["x-overflow"]; got != "reject-publish-dlx" {
		t.Errorf("beside the queue's own: %v", got)
	}
}

// TestSetAgainstList compares the index and the effect of changes with a search through all policies.
func TestSetAgainstList(t *testing.T) {
	patterns := []string{"", "^a", "^ab", `^ab\.`, "^b", "b$", "^(a|b)b", "^abc$", "c", "a", "b", "^a.*bc"}
	names := []string{"", "a", "ab", "abc", "ab.c", "bb", "c", "ca", "aabc"}
	random := rand.New(rand.NewPCG(1, 2))
	model := make(map[string]object.PolicySpec)
	winner := func(name string) (found string) {
		for n, p := range model {
			if first := p.Priority > model[found].Priority || p.Priority == model[found].Priority && n < found; (found == "" || first) && regexp.MustCompile(p.Pattern).MatchString(name) {
				found = n
			}
		}
		return found
	}
	var s Set
	for range 200 {
		before, changed := make(map[string]string), make(map[string]bool)
		for _, name := range names {
			before[name] = winner(name)
		}
		var changes []catalog.Change
		for range 1 + random.IntN(3) {
			name := fmt.Sprint("p", random.IntN(20))
			spec := object.PolicySpec{Pattern: patterns[random.IntN(len(patterns))], Priority: random.IntN(3), ApplyTo: object.ApplyToAll}
			o, _ := object.New(object.KindPolicy, "/", name, spec)
			if changed[name] = true; random.IntN(2) == 0 {
				model[name], changes = spec, append(changes, catalog.Change{After: &o})
			} else {
				delete(model, name)
				changes = append(changes, catalog.Change{Before: &o})
			}
		}
		effect := s.Apply(changes)
		for _, name := range names {
			want := winner(name)
			if got := s.Queue(name, nil, nil).Policy; got != want {
				t.Fatalf("queue %q gets %q, not %q, of %v", name, got, want, model)
			}
			if concerned := want != before[name] || changed[want]; effect.Queue(name, nil) != concerned || effect.Exchange(name) != concerned {
				t.Fatalf("%q had %q and has %q after changes of %v, but the effect is not %t", name, before[name], want, changed, concerned)
			}
		}
	}
}

func TestNoTimeoutIsNotTheLowestTimeout(t *testing.T) {
	for _, c := range []struct{ own, operators, want int64 }{{0, 60, 60}, {30, 0, 30}, {30, 60, 30}, {0, 0, 0}} {
		var s Set
		put(t, &s, object.KindOperatorPolicy, "cap", object.PolicySpec{Definition: object.Arguments{"consumer-timeout": c.operators}})
		if got := s.Queue("q", object.Arguments{"x-consumer-timeout": c.own}, nil).Arguments["x-consumer-timeout"]; got != c.want {
			t.Errorf("a queue with %d under an operator policy with %d has the timeout %v, want %d", c.own, c.operators, got, c.want)
		}
	}
}
