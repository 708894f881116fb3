package queue

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/capacity"
)

// Settling are items whose settlement is on its way to the log, oldest first. The zero value is empty, and an empty one holds no memory.
type Settling struct {
	items   loan[Item]
	dropped int
}

// keptSettling is for how many items there stays room until the last one is dropped.
const keptSettling = 4096

// Add appends items.
func (s *Settling) Add(items []Item) {
	if len(items) == 0 {
		return
	}
	list := s.items.borrow(&itemLender)
	if s.dropped > len(*list)/2 { // under steady load Drop never empties it
		*list, s.dropped = slices.Delete(*list, 0, s.dropped), 0
	}
	*list = append(*list, items...)
}

// Items returns the items. They are valid until the next Add or Drop.
func (s *Settling) Items() []Item { return s.items.all()[s.dropped:] }

// Drop removes the oldest n items.
func (s *Settling) Drop(n int) {
	if s.dropped += n; s.dropped == len(s.items.all()) {
		s.items.end(&itemLender)
		s.dropped = 0
		return
	}
	*s.items.list, s.dropped = capacity.TrimQueue(*s.items.list, s.dropped, keptSettling)
}
