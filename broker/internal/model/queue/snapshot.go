package queue

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/ordered"
)

// A Snapshot has the durable items of a queue at one moment. It shares the queue's packed pages, so that it costs
// little to take; another goroutine may read it.
type Snapshot struct {
	levels []levelSnapshot
	aside  ordered.Map[uint64, asideItem] // nil for none; it shares its nodes with the queue until that changes them
	next   uint64
}

type levelSnapshot struct {
	pages []*page // immutable
	loose []Item
}

// Snapshot returns the durable items, including those with consumers and others that the owner has in hand: settled,
// but not yet in the log.
func (q *Queue) Snapshot(others []Item) *Snapshot {
	s := &Snapshot{levels: make([]levelSnapshot, int(q.options.MaxPriority)+1), next: q.next}
	for i := range q.levels {
		l := &q.levels[i]
		l.merge()
		l.head.each(s.levels[i].add)
		l.tail.each(s.levels[i].add)
		for _, p := range l.pages {
			if !p.transient {
				s.levels[i].pages = append(s.levels[i].pages, p)
			} else {
				p.each(s.levels[i].add)
			}
		}
	}
	add := func(it *Item) { s.levels[q.options.level(it.Priority)].add(it) }
	q.eachDelivered(add)
	if n, _ := q.asideSize(); n > 0 {
		s.aside = q.work.aside.items.Clone()
	}
	for i := range others {
		add(&others[i])
	}
	return s
}

func (l *levelSnapshot) add(it *Item) {
	if it.Durable {
		l.loose = append(l.loose, *it)
	}
}

// Next returns the ID that the queue's next item gets.
func (s *Snapshot) Next() uint64 { return s.next }

// Each calls fn for every item; fn must not change it.
func (s *Snapshot) Each(fn func(*Item)) {
	for i := range s.levels {
		l := &s.levels[i]
		for _, p := range l.pages {
			p.each(fn)
		}
		for k := range l.loose {
			fn(&l.loose[k])
		}
	}
	s.eachAside(fn)
}

func (s *Snapshot) eachAside(fn func(*Item)) {
	eachAside(s.aside, func(it *Item) {
		if it.Durable {
			fn(it)
		}
	})
}

// Select returns the items whose IDs are wanted: the function reports whether one from first to last is.
func (s *Snapshot) Select(wanted func(first, last uint64) bool) *Snapshot {
	near := &Snapshot{levels: slices.Clone(s.levels), aside: s.aside}
	for i := range near.levels {
		l := &near.levels[i]
		l.pages = slices.DeleteFunc(slices.Clone(l.pages), func(p *page) bool { return !wanted(p.first, p.last) })
	}
	selected := &Snapshot{levels: make([]levelSnapshot, 1), next: s.next}
	near.Each(func(it *Item) {
		if wanted(it.ID, it.ID) {
			selected.levels[0].add(it)
		}
	})
	return selected
}

// Blocks calls write for each block of the items, for RestoreBlock in the same order: by ID, level by level, and then
// those that are aside.
func (s *Snapshot) Blocks(write func([]byte)) {
	for i := range s.levels {
		l := &s.levels[i]
		sortByID(l.loose)
		rest := l.loose
		for _, p := range l.pages {
			n, _ := slices.BinarySearchFunc(rest, p.first, compareID)
			writeItems(rest[:n], write)
			write(p.data)
			rest = rest[n:]
		}
		writeItems(rest, write)
	}
	var chunk []Item
	s.eachAside(func(it *Item) {
		if chunk = append(chunk, *it); len(chunk) == pageItems {
			writeItems(chunk, write)
			chunk = chunk[:0]
		}
	})
	writeItems(chunk, write)
}

func writeItems(items []Item, write func([]byte)) {
	for chunk := range slices.Chunk(items, pageItems) {
		write(encode(chunk))
	}
}

// EachInBlock calls fn for the items of a block.
func EachInBlock(block []byte, fn func(*Item)) error {
	items, err := unpack(nil, block)
	for i := range items {
		fn(&items[i])
	}
	return err
}

// RestoreBlock adds the items of a block, which it keeps, to a queue that has no consumer yet, and calls fn for
// each. The limits of the queue do not apply: the items have been accepted.
func (q *Queue) RestoreBlock(block []byte, fn func(*Item)) error {
	items, err := unpack(nil, block)
	if err != nil || len(items) == 0 {
		return err
	}
	l := q.levels.of(&q.options, items[0].Priority)
	whole := q.LastValues.newest == nil && !q.HasExclusiveGroups() && l.takes(items[0].ID)
	for i := range items { // the queue may have other priorities than when they were saved
		whole = whole && q.levels.of(&q.options, items[i].Priority) == l && !items[i].Has(Scheduled|Deferred)
	}
	if whole {
		p := &page{first: items[0].ID, last: items[len(items)-1].ID, entries: spanOf(items), n: len(items), data: block}
		l.pages = append(l.pages, p)
		l.n += len(items)
	}
	for i := range items {
		it := &items[i]
		q.next = max(q.next, it.ID+1)
		q.count(it)
		if whole {
			q.ready++
			q.bytes += int64(it.BodySize())
		} else {
			q.put(*it)
		}
		fn(it)
	}
	return nil
}

// takes reports whether a page that begins with an ID may follow the items of the level.
func (l *level) takes(first uint64) bool {
	switch {
	case l.tail.len() > 0:
		return false
	case len(l.pages) > 0:
		return l.pages[len(l.pages)-1].last < first
	case l.head.len() > 0:
		return l.head.at(l.head.len()-1).ID < first
	}
	return true
}

// SkipIDs prevents IDs before next from being given again.
func (q *Queue) SkipIDs(next uint64) { q.next = max(q.next, next) }

// A WorkSnapshot has what a work queue stores beside its items. Like a Snapshot it shares the queue's trees, and another goroutine may read it.
type WorkSnapshot struct {
	aside  ordered.Map[uint64, asideItem]  // nil without retries
	groups ordered.Map[uint64, groupEntry] // nil without states
}

// WorkSnapshot returns the present retries and states of groups.
func (q *Queue) WorkSnapshot() (s WorkSnapshot) {
	if q.Aside().Retrying > 0 {
		s.aside = q.work.aside.items.Clone()
	}
	if q.work != nil && q.work.groups.states.len() > 0 {
		s.groups = q.work.groups.byKey.Clone()
	}
	return s
}

// Retries returns the durable items that retry, in the order of their IDs.
func (s WorkSnapshot) Retries() (all []Aside) {
	if s.aside == nil {
		return nil
	}
	s.aside.Scan(func(id uint64, e asideItem) bool {
		if e.due != 0 && e.Durable {
			all = append(all, Aside{id, e.due})
		}
		return true
	})
	return all
}

// GroupStates returns the states of all groups.
func (s WorkSnapshot) GroupStates() (all []*GroupState) {
	if s.groups == nil {
		return nil
	}
	s.groups.Scan(func(_ uint64, g groupEntry) bool {
		if g.state != nil {
			all = append(all, g.state)
		}
		return true
	})
	return all
}
