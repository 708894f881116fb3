package queue

import (
	"slices"
	"testing"
)

// given takes a consumer's deliveries and returns their IDs.
func given(q *Queue) (ids []uint64) {
	q.Effects.Take(func(_ *Consumer, ds []Delivery) {
		for _, d := range ds {
			ids = append(ids, d.ID)
		}
	})
	return ids
}

// TestSuspend: a suspended consumer gets nothing and keeps its unacked messages. When it resumes, they are redelivered
// before any new ones, within its credit.
func TestSuspend(t *testing.T) {
	q := New(Options{})
	c := q.AddConsumer(ConsumerOptions{Credited: true})
	for range 6 {
		q.Enqueue(0, &Item{Durable: true, Size: 1})
	}
	c.Grant(3, false, false)
	q.Pump(0)
	if got := given(q); !slices.Equal(got, []uint64{1, 2, 3}) {
		t.Fatalf("given %v", got)
	}
	c.Suspend()
	c.Grant(10, false, false)
	q.Pump(0)
	if got := given(q); len(got) > 0 || q.Consumers.Active() != 0 || q.Consumers.Suspended() != 1 || q.Unacked() != 3 {
		t.Fatalf("suspended, and given %v; %d active, %d suspended, %d unacked", got, q.Consumers.Active(), q.Consumers.Suspended(), q.Unacked())
	}
	if h := c.Holdings(); !slices.Equal(h, []Holding{{1, 1}, {2, 2}, {3, 3}}) {
		t.Errorf("holds %v", h)
	}
	c.Settle(2, 2, Accept) // as long as it has its tags
	c.Reattach()
	c.Redeliver([]uint64{3, 2, 1}, false)
	c.Pause(false)
	c.Grant(3, false, false)
	q.Pump(0)
	if got := given(q); !slices.Equal(got, []uint64{3, 1, 4}) || q.Consumers.Active() != 1 || q.Consumers.Suspended() != 0 {
		t.Fatalf("back, and given %v; %d active, %d suspended", got, q.Consumers.Active(), q.Consumers.Suspended())
	}
	c.Suspend()
	c.Reattach()
	c.Redeliver([]uint64{4}, true)
	c.Pause(false)
	c.Grant(10, false, false)
	q.Pump(0)
	if got := given(q); !slices.Equal(got, []uint64{4}) {
		t.Fatalf("with nothing new, given %v", got)
	}
	c.Remove(Release)
	if q.Ready() != 5 || q.Unacked() != 0 || q.Consumers.Suspended() != 0 {
		t.Errorf("in the end %d wait, %d are unacked", q.Ready(), q.Unacked())
	}
}

// TestClaim: a consumer reclaims the items that it held before a restart, but only those that exist.
func TestClaim(t *testing.T) {
	q := New(Options{})
	for i := range uint64(2000) { // some of them are packed
		q.Restore(Item{ID: i + 1, Durable: true, Size: 1})
	}
	c := q.AddConsumer(ConsumerOptions{Credited: true})
	c.Claim([]uint64{700, 5, 9999})
	if h := c.Holdings(); !slices.Equal(h, []Holding{{1, 700}, {2, 5}}) || q.Ready() != 1998 || q.Unacked() != 2 {
		t.Fatalf("holds %v; %d wait, %d are unacked", h, q.Ready(), q.Unacked())
	}
	c.Remove(Release)
	if q.Ready() != 2000 {
		t.Errorf("in the end %d wait", q.Ready())
	}
}
