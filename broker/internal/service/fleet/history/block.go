package history

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
)

// The points of a series are in a chain of blocks, each of which covers the ids from its own start to the start of the next.
//
//	first                                                 tail, in the head
//	[start … next) ─► [start … next) ─► [start … next) ─► [start … endID)
//
// No block is empty, except for the tail of a series without points. So the head always has the newest point. An append rewrites only the
// head, until the tail has tailBytes and moves into the block before it.
//
// The index by time is the order of the documents' keys. A block is named for its mirrored start, so the first name from a mirrored id on is
// the block that covers that id. An index in a document would have to be rewritten, at a cost that grows with the series.
//
// Every change writes the head, so a transaction that has read the head conflicts with all others. Until that is noticed, it may see
// blocks of different states: it then ends with errMalformed, and runs again.

const (
	tailBytes = 512
	// A block of more than twice blockBytes is cut into pieces of that size.
	blockBytes = 8 << 10
)

type block struct {
	start, next ID
	points      []Point
	changed     bool
}

func (b *block) covers(id ID) bool { return !id.isBefore(b.start) && id.isBefore(b.next) }

// search returns the index of the first point from an id on, and whether that point has the id.
func (b *block) search(id ID) (int, bool) {
	return slices.BinarySearchFunc(b.points, id, func(p Point, id ID) int { return p.compare(id) })
}

func blockName(start ID) string { return start.mirrored().String() }

// blockAt returns the block with a start.
func (s *series) blockAt(start ID) *block {
	if start == s.tail.start {
		return &s.tail
	}
	if b := s.blocks[start]; b != nil && len(b.points) > 0 {
		return b
	}
	d, _ := s.tx.Get(blocks, blockName(start))
	in := codec.NewReader(d.Body, errMalformed)
	b := &block{start: start, next: readID(&in), points: readPoints(&in)}
	if in.Err() != nil || len(b.points) == 0 || !start.isBefore(b.next) {
		return s.noBlock()
	}
	s.loaded += max(len(d.Body), blockBytes)
	return s.keep(b)
}

// blockFor returns the block that covers an id which is not before the first block.
func (s *series) blockFor(id ID) *block {
	if !id.isBefore(s.tail.start) {
		return &s.tail
	}
	for _, b := range s.blocks { // they include all that the names of the documents do not show yet
		if b.covers(id) {
			return b
		}
	}
	for _, name := range s.tx.Names(blocks, blockName(id), 1) {
		if mirrored, err := ParseID(name); err == nil {
			if b := s.blockAt(mirrored.mirrored()); b.covers(id) {
				return b
			}
		}
	}
	return s.noBlock()
}

// noBlock fails the attempt, and returns a block with which the caller can finish its step.
func (s *series) noBlock() *block {
	s.err = errMalformed
	return &block{start: s.first, next: s.tail.start, points: make([]Point, 1)}
}

func (s *series) keep(b *block) *block {
	if s.blocks == nil {
		s.blocks = make(map[ID]*block)
	}
	s.blocks[b.start] = b
	return b
}

// find returns the place of a point; a nil block if there is no such point.
func (s *series) find(id ID) (_ *block, index int) {
	if !id.isBefore(s.first) {
		b := s.blockFor(id)
		if i, found := b.search(id); found {
			return b, i
		}
	}
	return nil, 0
}

func (s *series) insert(p Point) {
	var b *block
	if p.isBefore(s.first) {
		b, s.first = s.keep(&block{next: s.first}), ID{}
	} else {
		b = s.blockFor(p.ID)
	}
	i, _ := b.search(p.ID)
	b.points, b.changed = slices.Insert(b.points, i, p), true
	if s.count == 0 || p.Millis < s.oldest {
		s.oldest = p.Millis
	}
	s.count, s.bytes = s.count+1, s.bytes+int64(p.Size())
}

// remove removes the points of a block from one index up to another.
func (s *series) remove(b *block, from, to int) {
	hadOldest := b.start == s.first && from == 0
	s.count, s.bytes = s.count-int64(to-from), s.bytes-int64(sizeOf(b.points[from:to]))
	b.points, b.changed = slices.Delete(b.points, from, to), true
	if b == &s.tail && len(b.points) == 0 {
		if s.first == b.start {
			s.first, b.start = ID{}, ID{}
			return
		}
		b = s.blockFor(b.start.previous()) // its newest point becomes the tail
		last := len(b.points) - 1
		s.tail.points, s.tail.start = []Point{b.points[last]}, b.points[last].ID
		b.points, b.next, b.changed = b.points[:last], s.tail.start, true
	}
	if len(b.points) == 0 {
		s.unlink(b)
	}
	if hadOldest && s.err == nil {
		s.oldest = s.blockAt(s.first).points[0].Millis
	}
}

func (s *series) unlink(b *block) {
	if b.start == s.first {
		s.first = b.next
	} else {
		before := s.blockFor(b.start.previous())
		before.next, before.changed = b.next, true
	}
	b.next = b.start // it covers nothing
}

func (s *series) hasFullTail() bool {
	return len(s.tail.points) > 1 && sizeOf(s.tail.points) > tailBytes
}

// moveTail leaves only the newest point in the tail.
func (s *series) moveTail() {
	var b *block
	if s.first == s.tail.start {
		b = s.keep(&block{start: s.first})
	} else {
		b = s.blockFor(s.tail.start.previous())
	}
	last := len(s.tail.points) - 1
	b.points = append(b.points, s.tail.points[:last]...)
	s.tail.points, s.tail.start = s.tail.points[last:], s.tail.points[last].ID
	b.next, b.changed = s.tail.start, true
}

// saveBlocks writes the blocks that have changed. A block's body is: next id | points.
func (s *series) saveBlocks() {
	for _, b := range s.blocks { // removals come first, since a piece may get the start of a removed block
		if len(b.points) == 0 {
			s.tx.Remove(blocks, blockName(b.start))
		}
	}
	for _, b := range s.blocks {
		for start, rest, size := b.start, b.points, sizeOf(b.points); b.changed && len(rest) > 0; {
			n, next := len(rest), b.next
			if size > 2*blockBytes {
				n = 0
				for wanted := size - blockBytes; size > wanted; n++ {
					size -= rest[n].Size()
				}
			}
			if n < len(rest) {
				next = rest[n].ID
			}
			s.tx.Put(document.Document{Key: document.Key{Collection: blocks, Name: blockName(start)}, Body: appendPoints(next.append(nil), rest[:n])})
			start, rest = next, rest[n:]
		}
	}
}
