package queue

import (
	"slices"
	"testing"
)

// Heavy filters run once for each item, and only a few times between two renewals, however the item comes to them.
func TestFiltersKeepToTheirEffort(t *testing.T) {
	const items, perSlice = 40, 4
	for name, c := range map[string]struct {
		ConsumerOptions
		matches bool
		groups  uint32
	}{
		"matching": {matches: true}, "not matching": {}, "grouped": {matches: true, groups: 4},
		"browsing": {ConsumerOptions: ConsumerOptions{Browse: true}, matches: true}, "discarding": {ConsumerOptions: ConsumerOptions{Discard: true}},
	} {
		for _, waiting := range []int{0, items} {
			q, calls := New(Options{NoDeadLetter: true, GroupBuckets: c.groups}), 0
			q.Effort = new(Effort)
			c.Filter = func(*Item) (bool, int) { calls++; return c.matches, maxEffort / perSlice }
			for i := range items + 1 {
				if i == waiting {
					q.AddConsumer(c.ConsumerOptions)
					q.Pump(0)
				}
				if i < items {
					q.Enqueue(0, &Item{Durable: true, Key: 1})
				}
			}
			var got []uint64
			for slice := 1; ; slice++ {
				q.Effects.Take(func(_ *Consumer, ds []Delivery) {
					for _, d := range ds {
						got = append(got, d.ID)
					}
				})
				if calls > slice*perSlice || slice > items {
					t.Fatalf("%s, %d waiting: %d calls in %d slices", name, waiting, calls, slice)
				}
				if !q.Examining() {
					break
				}
				q.Effort.Renew()
				q.Examine(0)
			}
			if calls != items || c.matches && len(got) != items || !slices.IsSorted(got) {
				t.Errorf("%s, %d waiting: %d calls have selected %v", name, waiting, calls, got)
			}
		}
	}
}

// An item waits for the filter of a consumer that comes first, and does not go to one of a lower priority meanwhile.
func TestWaitingFilterKeepsItsPriority(t *testing.T) {
	q := New(Options{NoDeadLetter: true})
	q.Effort = new(Effort)
	first := q.AddConsumer(ConsumerOptions{Priority: 1, Filter: func(*Item) (bool, int) { return true, maxEffort }})
	q.AddConsumer(ConsumerOptions{})
	q.Enqueue(0, &Item{Durable: true})
	q.Enqueue(0, &Item{Durable: true})
	q.Effort.Renew()
	if q.Examine(0); first.Unsettled() != 2 {
		t.Errorf("the first consumer has %d of 2 items", first.Unsettled())
	}
}

func TestItemOfAFilterThatGivesUpIsNotLost(t *testing.T) {
	for _, discard := range []bool{false, true} {
		q := New(Options{NoDeadLetter: true})
		c := q.AddConsumer(ConsumerOptions{Discard: discard, Filter: func(*Item) (bool, int) { return !discard, MaxCost + 1 }})
		if q.Enqueue(0, &Item{Durable: true}); q.Ready()+c.Unsettled() != 1 || (c.Unsettled() == 1) != discard {
			t.Errorf("discard %v: %d ready, %d delivered", discard, q.Ready(), c.Unsettled())
		}
	}
}
