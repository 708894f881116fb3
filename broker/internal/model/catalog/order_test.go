package catalog

import (
	"fmt"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestPortionsKeepPoliciesTogether(t *testing.T) {
	r := &scenario{t: t}
	a := Arrange(r.changes([]string{
		"want Queue / a", "want Policy / p", "delete Always Policy / old", "want Queue / b", "delete Always Queue / c", "want Queue / a", "want User u",
	}))
	if got := fmt.Sprint(a.Portions(1, func(...object.Change) int { return 1 })); got != "[[4] [2 6 1] [0] [3]]" || a.Results[5].Outcome != object.Refused {
		t.Errorf("portions %s with results %v", got, a.Results)
	}
}

func TestPortionsKeepEachUserTogether(t *testing.T) {
	r := &scenario{t: t}
	users := []string{"want Permission / b", "want User b", "want User a", "want Permission other a", "want Permission / a"}
	for _, c := range []struct{ more, want string }{
		{"want Queue / q", "[[2 4 3] [1 0] [5]]"},
		{"want Policy / p", "[[2 4 3] [1 0 5]]"},
		{"want Role / r", "[[2 1 4 0 3 5]]"},
		{"want TopicPolicy / t", "[[2 1 4 0 3 5]]"},
		{"delete Always Permission other b", "[[5 2 1 4 0 3]]"},
	} {
		a := Arrange(r.changes(append(slices.Clip(users), c.more)))
		if got := fmt.Sprint(a.Portions(1, func(...object.Change) int { return 1 })); got != c.want {
			t.Errorf("with %q the portions are %s, want %s", c.more, got, c.want)
		}
	}
}

func TestDeletionTakesWhatItsDraftHasCreated(t *testing.T) {
	r := &scenario{t: t, state: New(), replica: New()}
	r.apply("", []string{"want VirtualHost /", `want Queue / old {"durable":true}`})
	bind := func(queue string) string {
		return fmt.Sprintf(`want Binding / {"source":"amq.direct","destinationType":"queue","destination":%q}`, queue)
	}
	d := r.state.Draft(plain)
	for _, lines := range [][]string{{`want Queue / new {"durable":true}`, bind("new"), bind("old")}, {"delete Always Queue / new"}, {"delete Always Queue / old"}} {
		if results, err := d.Plan("", r.changes(lines)); err != nil || len(lines) == 1 && results[0].Bindings != 1 {
			t.Fatalf("%v: %v, %v", lines, results, err)
		}
	}
	command, _ := d.Command()
	if _, err := r.state.Apply(command); err != nil || len(r.state.objects) != 1 {
		t.Errorf("%v remain: %v", r.state.List("", ""), err)
	}
}

func TestDeleteLast(t *testing.T) {
	key := func(kind object.Kind, name string) object.Object {
		return object.Object{Key: object.Key{Kind: kind, VirtualHost: "/", Name: name}, Spec: []byte("{}")}
	}
	a := Arrange([]object.Change{
		{Object: key(object.KindQueue, "old"), Delete: object.DeleteAlways},
		{Object: key(object.KindBinding, "old"), Delete: object.DeleteAlways},
		{Object: key(object.KindQueue, "new")},
	})
	if a.DeleteLast(); !slices.Equal(a.Order, []int{2, 1, 0}) {
		t.Errorf("the order is %v, want the new queue, the binding and the old queue", a.Order)
	}
}
