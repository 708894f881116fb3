package queue

import "testing"

// A delivery is Unsure after a crash or the loss of its consumer, and not after an orderly return.
func TestUnsureDeliveries(t *testing.T) {
	q := New(Options{})
	is := func(it Item) bool {
		var d Delivery
		d.set(q, &it, 0)
		return d.Has(Unsure) && d.Returned
	}
	q.next, q.MaybeDelivered = 4, 2
	if !is(Item{ID: 1}) || is(Item{ID: 2, Returned: true}) {
		t.Error("only the items before a crash are unsure")
	}
	q.NoteLostConsumer()
	if !is(Item{ID: 2, Returned: true}) || is(Item{ID: 3}) || is(Item{ID: 4, Returned: true}) {
		t.Error("only the returns of a lost consumer are unsure")
	}
}
