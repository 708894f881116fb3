package queue

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// TestBrowsingAgainstModel plays random operations on a queue: messages come, also behind later ones, as those of
// transactions do; consumers take them and give them back; the queue is restored from a snapshot. A browser that joins sees
// all ready messages in order, then the new ones, and nothing twice.
func TestBrowsingAgainstModel(t *testing.T) {
	playRounds(t, seed.Rounds[uint64](8), func(r *rand.Rand, _ uint64) { newLibrary(t, r).play() })
}

// library is a queue with consumers and browsers, and its expected contents.
type library struct {
	*testing.T
	rand     *rand.Rand
	queue    *Queue
	options  Options
	next     uint64
	late     []Item           // have their ID and are on their way
	waiting  map[uint64]*Item // by ID
	taker    *Consumer
	held     map[uint64]Item // by tag of the taker
	browsers []*browser
}

type browser struct {
	state *Consumer
	shown []uint64
	since map[uint64]bool // by ID: came after the browser, or waited then, and has not been taken
}

func newLibrary(t *testing.T, r *rand.Rand) *library {
	s := &library{T: t, rand: r, next: 1, waiting: map[uint64]*Item{}, held: map[uint64]Item{}}
	s.options = Options{NoDeadLetter: true, MaxPriority: uint8(r.IntN(3) * 2), HasDeliveryLimit: r.IntN(2) == 0, DeliveryLimit: 1000}
	s.queue = New(s.options)
	return s
}

func (s *library) play() {
	limit := []int{10, 100, 1000}[s.rand.IntN(3)]
	for range 150 {
		switch s.rand.IntN(12) {
		case 0, 1, 2:
			s.publish(1 + s.rand.IntN(limit))
		case 3:
			s.arrive()
		case 4, 5:
			s.consume(1 + s.rand.IntN(limit))
		case 6, 7, 8:
			s.settle()
		case 9:
			s.restart()
		case 10:
			s.leave()
		case 11:
			s.browse()
		}
		s.pump()
		s.check()
		if s.Failed() {
			return
		}
	}
}

func (s *library) publish(n int) {
	durable := s.rand.IntN(4) > 0
	for range n {
		it := Item{ID: s.next, Message: &message.Message{Owned: true}, Durable: durable, Size: 10, Priority: uint8(s.rand.IntN(6)), Ref: Ref{Index: s.next, Share: 10}}
		s.next++
		if s.rand.IntN(10) == 0 {
			s.late = append(s.late, it)
			continue
		}
		s.queue.Enqueue(0, &it)
		s.wait(it)
	}
}

// arrive ends the transactions of some messages.
func (s *library) arrive() {
	s.late = slices.DeleteFunc(s.late, func(it Item) bool {
		if s.rand.IntN(2) == 0 {
			return false
		}
		s.queue.Enqueue(0, &it)
		s.wait(it)
		return true
	})
}

func (s *library) wait(it Item) {
	s.waiting[it.ID] = &it
	for _, b := range s.browsers {
		b.since[it.ID] = true
	}
}

func (s *library) consume(n int) {
	if s.taker == nil {
		s.taker = s.queue.AddConsumer(ConsumerOptions{Passive: true})
	}
	want := s.order()
	for range n {
		d, _, ok := s.taker.Get(0, AnySize)
		if !ok {
			if len(want) > 0 {
				s.Errorf("the queue is empty, and must have %d items", len(want))
			}
			return
		}
		if d.ID != want[0] {
			s.Errorf("item %d came, and not %d", d.ID, want[0])
		}
		delete(s.waiting, d.ID)
		for _, b := range s.browsers {
			delete(b.since, d.ID)
		}
		s.held[d.Tag] = d.Item
		want = want[1:]
	}
}

func (s *library) settle() {
	for tag, it := range s.held {
		o := []Outcome{Accept, Reject, Requeue, Requeue, Release}[s.rand.IntN(5)]
		s.taker.Settle(tag, tag, o)
		if delete(s.held, tag); o >= Requeue {
			s.waiting[it.ID] = &it
		}
	}
}

// restart rebuilds the queue from a snapshot. Consumers are gone, and their unacked messages are requeued.
func (s *library) restart() {
	again := New(s.options)
	snapshot := s.queue.Snapshot(nil)
	snapshot.Blocks(func(b []byte) {
		if err := again.RestoreBlock(b, func(*Item) {}); err != nil {
			s.Fatal(err)
		}
	})
	again.SkipIDs(snapshot.Next())
	for _, it := range s.held {
		s.waiting[it.ID] = &it
	}
	maps.DeleteFunc(s.waiting, func(_ uint64, it *Item) bool { return !it.Durable })
	s.queue, s.taker, s.held, s.browsers, s.late = again, nil, map[uint64]Item{}, nil, nil
}

func (s *library) leave() {
	if s.taker != nil {
		s.taker.Remove(Requeue)
		for _, it := range s.held {
			s.waiting[it.ID] = &it
		}
		s.taker, s.held = nil, map[uint64]Item{}
	}
	if n := len(s.browsers); n > 2 {
		s.browsers[0].state.Remove(Release)
		s.browsers = s.browsers[1:]
	}
}

// order returns the ready items in delivery order.
func (s *library) order() []uint64 {
	level := func(id uint64) uint8 { return min(s.waiting[id].Priority, s.options.MaxPriority) }
	return slices.SortedFunc(maps.Keys(s.waiting), func(a, b uint64) int { return cmp.Or(cmp.Compare(level(b), level(a)), cmp.Compare(a, b)) })
}

func (s *library) browse() {
	b := &browser{since: map[uint64]bool{}}
	b.state = s.queue.AddConsumer(ConsumerOptions{Browse: true, Owner: b})
	s.browsers = append(s.browsers, b)
	s.pump()
	if want := s.order(); !slices.Equal(b.shown, want) {
		s.Errorf("a browser is shown %d items, %v, and must be shown %d, %v", len(b.shown), b.shown, len(want), want)
	}
	for id := range s.waiting {
		b.since[id] = true
	}
}

func (s *library) pump() {
	for again := true; again; again = s.queue.Examining() {
		s.queue.Examine(0)
		for more := true; more; more = s.queue.DeliverMore(0) {
			s.queue.Effects.Take(func(c *Consumer, ds []Delivery) {
				for _, d := range ds {
					b := c.Owner.(*browser)
					b.shown = append(b.shown, d.ID)
				}
			})
		}
	}
}

func (s *library) check() {
	if s.queue.Ready() != len(s.waiting) {
		s.Errorf("%d items wait, and the queue reports %d", len(s.waiting), s.queue.Ready())
	}
	for _, b := range s.browsers {
		shown := make(map[uint64]bool, len(b.shown))
		for _, id := range b.shown {
			if shown[id] {
				s.Errorf("item %d is shown twice", id)
			}
			shown[id] = true
		}
		for id := range b.since {
			if !shown[id] {
				s.Errorf("item %d waits, and is not shown", id)
			}
		}
	}
}
