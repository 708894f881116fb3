package queue

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"
)

// Settling are items whose settlement is on its way to the log, oldest first.
type Settling struct {
	items []Item
	taken int
}

// keptSettling is for how many items there stays room, however few there are.
const keptSettling = 4096

// Add appends items.
func (s *Settling) Add(items []Item) {
	if s.taken > len(s.items)/2 { // under steady load Take never empties it
		s.items, s.taken = slices.Delete(s.items, 0, s.taken), 0
	}
	s.items = append(s.items, items...)
}

// Take removes and returns the oldest n; they are valid until the next Add.
func (s *Settling) Take(n int) []Item {
	out := s.items[s.taken : s.taken+n]
	if s.taken += n; s.taken == len(s.items) {
		s.items, s.taken = s.items[:0], 0
	}
	s.items, s.taken = capacity.TrimQueue(s.items, s.taken, keptSettling)
	return out
}

// Items returns the items that were not taken.
func (s *Settling) Items() []Item { return s.items[s.taken:] }
