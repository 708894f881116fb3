package raftgroup

import "github.com/turnstone-mq/turnstone/broker/internal/storage/journal"

// place is the position of an entry in the journal: segment and offset, and whether it is the whole entry or a
// Relocation record with its live pieces.
type place uint64

const (
	gone      place = 0
	relocated place = 1 << 63
	chunkBits       = 10
	chunkLen        = 1 << chunkBits
)

func newPlace(p journal.Position, moved bool) place {
	at := place(p.Segment)<<32 | place(p.Offset)
	if moved {
		at |= relocated
	}
	return at
}

func (p place) segment() uint64 { return uint64(p&^relocated) >> 32 }
func (p place) moved() bool     { return p&relocated != 0 }
func (p place) position() journal.Position {
	return journal.Position{Segment: p.segment(), Offset: uint32(p)}
}

// places are the places of a group's entries by index: eight bytes an entry, in chunks that are dropped when none of
// their entries is in the journal any more.
type places struct {
	base   uint64 // number of chunks[0]
	chunks []*placeChunk
}

type placeChunk struct {
	at   [chunkLen]place
	used int // that are not gone
}

func (ps *places) get(index uint64) place {
	n := index >> chunkBits
	if n < ps.base || n >= ps.base+uint64(len(ps.chunks)) || ps.chunks[n-ps.base] == nil {
		return gone
	}
	return ps.chunks[n-ps.base].at[index&(chunkLen-1)]
}

// next returns an index from from on before which no entry has a place; limit at most.
func (ps *places) next(from, limit uint64) uint64 {
	for n := max(from>>chunkBits, ps.base); n < ps.base+uint64(len(ps.chunks)); n++ {
		if ps.chunks[n-ps.base] != nil {
			return min(max(from, n<<chunkBits), limit)
		}
	}
	return limit
}

func (ps *places) set(index uint64, p place) {
	if p == gone && ps.get(index) == gone {
		return
	}
	n := index >> chunkBits
	if len(ps.chunks) == 0 {
		ps.base = n
	}
	if n < ps.base { // a relocation of an entry before all others that are left
		ps.chunks, ps.base = append(make([]*placeChunk, ps.base-n), ps.chunks...), n
	}
	for n >= ps.base+uint64(len(ps.chunks)) {
		ps.chunks = append(ps.chunks, nil)
	}
	c := ps.chunks[n-ps.base]
	if c == nil {
		c = &placeChunk{}
		ps.chunks[n-ps.base] = c
	}
	slot := &c.at[index&(chunkLen-1)]
	if *slot == gone {
		c.used++
	}
	if *slot = p; p == gone {
		c.used--
	}
	if c.used == 0 {
		ps.chunks[n-ps.base] = nil
		ps.trim()
	}
}

// trim drops the empty chunks at both ends.
func (ps *places) trim() {
	for len(ps.chunks) > 0 && ps.chunks[0] == nil {
		ps.chunks = ps.chunks[1:]
		ps.base++
	}
	for len(ps.chunks) > 0 && ps.chunks[len(ps.chunks)-1] == nil {
		ps.chunks = ps.chunks[:len(ps.chunks)-1]
	}
}

// share is a group's use of one segment.
type share struct {
	first, last uint64 // entries whose place is or was there
	newest      uint64 // the last whole entry there, which is therefore needed until the log is compacted
	live        int64  // bytes of it that the machine needs, from AddLive

	// Of the entries that this process has moved there: their live bytes at that time, and the size of their records.
	movedLive, movedSize int64
}

// overhead returns about how many bytes the records of the live entries have beside the live bytes, as far as moves have shown.
func (x *share) overhead() int64 {
	if x.movedLive == 0 {
		return 0
	}
	return max(0, x.movedSize-x.movedLive) * min(x.live, x.movedLive) / x.movedLive
}

// shares are a group's shares by segment.
type shares map[uint64]*share

// add records that an entry lies in a segment.
func (s shares) add(index uint64, p place) {
	x := s[p.segment()]
	if x == nil {
		x = &share{first: index, last: index}
		s[p.segment()] = x
	}
	x.first, x.last = min(x.first, index), max(x.last, index)
	if !p.moved() {
		x.newest = max(x.newest, index)
	}
}
