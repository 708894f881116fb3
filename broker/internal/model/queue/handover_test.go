package queue

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// handOver runs the commands of testdata/handover.txt, and reports whether the words are one. A run is TAG:ID:LENGTH[:COUNT], and
// keep-order takes the mark of each consumer as NAME=ID.
func (s *stage) handOver(words []string, number func(name string) int64) bool {
	q, c := s.queue, s.consumers[words[min(1, len(words)-1)]]
	switch words[0] {
	case "hold":
		q.OnHold = words[1] == "on"
	case "rewind":
		c.Rewind(uint64(number("tag")))
		c.Pause(true)
	case "adopt":
		c.Adopt(runsOf(words), uint64(number("next")))
	case "runs":
		runs, next := c.Runs()
		fmt.Fprintf(&s.out, "%v next=%d\n", runs, next)
	case "locate":
		n, done := q.Locate(c, runsOf(words)[0], func(holder *Consumer, tags Range) {
			if fmt.Fprintf(&s.out, "%v has %v\n", cmp.Or(holder.Owner, any("stand-in")), tags); slices.Contains(words, "accept") {
				holder.Settle(tags.From, tags.To, Accept)
			}
		})
		done()
		fmt.Fprintf(&s.out, "located %d\n", n)
	case "continue":
		p := Progress{Given: uint32(number("given")), UpTo: uint32(number("up-to")), Marks: Marks{{ID: uint64(number("mark"))}}}
		if tag := number("again"); tag != 0 {
			p.Again = []uint64{uint64(tag)}
		}
		c.Continue(p)
	case "keep-order": // as a new leader does when it has all registrations
		q.OnHold = false
		q.KeepOrder(func(c *Consumer) Marks { return Marks{{ID: uint64(number(c.Owner.(string)))}} })
	default:
		return false
	}
	q.Pump(s.now)
	return true
}

func runsOf(words []string) (runs []Run) {
	for _, w := range words {
		if parts := strings.Split(w, ":"); len(parts) >= 3 {
			var n [4]uint64
			for i, part := range parts {
				n[i], _ = strconv.ParseUint(part, 10, 64)
			}
			runs = append(runs, Run{Tag: n[0], ID: n[1], Length: uint32(n[2]), Count: uint32(n[3])})
		}
	}
	return runs
}

func TestSortConsumers(t *testing.T) {
	q := New(Options{})
	for order, priority := range []int{0, math.MinInt, 0, math.MaxInt} {
		q.AddConsumer(ConsumerOptions{Priority: priority, Owner: order})
	}
	q.Consumers.Sort(func(a, b *Consumer) int { return b.Owner.(int) - a.Owner.(int) })
	for i, want := range []int{3, 2, 0, 1} {
		if got := slices.Collect(q.Consumers.all())[i].Owner; got != want {
			t.Errorf("consumer %v is at place %d, want %d", got, i, want)
		}
	}
}

// TestHandoverSurvivesNonsense plays reports that no node would make. No item is lost or doubled.
func TestHandoverSurvivesNonsense(t *testing.T) {
	seed := seed.Logged(t)
	for round := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, round))
		coin := func() bool { return r.IntN(2) == 0 }
		number := func() uint64 {
			return [...]uint64{1 + r.Uint64N(30), 1 + r.Uint64N(30), 1 << 40, math.MaxInt64 - 30}[r.IntN(4)]
		}
		run := func() Run {
			return Run{Tag: number(), ID: number(), Length: 1 + r.Uint32N(20), Count: r.Uint32N(2) * math.MaxUint32}
		}
		marks := func(*Consumer) Marks { return Marks{{uint8(r.Uint32()), number()}} }
		const items = 25
		q := New(Options{NoDeadLetter: true, MaxPriority: uint8(r.IntN(3)), GroupBuckets: r.Uint32N(2) * 4, SingleActive: r.IntN(4) == 0})
		for range items {
			q.Enqueue(0, &Item{Message: &message.Message{Owned: true}, Key: r.Uint64N(4), Priority: uint8(r.IntN(3)), Durable: coin()})
		}
		var all []*Consumer
		for range 30 {
			if len(all) == 0 || r.IntN(6) == 0 {
				all = append(all, q.AddConsumer(ConsumerOptions{Limit: r.IntN(6) - 1, Credited: coin(), Passive: r.IntN(4) == 0, Browse: r.IntN(8) == 0}))
				all[len(all)-1].Adopt([]Run{run(), run()}, number())
			}
			switch c := all[r.IntN(len(all))]; r.IntN(6) {
			case 0:
				c.Rewind(number())
			case 1:
				_, done := q.Locate(c, run(), func(c *Consumer, tags Range) { c.Settle(tags.From, tags.To, Release) })
				done()
			case 2:
				c.Continue(Progress{Given: r.Uint32(), UpTo: r.Uint32(), Drain: coin(), Again: []uint64{number(), 0}, Marks: marks(c)})
			case 3:
				q.KeepOrder(marks)
			case 4:
				c.Claim([]uint64{number(), number(), 0, math.MaxUint64})
			case 5:
				c.Grant(r.Uint32(), coin(), coin())
			}
			q.Pump(0)
			q.Effects.Take(func(*Consumer, []Delivery) {})
			q.ReportCredit(func(*Consumer, Credit) {})
		}
		for _, c := range all {
			c.Remove(Release)
		}
		if q.Ready() != items || q.Unacked() != 0 {
			t.Fatalf("seed %d round %d: %d ready and %d unacked of %d", seed, round, q.Ready(), q.Unacked(), items)
		}
	}
}

// TestKeepOrderSeesPendingDeliveries: a consumer is past an item although its sink does not have the later one yet.
func TestKeepOrderSeesPendingDeliveries(t *testing.T) {
	q := New(Options{})
	first, second := q.AddConsumer(ConsumerOptions{}), q.AddConsumer(ConsumerOptions{})
	for range 2 {
		q.Enqueue(0, &Item{Message: new(message.Message)})
	}
	first.Pause(true)
	first.Rewind(1)
	q.KeepOrder(func(*Consumer) Marks { return nil })
	q.Pump(0)
	if got := second.pending.all(); len(got) != 2 || got[1].ID != 1 || !got[1].Returned {
		t.Errorf("deliveries %+v", got)
	}
}
