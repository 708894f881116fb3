package queue

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/fate"
)

// A consumer that selects takes only the items that its filter matches, wherever they wait; one that browses gets a
// copy of each and takes none. Both examine the waiting items one after the other and remember their position, so
// that an item is examined once for each of them: again only when it came back to the queue.
//
// Examining is done in slices, since a long backlog takes long: the queue's owner calls Examine as long as Examining
// returns true, and does other work in between. Meanwhile Pump does not examine. A slice ends after a number of items, or
// when filters have used up their Effort.

// maxExamined limits how many items are examined at a time.
const maxExamined = 2048

// maxRevisited limits how many returned items a consumer remembers one by one; of more, it remembers the first. A
// consumer that browses must not get the others again: it remembers as many as wait.
const maxRevisited = 256

// selection is the progress of the consumers that select or browse.
type selection struct {
	examining   bool // see Examining
	again       bool // consumers that have examined all items must examine again those with IDs from from on
	cursors     int32
	from        uint64
	firstCursor *Consumer // examines first; nil for the first consumer
}

// A cursor is the position of a consumer that selects or browses.
type cursor struct {
	filter  Filter // nil when it browses everything
	browse  bool
	discard bool
	next    []uint64  // by level; items with lower IDs were examined
	upTo    uint64    // the queue's next ID when everything had been examined
	revisit []visited // items that came, or came back, since, and lie before next: first those of higher levels, and of a level in order
	full    int       // for a consumer that browses: the length of revisit at which entries of items that no longer wait are removed
}

type visited struct {
	level int
	id    uint64
}

func (v visited) compare(o visited) int {
	return cmp.Or(cmp.Compare(o.level, v.level), cmp.Compare(v.id, o.id))
}

// selects reports whether the consumer examines items instead of taking the first.
func (c *Consumer) selects() bool { return c.cursor != nil }

// takes returns the verdict of a consumer that selects about an item that is at the head of its level: there is none that it would
// have to examine before. It is stop while the consumer's filter must wait.
func (c *Consumer) takes(it *Item) verdict {
	l, q := c.cursor, c.queue
	next := &l.next[min(int(it.Priority), len(l.next)-1)]
	if l.browse || l.discard || it.ID < *next {
		return leave
	}
	v := leave
	if q.groups.mayHave(c, it) && !q.refusals.refused(c, it.ID) {
		v = q.selection.evaluate(q, l, it)
	}
	if v == leave || v == take && !q.groups.join(c, it) {
		*next = it.ID + 1
		return leave
	}
	return v
}

// beginLooking makes a consumer examine items, beginning with the first.
func (s *selection) beginLooking(c *Consumer, o ConsumerOptions) {
	c.cursor = &cursor{filter: o.Filter, browse: o.Browse, discard: o.Discard, next: make([]uint64, int(c.queue.options.MaxPriority)+1)}
	s.cursors++
	c.review()
}

func (s *selection) lookAway(c *Consumer) {
	if c.cursor != nil {
		s.cursors--
		c.cursor = nil
		c.review()
	}
}

// came adds an item to revisit for consumers that are past it. It may lie before their positions because it came
// back, or because its transaction took longer than others; a consumer that browses gets only new items.
func (s *selection) came(q *Queue, level int, id uint64, returned bool) {
	if s.cursors == 0 {
		return
	}
	for c := range q.Consumers.with(selecting) {
		switch l := c.cursor; {
		case id >= l.next[level]:
			if l.upTo > id { // it was never examined: it went to a consumer as it came
				l.upTo = 0
			}
		case !l.browse:
			l.remember(visited{level, id})
		case !returned:
			l.showLater(q.levels, visited{level, id})
		}
		c.review()
	}
}

// showLater is remember for a consumer that browses.
func (l *cursor) showLater(waiting levels, v visited) {
	l.upTo = 0
	if len(l.revisit) >= max(l.full, maxRevisited) {
		l.revisit = slices.DeleteFunc(l.revisit, func(v visited) bool { return !waiting[v.level].has(v.id) })
		l.full = 2 * len(l.revisit)
	}
	if at, there := slices.BinarySearchFunc(l.revisit, v, visited.compare); !there {
		l.revisit = slices.Insert(l.revisit, at, v)
	}
}

func (l *cursor) remember(v visited) {
	l.upTo = 0
	at, there := slices.BinarySearchFunc(l.revisit, v, visited.compare)
	if there {
		return
	}
	if len(l.revisit) < maxRevisited {
		l.revisit = slices.Insert(l.revisit, at, v)
		return
	}
	for _, r := range append(l.revisit, v) {
		l.next[r.level] = min(l.next[r.level], r.id)
	}
	l.revisit = l.revisit[:0]
}

// lookAgain makes consumers examine items from an ID on once more: they may take them now. It takes effect in the
// next round, since a consumer may be examining.
func (s *selection) lookAgain(q *Queue, from uint64) {
	if s.from = min(s.from, from); !s.again {
		s.from, s.again = from, true
	}
	for c := range q.Consumers.with(selecting) {
		c.cursor.upTo = 0
		c.review()
	}
}

// rewind begins a round.
func (s *selection) rewind(q *Queue) {
	s.again = false
	for c := range q.Consumers.with(selecting) {
		l := c.cursor
		if l.browse {
			continue
		}
		l.upTo = 0
		c.review()
		for i := range l.next {
			l.next[i] = min(l.next[i], s.from)
		}
		l.revisit = slices.DeleteFunc(l.revisit, func(v visited) bool { return v.id >= l.next[v.level] })
	}
}

// Examining reports whether consumers have not examined all waiting items, and could get more.
func (q *Queue) Examining() bool { return q.selection.examining }

// Examine is Pump for a queue that is Examining: it continues where the last one ended.
func (q *Queue) Examine(now int64) {
	q.selection.examining = false
	q.Pump(now)
}

// examineWaiting lets the consumers that select or browse examine waiting items, in turn, and gives them those that they want.
func (s *selection) examineWaiting(q *Queue, now int64) {
	budget := maxExamined
	for budget = s.examineOnce(q, now, budget); budget > 0 && s.again; budget = s.examineOnce(q, now, budget) {
		s.rewind(q)
	}
}

// examineOnce is one round of examine, and returns the rest of the budget.
func (s *selection) examineOnce(q *Queue, now int64, budget int) int {
	all, start := &q.Consumers, cmp.Or(s.firstCursor, q.Consumers.first)
	for _, part := range [...]struct{ from, end *Consumer }{{start, nil}, {all.first, start}} {
		for c := all.from(part.from, looking); c != nil && (part.end == nil || c.before(part.end)); c = all.from(c.next, looking) {
			if c.isServed() {
				budget = s.lookFor(now, c, budget)
			}
			if c.review(); budget == 0 {
				s.examining, s.firstCursor = true, c
				return 0
			}
		}
	}
	s.firstCursor = nil
	return budget
}

// looks reports whether a consumer has items left to examine.
func (c *Consumer) looks() bool {
	return c.cursor != nil && c.cursor.upTo != c.queue.next && c.isServed()
}

// isServed reports whether a consumer may get an item now: of a queue with a single active consumer, only that one.
func (c *Consumer) isServed() bool {
	if !c.wants() {
		return false
	}
	return !c.queue.hasSingleActive() || !c.takesItems() || c == c.queue.Consumers.sole()
}

// lookFor continues with one consumer, and returns the rest of the budget: zero when there is more to examine.
func (s *selection) lookFor(now int64, c *Consumer, budget int) int {
	q := c.queue
	l := c.cursor
	if l.upTo == q.next {
		return budget
	}
	for len(l.revisit) > 0 && c.wants() {
		v, one := l.revisit[0], 1
		if _, done := s.sift(now, c, v.level, v.id, v.id, &one); s.examining {
			return 0
		} else if !done && one == 1 {
			return budget
		}
		l.revisit = slices.Delete(l.revisit, 0, 1)
	}
	for i := len(q.levels) - 1; i >= 0; i-- {
		for c.wants() {
			if budget == 0 || s.examining {
				return 0
			}
			at, done := s.sift(now, c, i, l.next[i], q.next, &budget)
			if l.next[i] = at; done {
				break
			}
		}
		if !c.wants() {
			return budget
		}
	}
	if len(l.revisit) == 0 {
		l.upTo = q.next
	}
	return budget
}

// sift gives a consumer the items that it wants from a level, of those with IDs from first to last. It is done when the consumer
// has examined all of them, and not when the budget was used up, or because the consumer has enough; at is where to continue.
func (s *selection) sift(now int64, c *Consumer, level int, first, last uint64, budget *int) (at uint64, done bool) {
	at, done = first, true
	c.queue.levels[level].sift(first, func(it *Item) verdict {
		if it.ID > last {
			return stop
		}
		v := stop
		if *budget > 0 && c.wants() {
			v = s.show(now, c, it)
		}
		if v == stop {
			done = false
			return stop
		}
		*budget--
		at = it.ID + 1
		return v
	})
	if done {
		at = max(at, last)
	}
	return at, done
}

// show lets a consumer examine an item.
func (s *selection) show(now int64, c *Consumer, it *Item) verdict {
	q := c.queue
	l := c.cursor
	switch {
	case it.expired(now) && !q.Deaths.allowed():
		return leave // it dies at the head
	case it.expired(now):
		q.left(it)
		q.die(*it, Expired)
		return take
	case !l.browse && (!q.groups.mayHave(c, it) || q.refusals.refused(c, it.ID)):
		return leave
	}
	switch v := s.evaluate(q, l, it); {
	case v == stop, v == leave && !l.discard:
		return v
	case v == leave:
		q.left(it)
		q.leave(it, fate.Filtered)
		return take
	case c.starves(it.Size):
		return stop
	case l.browse:
		c.offer(it, 0)
		return leave
	case !q.groups.join(c, it):
		return leave
	case !c.noAck && !c.flow.Take(): // a consumer of another queue took the room
		return stop
	}
	q.left(it)
	taken := *it
	c.give(&taken)
	return take
}

// left accounts for an item that no longer waits.
func (q *Queue) left(it *Item) {
	q.ready--
	q.bytes -= int64(it.BodySize())
	q.LastValues.noLongerWaits(it)
}

// takeFrom removes and returns the items of a level, with IDs from first on, for which choose returns take. It gets how many these are so far.
func (q *Queue) takeFrom(l *level, first uint64, choose func(it *Item, taken int) verdict) (items []Item) {
	l.sift(first, func(it *Item) verdict {
		v := choose(it, len(items))
		if v == take {
			items = append(items, *it)
		}
		return v
	})
	for i := range items {
		q.left(&items[i])
	}
	return items
}

// verdict is the result of examining an item.
type verdict uint8

const (
	leave verdict = iota // it stays in the queue
	take                 // it is removed
	stop                 // it stays, and so do all behind it, which are not examined
)

// sift examines the items with IDs from first on, in order. Fn must not retain the item.
func (l *level) sift(first uint64, fn func(*Item) verdict) {
	l.merge()
	removed, stopped := l.head.sift(first, fn)
	l.n -= removed
	for i := l.pageOf(first); i < len(l.pages) && !stopped; {
		n := len(l.pages)
		stopped = l.siftPage(i, first, fn)
		if len(l.pages) == n {
			i++
		}
	}
	if !stopped {
		removed, _ = l.tail.sift(first, fn)
		l.n -= removed
	}
}

// siftPage is sift for one page, which is packed again when items were removed, or dropped when all were.
func (l *level) siftPage(i int, first uint64, fn func(*Item) verdict) (stopped bool) {
	p := l.pages[i]
	items := p.unpacked()
	var rest []Item // nil while nothing was taken
	var it Item     // shared by all calls, which avoids an allocation
	for k := range items {
		it = items[k]
		v := leave
		if !stopped && it.ID >= first {
			v = fn(&it)
			stopped = v == stop
		}
		switch {
		case v == take:
			if rest == nil {
				rest = append(make([]Item, 0, p.n), items[:k]...)
			}
			l.n--
		case rest != nil:
			rest = append(rest, items[k])
		case stopped:
			return true
		}
	}
	switch {
	case rest == nil:
	case len(rest) == 0:
		if l.pages = slices.Delete(l.pages, i, i+1); len(l.pages) == 0 {
			l.pages = nil
		}
	default:
		l.pages[i], _ = pack(rest)
	}
	return stopped
}

// sift examines the items with IDs from first on, in order, and returns how many were removed.
func (d *deque) sift(first uint64, fn func(*Item) verdict) (removed int, stopped bool) {
	i := d.search(first)
	for ; i < d.n; i++ {
		v := fn(d.at(i))
		if stopped = v == stop; stopped {
			break
		}
		if v == take {
			removed++
		} else if removed > 0 {
			*d.at(i - removed) = *d.at(i)
		}
	}
	d.cut(i-removed, i)
	return removed, stopped
}
