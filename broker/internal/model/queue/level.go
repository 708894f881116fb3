package queue

import (
	"slices"
	"sort"
	"unsafe"
)

// level has the ready items of one priority, in the order of their IDs. The first and the newest ones are items in
// rings; of a long backlog the middle is packed. IDs rise from the head over the pages to the tail.
type level struct {
	head   deque
	late   *deque // items that belong between the items of a long head; nil for none. See insertInHead
	pages  []*page
	edited *page // one of pages that is unpacked and may change; nil for none. See insertPacked
	tail   deque
	n      int
	freed  int64 // bytes of bodies that packing dropped, since the owner last took the count
	packs  bool  // items without a copy in the log are packed as well: they may be removed anywhere
}

// levels are the levels of a queue by priority. A queue without priorities has one level.
type levels []level

// maxUnpacked is the size of a ring from which its newest or, in the tail, its oldest items are packed.
const maxUnpacked = 2 * pageItems

func (l *level) len() int { return l.n }

// front returns the first item; there is one.
func (l *level) front() *Item {
	l.load()
	return l.head.front()
}

func (l *level) popFront() Item {
	l.load()
	l.n--
	if len(l.pages) > 0 {
		return l.head.takeFront() // the next page needs the room
	}
	return l.head.popFront()
}

// load brings the level's first item to the front of the head.
func (l *level) load() {
	if l.late != nil && l.late.front().ID < l.head.front().ID {
		if l.head.insert(l.late.popFront()); l.late.len() == 0 {
			l.late = nil
		}
	}
	if l.head.len() > 0 {
		return
	}
	if len(l.pages) == 0 {
		l.head, l.tail = l.tail, deque{}
		return
	}
	l.open()
}

// open unpacks the first page behind the head.
func (l *level) open() {
	if p := l.pages[0]; l.head.len() == 0 {
		l.head.refill(p.n, p.appendItems)
	} else {
		for _, it := range p.unpacked() {
			l.head.insert(it)
		}
	}
	l.pages[0] = nil
	if l.pages = l.pages[1:]; len(l.pages) == 0 {
		l.pages = nil
	}
}

// insert puts an item into the place of its ID. It replaces one that is there.
func (l *level) insert(it Item) {
	l.n++
	switch {
	case l.afterPages(it.ID):
		l.n -= l.tail.insert(it)
		if l.tail.len() >= maxUnpacked {
			l.packTail()
		}
	case len(l.pages) == 0 && l.tail.len() == 0:
		l.insertInHead(it)
		if l.head.len() > maxUnpacked {
			l.packHead()
		}
	case len(l.pages) > 0 && it.ID >= l.pages[0].first:
		l.insertPacked(it)
	default:
		l.insertInHead(it)
	}
}

// insertInHead puts an item into the head. Items for the middle of a long one are gathered, and then go to their places in one pass:
// many consumers that leave return theirs in no order, and each would move a large part of the head.
func (l *level) insertInHead(it Item) {
	if n := l.head.len(); l.late == nil && n <= maxUnpacked || it.ID > l.head.at(n-1).ID || l.head.has(it.ID) {
		l.n -= l.head.insert(it)
		return
	}
	if l.late == nil {
		l.late = new(deque)
	}
	if l.n -= l.late.insert(it); l.late.len() >= maxUnpacked {
		l.merge()
	}
}

// merge moves the late items into the head, and packs the edited page. All but insert, front and popFront begin with it.
func (l *level) merge() {
	l.endEdit()
	if l.late != nil {
		l.late.each(func(it *Item) { l.head.insert(*it) })
		l.late = nil
	}
}

// insertPacked puts an item among packed ones, when its consumer returns it. The page stays unpacked for the next item, which mostly
// belongs there too.
func (l *level) insertPacked(it Item) {
	if it.Durable && it.Message != nil {
		l.freed, it.Message = l.freed+int64(it.Size), nil
	}
	i := l.pageOf(it.ID)
	if l.pages[i] != l.edited {
		l.endEdit()
		l.edited = &page{items: slices.Clone(l.pages[i].unpacked()), transient: true}
		l.pages[i] = l.edited
	}
	p := l.edited
	if at, there := slices.BinarySearchFunc(p.items, it.ID, compareID); there {
		p.items[at] = it
		l.n--
	} else {
		p.items = slices.Insert(p.items, at, it)
	}
	p.first, p.last, p.n = p.items[0].ID, p.items[len(p.items)-1].ID, len(p.items)
	if p.n >= maxUnpacked {
		l.pages[i], l.edited = l.packed(p.items[:pageItems]), nil
		l.pages = slices.Insert(l.pages, i+1, l.packed(p.items[pageItems:]))
	}
}

// endEdit packs the edited page, unless the head has taken its items.
func (l *level) endEdit() {
	if p := l.edited; p != nil {
		if i := l.pageOf(p.first); i < len(l.pages) && l.pages[i] == p {
			l.pages[i] = l.packed(p.items)
		}
		l.edited = nil
	}
}

// afterPages reports whether an ID belongs to the tail.
func (l *level) afterPages(id uint64) bool {
	if n := len(l.pages); n > 0 {
		return id > l.pages[n-1].last
	}
	return l.tail.len() > 0 && id >= l.tail.front().ID
}

// packHead packs the newest items of the head. A queue whose messages are in memory only gains nothing from that.
func (l *level) packHead() {
	if !l.packs && !l.head.at(l.head.len()-1).IsStored() {
		return
	}
	l.merge()
	items := make([]Item, pageItems)
	for i := pageItems - 1; i >= 0; i-- {
		items[i] = l.head.popBack()
	}
	l.pack(items)
}

// packTail packs the oldest items of the tail.
func (l *level) packTail() {
	items := make([]Item, pageItems)
	for i := range items {
		items[i] = l.tail.popFront()
	}
	l.pack(items)
}

func (l *level) pack(items []Item) { l.pages = append(l.pages, l.packed(items)) }

// packed packs items, and counts the bodies that it drops.
func (l *level) packed(items []Item) *page {
	p, freed := pack(items)
	l.freed += freed
	return p
}

// removeRange removes the items with IDs from first to last, and calls fn for each.
func (l *level) removeRange(first, last uint64, fn func(*Item)) {
	l.merge()
	l.n -= l.head.removeRange(first, last, fn)
	for len(l.pages) > 0 && l.pages[0].first <= last && first <= l.pages[0].last && l.head.len() < maxUnpacked {
		l.open()
		l.n -= l.head.removeRange(first, last, fn)
	}
	l.removePacked(first, last, fn)
	l.n -= l.tail.removeRange(first, last, fn)
}

// removePacked removes items from pages that are not next: each changed page is packed again.
func (l *level) removePacked(first, last uint64, fn func(*Item)) {
	i := l.pageOf(first)
	kept := l.pages[:i]
	for ; i < len(l.pages); i++ {
		p := l.pages[i]
		if p.first > last {
			kept = append(kept, l.pages[i:]...)
			break
		}
		items := p.unpacked()
		rest := make([]Item, 0, p.n)
		for k := range items {
			if it := &items[k]; it.ID >= first && it.ID <= last {
				fn(it)
				l.n--
			} else {
				rest = append(rest, *it)
			}
		}
		switch {
		case len(rest) == p.n:
			kept = append(kept, p)
		case len(rest) > 0:
			again, _ := pack(rest)
			kept = append(kept, again)
		}
	}
	clear(l.pages[len(kept):])
	l.pages = kept
}

// pageOf returns the index of the first page that holds an ID or later ones.
func (l *level) pageOf(id uint64) int {
	return sort.Search(len(l.pages), func(i int) bool { return l.pages[i].last >= id })
}

// has reports whether the level has an item with an ID.
func (l *level) has(id uint64) bool {
	if l.merge(); l.head.has(id) || l.tail.has(id) {
		return true
	}
	i := l.pageOf(id)
	if i == len(l.pages) || id < l.pages[i].first {
		return false
	}
	_, there := slices.BinarySearchFunc(l.pages[i].unpacked(), id, compareID)
	return there
}

// each calls fn for every item, in order; fn must not change it.
func (l *level) each(fn func(*Item)) {
	l.merge()
	l.head.each(fn)
	for _, p := range l.pages {
		p.each(fn)
	}
	l.tail.each(fn)
}

// eachIn is each for items that may lie in entries from first to last.
func (l *level) eachIn(first, last uint64, fn func(*Item)) {
	l.merge()
	l.head.each(fn)
	for _, p := range l.pages {
		if p.entries.first <= last && first <= p.entries.last {
			p.each(fn)
		}
	}
	l.tail.each(fn)
}

// lowest and highest are the levels of the lowest and highest priority that hold items.
func (ls levels) lowest() *level {
	for i := range ls {
		if ls[i].len() > 0 {
			return &ls[i]
		}
	}
	return nil
}

func (ls levels) highest() *level {
	for i := len(ls) - 1; i >= 0; i-- {
		if ls[i].len() > 0 {
			return &ls[i]
		}
	}
	return nil
}

// PrioritiesSize returns the bytes that the priorities above zero take in an empty queue, once each has had an item.
func PrioritiesSize(maxPriority uint8) int64 {
	return int64(maxPriority) * int64(unsafe.Sizeof(level{})+smallestRing*unsafe.Sizeof(Item{}))
}

// of returns the level of a priority. The first call makes the levels.
func (ls *levels) of(o *Options, priority uint8) *level {
	if *ls == nil {
		*ls = make([]level, int(o.MaxPriority)+1)
		for i := range *ls {
			(*ls)[i].packs = o.LastValue
		}
	}
	return &(*ls)[o.level(priority)]
}
