package queue

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// A queue that is offered each item by PassOn first behaves like a queue that gets all items by Enqueue.
func TestPassOnAgreesWithEnqueue(t *testing.T) {
	t.Run("transient", func(t *testing.T) { compareWithEnqueue(t, (*Queue).PassOn, !stored) })
	t.Run("stored", func(t *testing.T) { compareWithEnqueue(t, (*Queue).PassOnStored, stored) })
}

const stored = true

func compareWithEnqueue(t *testing.T, passOn func(*Queue, *Item) bool, durable bool) {
	seed, passed := seed.Logged(t), 0
	for round := range uint64(4000) {
		want := playArrivals(rand.New(rand.NewPCG(seed, round)), durable, func(q *Queue, it *Item) { q.Enqueue(0, it) })
		got := playArrivals(rand.New(rand.NewPCG(seed, round)), durable, func(q *Queue, it *Item) {
			if passOn(q, it) {
				passed++
			} else {
				q.Enqueue(0, it)
			}
		})
		if got != want {
			t.Fatalf("round %d, with PassOn:\n%s\nwithout:\n%s", round, got, want)
		}
	}
	if passed < 1000 {
		t.Errorf("only %d items were passed on", passed)
	}
}

// A countedRoom is a Room of a fixed size.
type countedRoom struct{ used, limit int }

func (r *countedRoom) Fits(bytes int) bool { return r.used+bytes <= r.limit }
func (r *countedRoom) Add(bytes int)       { r.used += bytes }
func (r *countedRoom) Await(int)           {}

// playArrivals lets items and consumers come and go, and returns all that can be observed.
func playArrivals(r *rand.Rand, durable bool, enqueue func(*Queue, *Item)) string {
	rarely := func() bool { return r.IntN(5) == 0 }
	q := New(Options{NoDeadLetter: true, SingleActive: rarely(), LastValue: rarely(), MaxPriority: uint8(r.IntN(3)), GroupBuckets: r.Uint32N(2)})
	flow, room := &Flow{}, &countedRoom{limit: r.IntN(8) * roomStep}
	flow.SetLimit(r.IntN(4))
	var consumers []*Consumer
	var out strings.Builder
	for step := range 40 {
		buffer := []byte{byte(step)}
		switch n := r.IntN(12); {
		case len(consumers) == 0 || n == 0:
			o := ConsumerOptions{Owner: room, NoAck: rarely(), Final: !rarely(), Limit: r.IntN(4), Credited: rarely(), Passive: rarely()}
			if rarely() {
				o.Flow = flow
			}
			if rarely() {
				o.Filter = func(it *Item) (bool, int) { return it.ID%2 == 0, 0 }
			}
			consumers = append(consumers, q.AddConsumer(o))
		case n == 1:
			consumers[0].Remove(Release)
			consumers = consumers[1:]
		case n == 2:
			q.OnHold = rarely()
		case n < 6:
			consumers[0].Settle(1, 40, Outcome(r.IntN(4)))
		default:
			enqueue(q, &Item{
				Message: &message.Message{Payload: buffer}, Size: 1 + r.Uint32N(3)*roomStep/2, Key: r.Uint64N(3), Flags: flagged(Shared, rarely()),
				Durable: durable, Ref: Ref{Index: uint64(step)},
			})
		}
		if !rarely() {
			q.Pump(0)
		}
		q.Effects.Take(func(c *Consumer, deliveries []Delivery) {
			for _, d := range deliveries {
				if d.Durable && d.Message == nil { // as the log has it
					d.Message = &message.Message{Payload: []byte{byte(d.Ref.Index)}}
				}
				fmt.Fprintln(&out, "consumer", slices.Index(consumers, c), "gets", d.ID, d.Tag, d.Message.Payload[0])
			}
		})
		buffer[0] = 0xff
		published, delivered, settled := q.Totals.Published, q.Totals.Delivered, q.Totals.Settled
		fmt.Fprintln(&out, q.Ready(), q.Unacked(), q.MemoryBytes(), published, delivered, settled, room.used)
	}
	return out.String()
}
