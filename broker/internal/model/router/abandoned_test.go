package router

import (
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestKeepAbandoned(t *testing.T) {
	table := New[int]()
	table.KeepAbandoned()
	must := func(_ bool, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	expect := func(when string, want ...string) {
		t.Helper()
		if got := table.Abandoned(); !slices.Equal(got, want) || table.HasAutoDeleted() {
			t.Errorf("%s: %q are abandoned, want %q", when, got, want)
		}
	}
	for name, durable := range map[string]bool{"outer": true, "inner": true, "transient": false} {
		must(true, table.Declare(name, object.ExchangeSpec{Type: object.ExchangeFanout, Durable: durable, AutoDelete: true}))
	}
	expect("before the first binding")
	must(table.BindExchange("outer", "inner", "", nil))
	must(table.Bind("inner", 1, "", nil))
	must(table.Bind("transient", 1, "", nil))
	table.RemoveTarget(1)
	expect("without the queue", "inner", "transient")
	must(true, table.Delete("transient", false))
	must(table.Bind("inner", 2, "", nil))
	expect("bound again")
	table.RemoveTarget(2)
	must(true, table.Delete("inner", false))
	expect("without its destination", "outer")
}
