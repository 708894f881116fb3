package queue

import (
	"math/rand/v2"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// TestDeathsAreBounded plays random publishes, settlements and expiries on queues of all kinds, whose owner finishes dead items now
// and then. No more than maxDeaths are unfinished, beside those for which publishes made room, no consumer gets an expired item, and in the end everything has left for a reason.
func TestDeathsAreBounded(t *testing.T) {
	seed := seed.Logged(t)
	for round := range uint64(24) {
		r := rand.New(rand.NewPCG(seed, round))
		o := Options{NoDeadLetter: round%2 == 0, MaxPriority: uint8(round / 2 % 2 * 3), GroupBuckets: uint32(round / 4 % 2 * 5)}
		q := New(o)
		getter := q.AddConsumer(ConsumerOptions{Passive: true, NoAck: true})
		taker := q.AddConsumer(ConsumerOptions{NoAck: true, Limit: 1})
		now, published, delivered, died, unfinished, granted := int64(0), 0, 0, 0, 0, 0
		take := func() {
			gone, dead := q.Effects.Take(func(_ *Consumer, ds []Delivery) {
				delivered += len(ds)
				for i := range ds {
					if ds[i].expired(now) {
						t.Fatalf("round %d: item %d was delivered at %d and had expired at %d", round, ds[i].ID, now, ds[i].Expiry)
					}
				}
			})
			n := q.Deaths.TakeCount() + len(dead)
			if n > len(gone)+len(dead) {
				t.Fatalf("round %d: %d items died, %d left", round, n, len(gone)+len(dead))
			}
			died, unfinished = died+n, unfinished+n
			if unfinished > maxDeaths+granted {
				t.Fatalf("round %d: %d dead items are unfinished, %d beyond the bound were allowed", round, unfinished, granted)
			}
			if unfinished < maxDeaths {
				granted = 0
				if o.NoDeadLetter {
					granted = 2 // by the newest publish
				}
			}
		}
		finish := func(n int) {
			unfinished -= n
			if q.Deaths.Finish(n) {
				q.Pump(now)
			}
			take()
		}
		for range 40 {
			taker.Pause(true)
			for range r.IntN(1000) {
				published++
				if o.NoDeadLetter {
					granted += 2
				}
				q.Enqueue(now, &Item{Message: &message.Message{Owned: true}, Durable: true, Key: r.Uint64N(20), Priority: uint8(r.IntN(4)), Expiry: now + r.Int64N(200)})
				take()
			}
			now += r.Int64N(100)
			if d, _, ok := getter.Get(now, AnySize); ok {
				delivered++
				if d.expired(now) {
					t.Fatalf("round %d: an expired item was got", round)
				}
			}
			take()
			taker.Pause(r.IntN(4) > 0)
			q.Pump(now)
			take()
			if r.IntN(8) == 0 {
				finish(r.IntN(unfinished + 1))
			}
		}
		now += 1000
		q.Configure(Options{NoDeadLetter: o.NoDeadLetter, HasMaxLength: true, GroupBuckets: o.GroupBuckets})
		q.Pump(now)
		take()
		for q.Ready() > 0 && unfinished > 0 {
			finish(unfinished)
		}
		if q.Ready() != 0 || published != delivered+died {
			t.Fatalf("round %d: of %d items %d were delivered, %d died and %d wait", round, published, delivered, died, q.Ready())
		}
	}
}

// TestManyExpireTogether: those beyond the bound stay until there is room, and the queue's owner needs no timer for them.
func TestManyExpireTogether(t *testing.T) {
	q := New(Options{})
	const count = maxDeaths + 10
	for range count {
		q.Enqueue(0, &Item{Message: &message.Message{Owned: true}, Durable: true, Expiry: 5})
	}
	q.Enqueue(0, &Item{Message: &message.Message{Owned: true}, Durable: true})
	none := func(*Consumer, []Delivery) { t.Error("a message was delivered") }
	q.Pump(5)
	if _, dead := q.Effects.Take(none); len(dead) != maxDeaths || q.Ready() != 11 || q.Deadline() != 0 {
		t.Errorf("%d died, %d wait, the next at %d", len(dead), q.Ready(), q.Deadline())
	}
	c := q.AddConsumer(ConsumerOptions{NoAck: true})
	q.Pump(5)
	if _, dead := q.Effects.Take(none); len(dead) != 0 {
		t.Errorf("%d more died", len(dead))
	}
	if !q.Deaths.Finish(10) {
		t.Error("there is room, and Pump is not to be called")
	}
	q.Pump(5)
	got := 0
	if _, dead := q.Effects.Take(func(to *Consumer, ds []Delivery) { got += len(ds) }); len(dead) != 10 || got != 1 || c.Unsettled() != 0 {
		t.Errorf("%d died and %d were delivered", len(dead), got)
	}
	if q.Deaths.Finish(maxDeaths) {
		t.Error("nothing waits to die, and Pump is to be called")
	}
}

// TestOverflowBehindBegunExchanges: deliveries of QoS 2 that came back stay in their order, and the queue stays near its limit.
func TestOverflowBehindBegunExchanges(t *testing.T) {
	const begun, limit = 1000, 100
	q := New(Options{NoDeadLetter: true, KeepSent: true, HasMaxLength: true, MaxLength: limit})
	c := q.AddConsumer(ConsumerOptions{})
	for i := range 20 * begun {
		if i == begun {
			c.Remove(Release)
		}
		q.Enqueue(0, &Item{Message: &message.Message{Owned: true}, QoS: 2})
		if q.Ready() > begun+limit+begun/8 {
			t.Fatalf("%d items wait", q.Ready())
		}
	}
	c = q.AddConsumer(ConsumerOptions{Passive: true})
	for id := uint64(1); id <= begun; id++ {
		if d, _, _ := c.Get(0, AnySize); d.ID != id {
			t.Fatalf("item %d in place of %d", d.ID, id)
		}
	}
}
