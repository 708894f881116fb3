package queue

import (
	"container/list"
	"errors"
	"fmt"
	"testing"
	"unsafe"

	"github.com/turnstone-mq/turnstone/internal/testkit/churn"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

const itemBytes = int(unsafe.Sizeof(Item{}))

// orderedItems is what a deque and a level have in common.
type orderedItems interface {
	len() int
	has(id uint64) bool
	front() *Item
	popFront() Item
	each(func(*Item))
}

// orderedStructure removes items in each of the ways that a queue has: from the front, by range and by sifting.
func orderedStructure(t *testing.T, s orderedItems, insert func(id uint64), removeRange func(first, last uint64, fn func(*Item)), sift func(uint64, func(*Item) verdict)) churn.Structure {
	return churn.Structure{
		Value: s,
		Add:   func(key int) { insert(uint64(key)) },
		Remove: func(key int) {
			id, got, n := uint64(key), uint64(0), s.len()
			switch {
			case key%4 != 0 && s.front().ID == id:
				got = s.popFront().ID
			case key%8 != 1:
				removeRange(id, id, func(it *Item) { got = it.ID })
			default:
				sift(id, func(it *Item) verdict {
					if it.ID != id {
						return stop
					}
					got = it.ID
					return take
				})
			}
			if got != id || s.len() != n-1 {
				t.Fatalf("removing %d took %d, and left %d of %d", id, got, s.len(), n)
			}
		},
		Has: func(key int) bool { return s.has(uint64(key)) },
		Keys: func() (keys []int) {
			s.each(func(it *Item) { keys = append(keys, int(it.ID)) })
			return keys
		},
	}
}

func TestDequeChurn(t *testing.T) {
	o := churn.Options{Returns: true, Sorted: true, FixedBytes: 1024, BytesPerKey: 4 * itemBytes, Peak: 5000, Replacements: 100_000}
	churn.Run(t, o, func(t *testing.T) churn.Structure {
		d := new(deque)
		s := orderedStructure(t, d,
			func(id uint64) { d.insert(Item{ID: id}) },
			func(first, last uint64, fn func(*Item)) { d.removeRange(first, last, fn) },
			func(first uint64, fn func(*Item) verdict) { d.sift(first, fn) })
		s.Check = func() error {
			used := 0
			for i := range d.ring {
				if d.ring[i].ID != 0 {
					used++
				}
			}
			if used != d.n || d.gap > 0 && (d.gapAt <= 0 || d.gapAt >= d.n) {
				return fmt.Errorf("%d places are used, with a gap of %d at %d", used, d.gap, d.gapAt)
			}
			return nil
		}
		return s
	})
}

func TestLevelChurn(t *testing.T) {
	for name, durable := range map[string]bool{"durable": true, "in memory": false} {
		t.Run(name, func(t *testing.T) {
			// A removal from the middle packs a page again, so the peak is a few pages.
			o := churn.Options{Returns: true, Sorted: true, FixedBytes: 2048, BytesPerKey: 4 * itemBytes, Peak: 5 * pageItems, Replacements: 30_000}
			churn.Run(t, o, func(t *testing.T) churn.Structure {
				l := &level{packs: true}
				s := orderedStructure(t, l, func(id uint64) { l.insert(Item{ID: id, Durable: durable, Ref: Ref{Index: id}}) }, l.removeRange, l.sift)
				s.Check = func() error {
					n, last := l.head.len()+l.tail.len(), uint64(0)
					for _, p := range l.pages {
						if p.n == 0 || p.n >= maxUnpacked || p.first <= last {
							return fmt.Errorf("a page has %d items from %d on, after one up to %d", p.n, p.first, last)
						}
						n, last = n+p.n, p.last
					}
					if n != l.n || l.tail.len() >= maxUnpacked {
						return fmt.Errorf("%d items, %d in the tail, are counted as %d", n, l.tail.len(), l.n)
					}
					return nil
				}
				return s
			})
		})
	}
}

// The deliveries of consumers that end come back one after another, in front of a backlog or among one another. All of them
// together move each item a few times, not once for each.
func TestDequeTakesReturnsInFewMoves(t *testing.T) {
	const returned, backlog = 1500, 1500
	for name, id := range map[string]func(i int) int{
		"oldest first":  func(i int) int { return 1 + i },
		"newest first":  func(i int) int { return returned - i },
		"two consumers": func(i int) int { return 1 + i%(returned/2)*2 + i/(returned/2) },
		"behind others": func(i int) int { return returned + 1 + backlog/2 + i },
	} {
		var d deque
		for i := range backlog {
			d.insert(Item{ID: uint64(returned + 1 + i + i/(backlog/2)*returned)})
		}
		places, moves := make([]*Item, 2*returned+backlog+1), 0
		for i := range returned {
			d.insert(Item{ID: uint64(id(i))})
			last := uint64(0)
			d.each(func(it *Item) {
				if it.ID <= last {
					t.Fatalf("%s: %d follows %d", name, it.ID, last)
				}
				if last = it.ID; places[it.ID] != it {
					places[it.ID] = it
					moves++
				}
			})
		}
		if d.len() != returned+backlog || moves > 10*d.len() {
			t.Errorf("%s: %d moves for %d items", name, moves, d.len())
		}
	}
}

// A consumer that selects takes one item at a time from a long backlog in memory.
func TestDequeSiftsInFewMoves(t *testing.T) {
	const n = 2000
	var d deque
	for i := range uint64(n) {
		d.insert(Item{ID: 1 + i})
	}
	places, moves := make([]*Item, n+1), 0
	for id := uint64(2); id < n; id += 2 {
		d.sift(id, func(it *Item) verdict {
			if it.ID == id {
				return take
			}
			return stop
		})
		d.each(func(it *Item) {
			if places[it.ID] != it {
				places[it.ID] = it
				moves++
			}
		})
	}
	if d.len() != n/2+1 || moves > 3*n {
		t.Errorf("%d moves leave %d items", moves, d.len())
	}
}

func TestHoldingChurn(t *testing.T) {
	const slotBytes = int(unsafe.Sizeof(held{}))
	churn.Run(t, churn.Options{Sorted: true, FixedBytes: 1024*slotBytes + 256, BytesPerKey: 17 * slotBytes}, func(t *testing.T) churn.Structure {
		h := new(holding)
		return churn.Structure{
			Value: h,
			Add: func(key int) {
				if tag, kept := h.add(&Item{ID: uint64(key)}); tag != uint64(key) || kept.ID != tag {
					t.Fatalf("delivery %d has tag %d and item %d", key, tag, kept.ID)
				}
			},
			Remove: func(key int) {
				got := uint64(0)
				if h.each(uint64(key), uint64(key), func(it *Item) { got += it.ID }); got != uint64(key) {
					t.Fatalf("tag %d has item %d", key, got)
				}
			},
			Has: func(key int) bool { return h.has(uint64(key), uint64(key)) },
			Keys: func() (keys []int) {
				h.visit(0, h.next, func(it *Item) { keys = append(keys, int(it.ID)) })
				if len(keys) != h.live {
					t.Fatalf("%d deliveries are counted as %d", len(keys), h.live)
				}
				return keys
			},
			Check: func() error {
				switch {
				case h.next-h.first > uint64(len(h.ring)):
					return fmt.Errorf("a range can have %d tags in a ring of %d", h.next-h.first, len(h.ring))
				case h.old != nil && len(h.old) == 0:
					return errors.New("an empty map is kept")
				}
				return nil
			},
		}
	})
}

// After a change of the leader all deliveries are in the map. Reading one of them must not list the others.
func TestHoldingFindsOneOldTag(t *testing.T) {
	h := holding{first: 10_000, next: 10_000}
	for tag := range uint64(5000) {
		h.restore(1+tag, Item{ID: 1 + tag})
	}
	got := uint64(0)
	allocations := testing.AllocsPerRun(10, func() { h.visit(77, 77, func(it *Item) { got = it.ID }) })
	if got != 77 || allocations > 1 { // the item that the function may change
		t.Errorf("found item %d with %v allocations", got, allocations)
	}
}

func TestSettlingChurn(t *testing.T) {
	churn.Run(t, churn.Options{FIFO: true, Sorted: true, FixedBytes: 5000 * itemBytes, BytesPerKey: 8 * itemBytes}, func(t *testing.T) churn.Structure {
		s := new(Settling)
		return churn.Structure{
			Value: s,
			Add:   func(key int) { s.Add([]Item{{ID: uint64(key)}}) },
			Remove: func(key int) {
				if got := s.Items()[0].ID; got != uint64(key) {
					t.Fatalf("the oldest is %d, want %d", got, key)
				}
				s.Drop(1)
			},
			Keys: func() (keys []int) {
				for _, it := range s.Items() {
					keys = append(keys, int(it.ID))
				}
				return keys
			},
		}
	})
}

func BenchmarkHoldingAgainstMap(b *testing.B) {
	const prefetch = 256
	churn.Benchmark(b, "holding", prefetch, churn.Rising, func() churn.Structure {
		var h holding
		return churn.Structure{
			Add:    func(int) { h.add(&Item{}) },
			Remove: func(key int) { h.each(uint64(key), uint64(key), func(*Item) {}) },
			Has:    func(key int) bool { return h.has(uint64(key), 0) },
		}
	})
	churn.Benchmark(b, "map", prefetch, churn.Rising, func() churn.Structure {
		return churn.Map(func(key int) uint64 { return uint64(key) }, func(int) Item { return Item{} })
	})
}

func BenchmarkLevelAgainstList(b *testing.B) {
	for _, size := range []int{100, 100_000} {
		item := func(key int) Item {
			return Item{ID: uint64(key), Durable: true, Size: 256, Ref: Ref{Index: uint64(key / 50), Share: 256}}
		}
		churn.Benchmark(b, fmt.Sprint("level/", size), size, churn.Rising, func() churn.Structure {
			var l level
			return churn.Structure{Add: func(key int) { l.insert(item(key)) }, Remove: func(int) { l.popFront() }}
		})
		churn.Benchmark(b, fmt.Sprint("list/", size), size, churn.Rising, func() churn.Structure {
			var l list.List
			return churn.Structure{Add: func(key int) { l.PushBack(item(key)) }, Remove: func(int) { l.Remove(l.Front()) }}
		})
		churn.Benchmark(b, fmt.Sprint("slice/", size), size, churn.Rising, func() churn.Structure {
			var l []Item
			return churn.Structure{Add: func(key int) { l = append(l, item(key)) }, Remove: func(int) { l[0], l = Item{}, l[1:] }}
		})
	}
}

// Items that return to a long head in no order wait beside it, and still leave in order.
func TestLevelTakesScatteredReturnsInFewMoves(t *testing.T) {
	const n = 8 * maxUnpacked
	var l level
	random, moved := seed.Rand(t), 0
	for _, i := range random.Perm(n) {
		before := l.head.len()
		l.insert(Item{ID: uint64(1 + i)})
		if random.IntN(4) == 0 {
			l.insert(Item{ID: uint64(1 + i)}) // it replaces itself
		}
		if l.head.len() != before {
			moved++
		}
	}
	if l.len() != n || moved > 2*maxUnpacked {
		t.Errorf("%d of %d items have changed the head", moved, l.len())
	}
	for id := uint64(1); id <= n; id++ {
		it := l.popFront()
		if it.ID != id {
			t.Fatalf("item %d comes in the place of %d", it.ID, id)
		}
		if id%100 == 0 {
			l.insert(it)
			if got := l.popFront().ID; got != id {
				t.Fatalf("item %d comes in the place of the returned %d", got, id)
			}
		}
	}
}
