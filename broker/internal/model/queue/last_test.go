package queue

import (
	"math/rand/v2"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// TestLastValuesAgainstModel plays random operations on a queue of last values, and compares the ready messages with the
// newest message of each key that is not finished, both in the queue and in one restored from a snapshot and the log.
func TestLastValuesAgainstModel(t *testing.T) {
	playRounds(t, 8, func(r *rand.Rand, _ uint64) { lastValues(t, r) })
}

func lastValues(t *testing.T, r *rand.Rand) {
	q := New(Options{NoDeadLetter: true, LastValue: true, MaxPriority: uint8(r.IntN(2) * 2)})
	keys := 1 + r.Uint64N(3000)
	newest, waiting, held := map[uint64]uint64{}, map[uint64]Item{}, map[uint64]Item{} // by key, by key, by tag
	var all, gone []Item                                                               // that came, that left
	var c *Consumer
	back := func(it Item) {
		if newest[it.Key] == 0 || newest[it.Key] <= it.ID {
			newest[it.Key] = it.ID
			waiting[it.Key] = it
		}
	}
	done := func(it Item) {
		if newest[it.Key] == it.ID {
			delete(newest, it.Key)
		}
	}
	take := func() {
		for more := true; more; more = q.DeliverMore(0) {
			left, _ := q.Effects.Take(func(_ *Consumer, ds []Delivery) {
				for _, d := range ds {
					if w, there := waiting[d.Key]; !there || w.ID != d.ID {
						t.Errorf("%d of key %d was given, %d waits", d.ID, d.Key, w.ID)
					}
					delete(waiting, d.Key)
					held[d.Tag] = d.Item
				}
			})
			gone = append(gone, left...)
		}
	}
	for range 200 {
		switch r.IntN(6) {
		case 0:
			if c == nil {
				c = q.AddConsumer(ConsumerOptions{Limit: 1 + r.IntN(500)})
				q.Pump(0)
			}
		case 1:
			if c != nil && r.IntN(4) == 0 {
				for tag := range c.held.next {
					if it, there := held[tag]; there {
						back(it)
					}
				}
				clear(held)
				c.Remove(Release)
				c = nil
			}
		case 2, 3:
			for range r.IntN(200) {
				it := Item{ID: q.NextID(), Key: 1 + r.Uint64N(keys), Priority: uint8(r.IntN(3)), Size: 1, Durable: true, Message: &message.Message{Owned: true}}
				all = append(all, it)
				newest[it.Key], waiting[it.Key] = it.ID, it
				q.Enqueue(0, &it)
				take()
			}
		default:
			for tag, it := range held {
				if r.IntN(3) > 0 {
					continue
				}
				delete(held, tag)
				if r.IntN(2) == 0 {
					done(it)
					c.Settle(tag, tag, Accept)
				} else {
					back(it)
					c.Settle(tag, tag, Release)
				}
				q.Pump(0)
				take()
			}
		}
		take()
		if q.Ready() != len(waiting) || q.Bytes() != int64(len(waiting)) || q.Unacked() != len(held) {
			t.Errorf("%d wait with %d bytes, and %d are held; want %d and %d", q.Ready(), q.Bytes(), q.Unacked(), len(waiting), len(held))
			return
		}
	}
	// The log has all enqueues and at least some of the removals.
	restored := New(Options{NoDeadLetter: true, LastValue: true, MaxPriority: q.options.MaxPriority})
	for _, it := range all {
		it.Message = nil
		restored.Restore(it)
	}
	for i, it := range gone {
		if i < len(gone)/2 || newest[it.Key] < it.ID {
			restored.Remove(it.ID, it.ID, func(*Item) {})
		}
	}
	snapshot := New(restored.options)
	if err := copyOf(q, snapshot); err != nil {
		t.Fatal(err)
	}
	for name, other := range map[string]*Queue{"log": restored, "snapshot": snapshot} {
		other.Pump(0)
		want := map[uint64]uint64{}
		q.Each(func(it *Item) { want[it.Key] = max(want[it.Key], it.ID) })
		n := 0
		other.Each(func(it *Item) {
			if n++; want[it.Key] != it.ID {
				t.Errorf("%s: %d of key %d waits, want %d", name, it.ID, it.Key, want[it.Key])
			}
		})
		if n != len(want) || other.Ready() != n {
			t.Errorf("%s: %d wait of %d keys", name, n, len(want))
		}
	}
}

// copyOf restores a snapshot of one queue into another.
func copyOf(from, to *Queue) (err error) {
	from.Snapshot(nil).Blocks(func(b []byte) {
		if e := to.RestoreBlock(b, func(*Item) {}); e != nil {
			err = e
		}
	})
	return err
}

// TestRoomForLastValues compares the room that a queue has for messages on their way with that of a queue to which they have come.
func TestRoomForLastValues(t *testing.T) {
	r := seed.Rand(t)
	const limit = 8
	q := New(Options{NoDeadLetter: true, LastValue: true, Overflow: RejectPublish, MaxLength: limit, HasMaxLength: true, MaxBytes: 50 * limit, HasMaxBytes: true})
	c := q.AddConsumer(ConsumerOptions{Passive: true})
	q.Pump(0)
	var coming []Item
	var bytes int64
	held := map[uint64]bool{} // by tag
	for range 20_000 {
		switch r.IntN(4) {
		case 0, 1:
			it := Item{ID: q.NextID() + uint64(len(coming)), Key: r.Uint64N(12), Size: 1 + r.Uint32N(100), Durable: true}
			coming, bytes = append(coming, it), bytes+int64(it.Size)
			q.AddPending(it.Key, it.Size)
		case 2:
			for len(coming) > 0 && r.IntN(3) > 0 {
				it := coming[0]
				coming, bytes = coming[1:], bytes-int64(it.Size)
				q.LastValues.RemovePending(it.Key, it.Size)
				q.Enqueue(0, &it)
			}
		case 3:
			if d, _, ok := c.Get(0, AnySize); ok {
				held[d.Tag] = true
			}
			for tag := range held {
				if r.IntN(2) == 0 {
					c.Settle(tag, tag, []Outcome{Accept, Release}[r.IntN(2)])
					delete(held, tag)
				}
			}
		}
		q.Effects.Take(func(*Consumer, []Delivery) {})
		waiting := map[uint64]uint32{} // size by key
		places, size := 0, int64(0)
		add := func(it *Item) {
			if it.Key == 0 {
				places, size = places+1, size+int64(it.Size)
				return
			}
			waiting[it.Key] = it.Size
		}
		for i := range q.levels {
			q.levels[i].each(add)
		}
		for i := range coming {
			add(&coming[i])
		}
		for _, n := range waiting {
			places, size = places+1, size+int64(n)
		}
		if want := places >= limit || size >= 50*limit; q.Full(len(coming), bytes) != want {
			t.Fatalf("the queue is full: %v; it will hold %d items of %d bytes", !want, places, size)
		}
	}
}
