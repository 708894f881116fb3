package router

import (
	"sync"
	"testing"
)

func TestPostedChangesPrecedeEveryLaterCall(t *testing.T) {
	table := New[int]()
	var clients sync.WaitGroup
	for target := range 8 {
		clients.Go(func() {
			key := string(rune('a' + target))
			for round := range 500 {
				generation, want := table.Generation(), round%2
				table.Post(func(r *Table[int]) { r.AddQueue(key, target) })
				if want == 0 {
					table.Post(func(r *Table[int]) { r.RemoveTarget(target) })
				}
				if table.Generation() == generation {
					t.Errorf("round %d: the routes that callers keep are still valid", round)
					return
				}
				if got, err := table.Route("", &Message{Key: key}, nil); len(got) != want || err != nil {
					t.Errorf("round %d: routed to %v, %v; want %d targets", round, got, err, want)
					return
				}
			}
		})
	}
	clients.Wait()
}
