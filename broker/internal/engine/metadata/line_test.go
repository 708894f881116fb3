package metadata

import (
	"fmt"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// The line returns each request once. A request never overtakes an earlier request of its virtual host, and a request without changes
// overtakes none.
func TestLineAgainstSlice(t *testing.T) {
	random := seed.Rand(t)
	var l line
	var waiting []*applyRequest // in the order of arrival
	const steps = 5000
	for step := 0; step < steps || len(waiting) > 0; step++ {
		if step < steps && (len(waiting) == 0 || random.IntN(3) > 0) {
			a := &applyRequest{}
			if random.IntN(10) > 0 {
				a.Changes = make([]object.Change, 1)
				a.Changes[0].VirtualHost = fmt.Sprint(random.IntN(4))
				a.weight, a.turn = 1+random.IntN(maxTogether), turn(random.IntN(3))
			}
			l.add(a)
			waiting = append(waiting, a)
			continue
		}
		together := l.take()
		var left []*applyRequest
		for _, a := range waiting {
			mustPrecede := func(earlier *applyRequest) bool { return len(a.Changes) == 0 || earlier.host() == a.host() }
			switch {
			case !slices.Contains(together, a):
				left = append(left, a)
			case slices.ContainsFunc(left, mustPrecede):
				t.Fatalf("step %d: a request of the virtual host %q has overtaken an earlier request", step, a.host())
			case a.turn == alone && len(together) > 1:
				t.Fatalf("step %d: a request that must be alone shares its entry", step)
			}
		}
		if len(together) == 0 || len(left)+len(together) != len(waiting) {
			t.Fatalf("step %d: %d of %d requests are taken, and %d are left", step, len(together), len(waiting), len(left))
		}
		waiting = left
	}
	if len(l.list)+len(l.finishes) > 0 {
		t.Errorf("%d requests and %d virtual hosts are left", len(l.list), len(l.finishes))
	}
}
