package queue

import (
	"slices"
	"testing"
)

func TestRepeatedDeliveriesWaitForRoom(t *testing.T) {
	q, room := New(Options{}), &countedRoom{limit: 100 * roomStep}
	c := q.AddConsumer(ConsumerOptions{})
	c.Owner = room
	take := func() (tags []uint64) {
		q.Pump(0)
		q.Effects.Take(func(_ *Consumer, ds []Delivery) {
			for _, d := range ds {
				tags = append(tags, d.Tag)
			}
		})
		return tags
	}
	q.Enqueue(0, &Item{Size: 2 * roomStep})
	held := take()
	room.limit = 0
	c.Redeliver(held, false)
	got := take()
	q.Enqueue(0, &Item{Size: 1})
	if got = append(got, take()...); len(got) > 0 {
		t.Fatalf("without room, the consumer gets %v", got)
	}
	room.limit = 100 * roomStep
	c.EndStarvation()
	if got := take(); !slices.Equal(got, []uint64{1, 2}) {
		t.Errorf("with room, the consumer gets %v", got)
	}
}

func TestGetLeavesAnItemThatIsTooLarge(t *testing.T) {
	for name, o := range map[string]Options{"plain": {}, "groups": {GroupBuckets: 8}, "exclusive groups": {Work: &WorkOptions{ExclusiveGroups: true}}} {
		q := New(o)
		c := q.AddConsumer(ConsumerOptions{Passive: true})
		q.Enqueue(0, &Item{Size: 100, Key: 1})
		q.Enqueue(0, &Item{Size: 1, Key: 1})
		if d, _, ok := c.Get(0, 99); ok || d.Size != 100 {
			t.Errorf("%s: got %v and a size of %d", name, ok, d.Size)
		}
		if d, _, ok := c.Get(0, 100); !ok || d.Size != 100 || d.Returned {
			t.Errorf("%s: got %v and %+v", name, ok, d)
		}
	}
}
