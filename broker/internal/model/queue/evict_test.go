package queue

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// A twin is a queue with a consumer and a scratch file, in which each message is a run.
type twin struct {
	*Queue
	consumer *Consumer
	runs     map[uint64]*message.Message
	lastRun  uint64
	got      []*message.Message
}

func newTwin(o Options) *twin {
	w := &twin{Queue: New(o), runs: make(map[uint64]*message.Message)}
	w.consumer = w.AddConsumer(ConsumerOptions{Limit: 1})
	return w
}

func (w *twin) evict(most int) bool {
	return w.Evict(func(m *message.Message) (Ref, bool) {
		if most == 0 {
			return Ref{}, false
		}
		most--
		w.lastRun++
		w.runs[w.lastRun] = m
		return SpilledAt(w.lastRun, 0), true
	})
}

func (w *twin) step(t *testing.T) {
	t.Helper()
	w.Pump(0)
	for more := true; more; more = w.DeliverMore(0) {
		w.Effects.Take(func(_ *Consumer, ds []Delivery) {
			for _, d := range ds {
				if d.IsSpilled() {
					d.Message = w.runs[d.Ref.Run()]
				}
				w.got = append(w.got, d.Message)
			}
		})
	}
	for _, run := range w.Effects.TakeReleased() {
		if w.runs[run] == nil {
			t.Fatalf("run %d is released twice", run)
		}
		delete(w.runs, run)
	}
	w.Effects.Release()
}

func TestEvictionChangesNoDelivery(t *testing.T) {
	for _, o := range []Options{{}, {MaxPriority: 3}, {HasMaxLength: true, MaxLength: 2000}, {LastValue: true}} {
		o.NoDeadLetter = true
		rng := seed.Rand(t)
		plain, evicted := newTwin(o), newTwin(o)
		for range 300 {
			change := randomChange(rng)
			for _, w := range []*twin{plain, evicted} {
				change(w)
				w.step(t)
			}
			if rng.IntN(3) == 0 {
				evicted.evict(rng.IntN(1500))
			}
			if plain.Size() != evicted.Size() || plain.Ready() != evicted.Ready() {
				t.Fatalf("%+v: %d bytes and %d ready items, want %d and %d", o, evicted.Size(), evicted.Ready(), plain.Size(), plain.Ready())
			}
		}
		if !slices.Equal(plain.got, evicted.got) {
			t.Errorf("%+v: the deliveries differ", o)
		}
		if !evicted.evict(math.MaxInt) || evicted.MemoryBytes() != 0 || len(evicted.runs) != evicted.Ready()+evicted.Unacked() {
			t.Errorf("%+v: %d bytes stay in memory, and %d runs are kept for %d items", o, evicted.MemoryBytes(), len(evicted.runs), evicted.Ready()+evicted.Unacked())
		}
		evicted.Snapshot(nil).Each(func(it *Item) { t.Fatalf("the snapshot has the transient item %d", it.ID) })
	}
}

func randomChange(rng *rand.Rand) func(*twin) {
	n := rng.IntN(1200)
	switch rng.IntN(5) {
	case 0:
		return func(w *twin) { w.consumer.SetLimit(n + 1) }
	case 1:
		return func(w *twin) { w.consumer.Settle(0, math.MaxUint64, Accept) }
	case 2:
		return func(w *twin) {
			w.consumer.Remove(Requeue)
			w.consumer = w.AddConsumer(ConsumerOptions{Limit: 1})
		}
	}
	items := make([]Item, n/4)
	for i := range items {
		m := &message.Message{Owned: true}
		items[i] = Item{Message: m, Size: rng.Uint32N(100), Priority: uint8(rng.IntN(4)), Key: rng.Uint64N(5000)}
	}
	return func(w *twin) {
		for _, it := range items {
			w.Enqueue(0, &it)
		}
	}
}

func TestEvictedBacklogTakesFewBytesForEachItem(t *testing.T) {
	w := newTwin(Options{})
	const n = 3000
	for i := range n {
		w.Enqueue(0, &Item{Message: &message.Message{Owned: true}, Size: 1000})
		if i%10 == 9 {
			w.evict(math.MaxInt)
		}
	}
	if bytes, pages := w.IndexBytes(), len(w.levels[0].pages); bytes > n*(packedBytes+1) || pages > n/pageItems+1 {
		t.Errorf("%d items take %d bytes in %d pages", n, bytes, pages)
	}
}
