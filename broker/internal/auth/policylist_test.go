package auth

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
)

// TestPolicyListAgainstScan adds, changes and removes policies, and compares the index with a scan of all of them.
func TestPolicyListAgainstScan(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	path := func(levels ...string) string {
		parts := make([]string, 1+random.IntN(3))
		for i := range parts {
			parts[i] = levels[random.IntN(len(levels))]
		}
		return strings.Join(parts, "/")
	}
	names, objects := placeholders{user: "b"}, make(map[string]*object.Object)
	var list []*policy
	for range 500 {
		name := fmt.Sprint(random.IntN(30))
		c := catalog.Change{Before: objects[name]}
		if c.Before == nil || random.IntN(2) == 0 {
			spec := object.TopicPolicySpec{Filter: path("a", "b", "ab", "", "+", "%u") + [...]string{"", "/#"}[random.IntN(2)], Priority: random.IntN(3)}
			o := objecttest.New(t, object.KindTopicPolicy, "/", name, spec)
			c.After = &o
		}
		objects[name] = c.After
		old, before := list, slices.Clone(list)
		if list = changed(list, c, newPolicy); !slices.Equal(old, before) || !slices.IsSortedFunc(list, (*policy).compare) {
			t.Fatal("the old list has changed, or the new one is not sorted")
		}
		indexed := newPolicyList(list)
		for range 10 {
			topic := path("a", "b", "ab", "")
			var want *policy
			if i := slices.IndexFunc(list, func(p *policy) bool { return p.hasFilter && p.filter.matches(topic, names) }); i >= 0 {
				want = list[i]
			}
			if got := indexed.winner(topic, names); got != want {
				t.Fatalf("topic %q gets %+v, want %+v", topic, got, want)
			}
		}
	}
}
