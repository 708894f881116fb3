package queue

import (
	"testing"
	"unsafe"
)

// TestReturnsAmongPackedItemsShareTheirPages: two consumers that leave have had every other item.
func TestReturnsAmongPackedItemsShareTheirPages(t *testing.T) {
	const n = 40 * pageItems
	var l level
	allocations := testing.AllocsPerRun(1, func() {
		l = level{}
		for first := range uint64(2) {
			for id := 1 + first; id <= n; id += 2 {
				l.insert(Item{ID: id, Ref: Ref{Index: id}, Durable: true})
			}
		}
	})
	if allocations > n/20 {
		t.Errorf("%v allocations for %d items", allocations, n)
	}
	for id := uint64(1); id <= n; id++ {
		if got := l.popFront().ID; got != id {
			t.Fatalf("got item %d, want %d", got, id)
		}
	}
}

func TestSnapshotHasAnEditedPage(t *testing.T) {
	const n = 4 * pageItems
	q := New(Options{})
	for id := uint64(2); id <= 2*n; id += 2 {
		q.Restore(Item{ID: id, Ref: Ref{Index: id}, Durable: true})
	}
	between := q.levels[0].pages[0].first + 1
	q.Restore(Item{ID: between, Ref: Ref{Index: between}, Durable: true})
	if q.levels[0].edited == nil {
		t.Fatal("no page is edited")
	}
	s := q.Snapshot(nil).levels[0]
	got := len(s.loose)
	for _, p := range s.pages {
		got += p.n
	}
	if got != n+1 {
		t.Errorf("the snapshot has %d of %d items", got, n+1)
	}
}

// Consumers that leave return their items in front of the waiting ones, where they stay unpacked.
func TestReturnedItemsCountAsMuchAsTheyHold(t *testing.T) {
	const n = 100 * pageItems
	q := New(Options{})
	for _, first := range []uint64{n + 1, 1} {
		for id := first; id < first+n; id++ {
			q.Restore(Item{ID: id, Ref: Ref{Index: id}, Durable: true})
		}
	}
	if counted, held := q.IndexBytes(), int64(len(q.levels[0].head.ring))*int64(unsafe.Sizeof(Item{})); counted < held || held < n {
		t.Errorf("%d bytes are counted, and the head holds %d", counted, held)
	}
}
